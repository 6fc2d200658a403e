package node

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
	_ "testing/synctest" // sleeps are virtual
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
)

func TestIncidentLog(t *testing.T) {
	start := time.Unix(0, 0)
	n2 := func(store byte, boot uint64, state gossip.State, since time.Duration) gossip.Member {
		return gossip.Member{Meta: gossip.Meta{Node: "n2", SID: hashring.SID{store}, Boot: boot}, State: state, Since: start.Add(since)}
	}
	type members = []gossip.Member
	var l incidentLog
	for _, step := range []struct {
		at   time.Duration
		view members
		want string // a pattern for the one line; empty: none
	}{
		{0, members{n2(2, 1, gossip.Alive, 0)}, `INFO msg="a node is up" other=n2 store=02000000 .* nodes_alive=2`},
		{time.Second, members{n2(2, 1, gossip.Alive, 0)}, ""},
		{2 * time.Second, members{n2(2, 2, gossip.Alive, 0)}, `"a node has restarted" .* new_store=false`},
		{time.Minute, members{n2(2, 2, gossip.Dead, time.Minute)}, `WARN msg="a node is down" .* nodes_alive=1`},
		{2 * time.Minute, members{n2(2, 2, gossip.Dead, time.Minute)}, ""},
		{3 * time.Minute, members{n2(2, 2, gossip.Alive, 0)}, `"a node is back" .* away=2m0s restarted=false`},
		{time.Hour, members{n2(2, 2, gossip.Left, time.Hour)}, `INFO msg="a node has stopped"`},
		{3 * time.Hour, nil, ""}, // gossip has forgotten it
		{4 * time.Hour, members{n2(3, 1, gossip.Alive, 0)}, `"a node is back" .* away=3h0m0s restarted=true .* new_store=true`},
		{4 * time.Hour, members{n2(2, 2, gossip.Left, time.Hour), n2(3, 1, gossip.Alive, 0)}, ""},
		{5 * time.Hour, members{n2(2, 2, gossip.Left, time.Hour), n2(3, 1, gossip.Dead, 5*time.Hour)}, `"a node is down" other=n2 store=03`},
		{2 * forgetAfter, nil, ""},
	} {
		var out strings.Builder
		self := gossip.Member{Meta: gossip.Meta{Node: "n1", SID: hashring.SID{1}}, State: gossip.Alive}
		l.observe(slog.New(slog.NewTextHandler(&out, nil)), gossip.NewView(self.SID, append(step.view, self)), start.Add(step.at))
		if strings.Count(out.String(), "\n") != min(1, len(step.want)) || !regexp.MustCompile(step.want).MatchString(out.String()) {
			t.Errorf("at %v: want %s, got %s", step.at, step.want, &out)
		}
	}
	if len(l.seen) != 0 {
		t.Errorf("not forgotten: %v", l.seen)
	}
}

func TestBubbleIncidentIsInTheLog(t *testing.T) {
	inBubble(t, 3, func(b *bubble) {
		b.startAll()
		b.nodes[1].kill()
		time.Sleep(90 * time.Second)
		b.nodes[1].start()
		story := regexp.MustCompile(`(?s)"a node is down" node=n1 other=n2 .*"a node is back" node=n1 other=n2 [^\n]* away=[12]m[\d.]+s restarted=true`)
		b.within(time.Minute, "the incident is in the log", func() bool { return story.MatchString(b.nodes[0].logs.String()) })
	})
}
