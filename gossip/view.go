package gossip

import (
	"sort"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// State is a member's liveness. memberlist does not expose suspicion, so a suspected member stays Alive
// for a second or two.
type State uint8

const (
	Alive State = iota + 1
	Dead        // stopped answering
	Left        // announced a planned stop
)

func (s State) String() string {
	switch s {
	case Alive:
		return "alive"
	case Dead:
		return "dead"
	case Left:
		return "left"
	}
	return "unknown"
}

// Member is one node of the view.
type Member struct {
	Meta
	Gossip string // its gossip host:port
	State  State
	Since  time.Time // when it became Dead or Left
}

// View is an immutable list of the members that this node knows, including itself but not those of other
// clusters. A nil View is empty.
type View struct {
	Self    hashring.SID
	Members []Member // sorted by SID

	bySID map[hashring.SID]int
}

// Member looks a member up, in any state.
func (v *View) Member(sid hashring.SID) (Member, bool) {
	if v == nil {
		return Member{}, false
	}
	i, ok := v.bySID[sid]
	if !ok {
		return Member{}, false
	}
	return v.Members[i], true
}

// Alive reports whether gossip considers sid alive.
func (v *View) Alive(sid hashring.SID) bool {
	m, ok := v.Member(sid)
	return ok && m.State == Alive
}

// aliveAt returns the live member with the given gossip address, unless it is this node.
func (v *View) aliveAt(addr string) (sid hashring.SID, ok bool) {
	if v == nil {
		return sid, false
	}
	for i := range v.Members {
		if m := &v.Members[i]; m.State == Alive && m.Gossip == addr && m.SID != v.Self {
			return m.SID, true
		}
	}
	return sid, false
}

// Others returns the number of live members other than this node.
func (v *View) Others() int {
	n := 0
	if v != nil {
		for i := range v.Members {
			if m := &v.Members[i]; m.State == Alive && m.SID != v.Self {
				n++
			}
		}
	}
	return n
}

// NewView builds a view of members, which it keeps and sorts.
func NewView(self hashring.SID, members []Member) *View {
	sort.Slice(members, func(i, j int) bool { return string(members[i].SID[:]) < string(members[j].SID[:]) })
	v := &View{Self: self, Members: members, bySID: make(map[hashring.SID]int, len(members))}
	for i := range members {
		v.bySID[members[i].SID] = i
	}
	return v
}
