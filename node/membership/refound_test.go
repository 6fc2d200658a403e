package membership

import (
	"context"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/store"
)

// ledRaft reports the given leader, which may be zero.
type ledRaft struct {
	fakeRaft
	leader hashring.SID
}

func (r ledRaft) Leader() (hashring.SID, string) { return r.leader, "" }

// D7: the founder refuses a plan, without side effects, if the ring or the Raft group has changed since it
// was made.
func TestOnlyAPlanThatStillHoldsFoundsAGroup(t *testing.T) {
	for _, c := range []struct {
		name   string
		known  uint64 // as the plan has it; the founder has ring 10
		leader hashring.SID
		change func(*hashring.State)
		ok     bool
	}{
		{name: "as planned", known: 10, ok: true},
		{name: "the ring is newer than the plan's", known: 9},
		{name: "there is a leader", known: 10, leader: hashring.SID{2}},
		{name: "another cluster's ring", known: 10, change: func(st *hashring.State) { st.Cluster = hashring.SID{8} }},
		{name: "a ring of the former group", known: 10, change: func(st *hashring.State) { st.Group = 0 }},
		{name: "an older ring", known: 10, change: func(st *hashring.State) { st.Version, st.Group = 9, 9 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			peers, _ := lineages(t)
			l := peers[0]
			l.group.dir = t.TempDir()
			l.cfg.Holdings = func(context.Context) (store.Holdings, error) { return store.Holdings{Ring: l.Ring().State}, nil }
			parts := *l.links.parts.Load()
			parts.raft = ledRaft{leader: c.leader}
			l.links.parts.Store(&parts)
			next := *l.Ring().State
			next.Version, next.Group = 1000, 1000
			if c.change != nil {
				c.change(&next)
			}
			ring, err := hashring.EncodeState(&next)
			must(t, err)
			in, err := encodePayload(foundRequest{currentHead, c.known, ring})
			must(t, err)
			_, err = l.Control(context.Background(), hello(peers[1]), methodFound, in)
			l.background.Wait()
			if (err == nil) != c.ok || (l.rings.version() == 1000) != c.ok {
				t.Errorf("got ring %d, error %v; want ring 1000 accepted: %t", l.rings.version(), err, c.ok)
			}
		})
	}
}
