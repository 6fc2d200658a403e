//go:build planted

package quorum

import (
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// A joint place needs both its stores (E4). A leaving owner counts only along with a majority of the
// others (V12).
func TestPlantedPlaces(t *testing.T) {
	defer plant.Set(plant.None)
	policy := Policy{N: 1, Need: 1, Joint: jointOf("a n")}
	all := func(hashring.SID) bool { return true }
	for bug, tooFew := range map[plant.Bug]func() Verdict{
		plant.JointHalfAcks: func() Verdict {
			p := NewPut(policy, sids("a n"), []hashring.Role{hashring.Filled, hashring.Joining}, nil, all)
			p.Ack(sid("a"), sid(""))
			return p.Verdict()
		},
		plant.LeavingSuffices: func() Verdict {
			p := NewPut(Policy{N: 3, Need: 2, Leaving: sid("c")}, sids("a b c"), nil, nil, all)
			p.Ack(sid("a"), sid(""))
			p.Ack(sid("c"), sid(""))
			return p.Verdict()
		},
		plant.JointHalfAnswers: func() Verdict {
			g := NewGet(policy, sids("a"), nil, all, nil, nil)
			g.Reply(sid("a"), nil)
			return g.Verdict()
		},
	} {
		for _, b := range []plant.Bug{plant.None, bug} {
			plant.Set(b)
			if won := tooFew() == Won; won != (b != plant.None) {
				t.Errorf("%q with %q: won %v", bug, b, won)
			}
		}
		plant.Set(plant.None)
	}
}
