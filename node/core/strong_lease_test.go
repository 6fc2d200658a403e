package core

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// A lease read is answered by the lease, through any node; the answer says so. Where
// there is none, it is a leader read.
func TestStrongLease(t *testing.T) {
	for _, c := range []struct {
		about string

		lease time.Duration
		want  protocol.Level
	}{
		{"with a lease", time.Second, protocol.LevelLease},
		{"without", 0, protocol.LevelLeader},
	} {
		t.Run(c.about, func(t *testing.T) {
			w := newLeaseWorld(t, "abcde", 4, c.lease)
			var seen []step.Message
			w.onStep = func(_ *wnode, r *step.Ready) {
				for i := range r.Now {
					seen = append(seen, r.Now[i].Message)
				}
			}
			w.active()
			w.expect("put", strongShow(w.put("a", "s", "k", "v")), "applied")
			w.run(2 * time.Second)
			for _, n := range w.nodes {
				got := w.get(n.name, "s", "k", at(protocol.LevelLease))
				w.expect("get", strongShow(got), "v")
				if need := map[protocol.Level]int{
					protocol.LevelLease:  1,
					protocol.LevelLeader: 2,
				}[c.want]; got.Strong.Level != c.want || got.Receipt.Need != need {
					t.Errorf("at %s got %+v with receipt %v, which is not the level that the case expects", n.name, got.Strong, got.Receipt)
				}
			}
			for _, m := range seen {
				if m == nil || c.want == protocol.LevelLease {
					continue
				}

				for _, s := range step.StrongOf(m) {
					if s.Asked != 0 || s.Lease != 0 || s.Kind == strong.MsgRelease {
						t.Fatalf("%v asks for a lease", s)
					}
				}
			}
		})
	}
}
