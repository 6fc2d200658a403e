package membership

import (
	"testing"

	"github.com/quoratedb/quorate/hashring"
)

// Damaged voters leave one at a time, and only if the Raft group keeps a majority.
func TestVoteSpared(t *testing.T) {
	a := hashring.SID{1}
	b := hashring.SID{2}
	c := hashring.SID{3}
	d := hashring.SID{4}
	voters := []hashring.SID{a, b, c}
	all := map[hashring.SID]bool{a: true, b: true, c: true, d: true}
	for name, x := range map[string]struct {
		self   hashring.SID
		voters []hashring.SID
		states [4]hashring.StoreState // of a, b, c, d
		dead   hashring.SID
		want   bool
	}{
		"one of three":           {a, voters, [4]hashring.StoreState{"suspect", "up", "up", "up"}, hashring.SID{}, true},
		"no voter":               {d, voters, [4]hashring.StoreState{"suspect", "suspect", "up", "suspect"}, c, true},
		"nobody knows who votes": {a, nil, [4]hashring.StoreState{"suspect", "up", "up", "up"}, hashring.SID{}, false},
		"another one is down":    {a, voters, [4]hashring.StoreState{"suspect", "up", "up", "up"}, c, false},
		"the only vote":          {a, voters[:1], [4]hashring.StoreState{"suspect", "up", "up", "up"}, hashring.SID{}, false},
		"the first of three":     {a, voters, [4]hashring.StoreState{"suspect", "suspect", "suspect", "up"}, hashring.SID{}, true},
		"the second of three": {b, voters, [4]hashring.StoreState{"suspect", "suspect", "suspect", "up"},
			hashring.SID{}, false},
		"the first's successor votes not": {b, voters, [4]hashring.StoreState{"retired", "suspect", "suspect", "up"},
			hashring.SID{}, false},
		"and now it does": {b, []hashring.SID{b, c, d},
			[4]hashring.StoreState{"retired", "suspect", "suspect", "up"}, hashring.SID{}, true},
	} {
		st := &hashring.State{}
		for i, sid := range []hashring.SID{a, b, c, d} {
			st.Stores = append(st.Stores, hashring.Store{SID: sid, State: x.states[i]})
		}
		alive := func(sid hashring.SID) bool { return all[sid] && sid != x.dead }
		if got := voteSpared(x.self, x.voters, hashring.NewRing(st), alive); got != x.want {
			t.Errorf("%s: voteSpared returned %v, want %v", name, got, x.want)
		}
	}
}
