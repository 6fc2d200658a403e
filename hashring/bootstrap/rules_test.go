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
		t.Errorf("bound towards a lower id %v, a higher one %v, its own set %v", s.Bound(other, sid(4)), s.Bound(other, sid(6)), s.Bound(set, sid(5)))
	}
}

// B8: an initiator of an older build counts promises alone. A store outside the list counts
// itself among its founders, and must not make up for one of the list: with a list of two
// both halves could found.
func TestOldInitiatorsNeedMoreThanHalfOfTheList(t *testing.T) {
	outside := Founders{Count: 3, Known: []hashring.SID{sid(1), sid(2), sid(3)}}
	for _, c := range []struct {
		members []hashring.SID
		want    bool
	}{
		{[]hashring.SID{sid(1), sid(3)}, false},
		{[]hashring.SID{sid(1), sid(2)}, true},
		{[]hashring.SID{sid(1), sid(2), sid(3)}, false}, // any two of them
	} {
		if got := outside.AnyEnough(2, sid(3), c.members); got != c.want {
			t.Errorf("%v: %v", c.members, got)
		}
	}
}
