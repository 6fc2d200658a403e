package core

import (
	"slices"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/strongdriver"
	"github.com/quoratedb/quorate/protocol"
)

// The scrub finds a silently changed value on any member and fetches it again, without disturbing the
// others (D5).
func TestStrongScrub(t *testing.T) {
	for _, name := range []string{"primary", "follower"} {
		t.Run(name, func(t *testing.T) {
			w := newStrongWorld(t, "abc", 2)
			for _, n := range w.nodes {
				n.core.kernel.Config().ScrubEvery = time.Second
			}
			w.active()
			w.expect("put", strongShow(w.put("a", "s", "k", "right")), "applied")
			w.run(strongdriver.MaxDeferTime + time.Second)

			p := w.partition("s", "k")
			victim := w.bySID(w.ring.Partitions[p].Primary)
			if name == "follower" {
				victim = w.bySID(w.ring.Partitions[p].Strong.Sets[0][1+slices.Index(w.ring.Partitions[p].Strong.Sets[0], victim.sid)%2])
			}
			value := func() string {
				d := victim.disk.strongPart(p)
				return string(d.gen(d.hard.Generation).values[strongKey(5, []byte("k"))].Value.Data)
			}
			d := victim.disk.strongPart(p)
			values := d.gen(d.hard.Generation).values
			row := values[strongKey(5, []byte("k"))]
			v := *row.Value
			v.Data, v.Version.Index = []byte("rotten"), v.Version.Index-1
			row.Value = &v
			values[strongKey(hashring.BucketID(5), row.Key)] = row

			for range 60 {
				w.run(time.Second)
				if value() == "right" {
					break
				}
			}
			w.expect("the disk holds", value(), "right")
			if victim.core.Stats().Strong.Rebuilds == 0 {
				t.Error("nothing was pulled anew")
			}
			w.expect("leader", strongShow(w.get(victim.name, "s", "k")), "right")
			w.expect("stale", strongShow(w.get(victim.name, "s", "k", at(protocol.LevelStale))), "right")
			for _, n := range w.nodes {
				if s := n.core.Stats().Strong; n != victim && s.Rebuilds != 0 || s.Diverged != 0 {
					t.Errorf("%s: only the damaged store may pull its values again, and none may stay diverged; stats: %+v", n.name, s)
				}
			}
		})
	}
}
