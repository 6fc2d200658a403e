package node

import (
	"regexp"
	"testing"
	_ "testing/synctest" // sleeps are virtual
	"time"
)

func TestBubbleIncidentIsInTheLog(t *testing.T) {
	inBubble(t, 3, func(b *bubble) {
		b.startAll()
		b.nodes[1].kill()
		time.Sleep(90 * time.Second)
		b.nodes[1].start()
		story := regexp.MustCompile(`(?s)"a node is down" node=n1 other=n2 .*` +
			`"a node is back" node=n1 other=n2 [^\n]* away=[12]m[\d.]+s restarted=true`)
		b.within(time.Minute, "the incident is in the log", func() bool { return story.MatchString(b.nodes[0].logs.String()) })
	})
}
