package bootstrap

import (
	"testing"

	"github.com/quoratedb/quorate/hashring"
)

// B4: only a lower store id makes an initiator give up its own set.
func TestAnInitiatorGivesWayToLowerIDs(t *testing.T) {
	set, other := hashring.SID{2, 1}, hashring.SID{2, 2}
	s := Store{SID: sid(5), Promise: Promise{Set: set, Initiator: sid(5)}}
	if s.Bound(other, sid(4)) || !s.Bound(other, sid(6)) || s.Bound(set, sid(5)) {
		t.Errorf("bound towards a lower id %v, a higher one %v, its own set %v",
			s.Bound(other, sid(4)), s.Bound(other, sid(6)), s.Bound(set, sid(5)))
	}
}
