package node

import (
	"fmt"
	"net/http"
	"testing"
	_ "testing/synctest" // time is virtual here
	"time"

	"github.com/quoratedb/quorate/node/testswitch"
)

// E8: with one clock half a minute off, a key with a ttl of 10 s is there for 10 s and gone
// afterwards, whoever writes and whoever reads it. The node restarts with its wrong clock.
func TestOneWrongClockChangesNoExpiry(t *testing.T) {
	inBubble(t, 3, func(b *bubble) {
		b.startAll()
		b.whole(time.Minute)
		wrong := b.nodes[2]
		for i, off := range []time.Duration{30 * time.Second, -30 * time.Second} {
			wrong.stop()
			wrong.start()
			wrong.node.testing.Set(testswitch.Faults{ClockOffset: testswitch.Duration(off)})
			b.whole(time.Minute)
			b.quiet(3 * time.Second)
			each := func(status int, when string) {
				for _, w := range b.nodes {
					for _, r := range b.nodes {
						for _, query := range []string{"", "?r=1"} {
							if got, text := r.ask("GET", fmt.Sprintf("/keys/%s-%d%s", w.name, i, query), ""); got != status {
								t.Errorf("clock %v off, %s: %s reads what %s wrote (%q): %d %s",
									off, when, r.name, w.name, query, got, text)
							}
						}
					}
				}
			}
			for _, w := range b.nodes {
				w.put(fmt.Sprintf("%s-%d", w.name, i), "v", "?ttl=10s&w=3&sloppy=false")
			}
			each(http.StatusOK, "at once")
			time.Sleep(9 * time.Second)
			each(http.StatusOK, "after 9 s")
			time.Sleep(1500 * time.Millisecond)
			each(http.StatusNotFound, "after 10.5 s")
		}
	})
}

// E8: a starting node must not write before it has sampled other clocks, because a timestamp a year ahead
// is permanent.
func TestAWrongClockAtTheStart(t *testing.T) {
	inBubble(t, 3, func(b *bubble) {
		b.startAll()
		wrong := b.nodes[2]
		wrong.stop()
		wrong.conf = func(c *Config) { c.TestingClockOffset = 365 * 24 * time.Hour }
		wrong.start()
		for i := range 20 {
			key := fmt.Sprintf("/keys/k%d", i)
			b.within(5*time.Second, "a write at the node that starts", func() bool {
				status, _ := wrong.ask("PUT", key+"?ttl=10s", "v")
				return status == http.StatusNoContent
			})
		}
		time.Sleep(11 * time.Second)
		for i := range 20 {
			if status, text := b.nodes[0].ask("GET", fmt.Sprintf("/keys/k%d", i), ""); status != http.StatusNotFound {
				t.Errorf("key %d has not expired: %d %s", i, status, text)
			}
		}
	})
}

// E9: a process that starts within a moment of its predecessor's last write must not stamp writes ahead of the
// time, or they would win over later writes at other nodes.
func TestAQuickRestartStampsNothingAhead(t *testing.T) {
	inBubble(t, 1, func(b *bubble) {
		b.startAll()
		n := b.nodes[0]
		n.put("k", "v", "")
		n.kill()
		n.start()
		bound := n.node.store.HLCBound()
		if lead := bound.MS() - time.Now().UnixMilli(); bound == 0 || lead >= 0 {
			t.Errorf("the node runs while its stamps would be %d ms ahead", lead)
		}
	})
}
