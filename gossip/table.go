package gossip

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/limitlog"
)

const (
	// membersMax bounds the table, so that forged members cannot exhaust memory.
	membersMax = 1024
	// goneKept is how long a dead or departed member stays in the view.
	goneKept = time.Hour
)

// ErrForeign is returned for a member of another cluster.
var ErrForeign = errors.New("member of another cluster")

// table holds the members. memberlist's callbacks update it, and views are built from it. The callbacks
// run under memberlist's lock, so they must not block.
type table struct {
	self    hashring.SID
	log     *limitlog.Logger
	changed chan<- struct{} // capacity 1
	foreign func(Meta, string)

	mu      sync.Mutex
	own     Meta
	encoded []byte // of own
	leaving bool
	members map[hashring.SID]Member
	copies  map[string]time.Time // other peer addresses seen with this store's id
}

func (t *table) setOwn(m Meta) (changed bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b, err := m.encode(t.leaving)
	if err != nil {
		return false, err
	}
	changed = string(b) != string(t.encoded)
	t.own, t.encoded = m, b
	return changed, nil
}

func (t *table) hasCluster() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.own.Cluster.IsZero()
}

func (t *table) setLeaving() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	b, err := t.own.encode(true)
	if err == nil {
		t.leaving, t.encoded = true, b
	}
	return err
}

func (t *table) notify() {
	select {
	case t.changed <- struct{}{}:
	default:
	}
}

// view builds a View and drops the members that have been gone for goneKept.
func (t *table) view(now time.Time) *View {
	t.mu.Lock()
	defer t.mu.Unlock()
	members := make([]Member, 0, len(t.members))
	for sid, m := range t.members {
		if m.State != Alive && now.Sub(m.Since) > goneKept {
			delete(t.members, sid)
			continue
		}
		if foreign(t.own.Cluster, m.Cluster) {
			continue // admitted before this node had a cluster
		}
		members = append(members, m)
	}
	return NewView(t.self, members)
}

func foreign(own, other hashring.ClusterID) bool {
	return !own.IsZero() && !other.IsZero() && own != other
}

// NodeMeta and the next four methods implement memberlist.Delegate. Only the metadata is used.
func (t *table) NodeMeta(int) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.encoded
}
func (t *table) NotifyMsg([]byte)                {}
func (t *table) GetBroadcasts(int, int) [][]byte { return nil }
func (t *table) LocalState(bool) []byte          { return nil }
func (t *table) MergeRemoteState([]byte, bool)   {}

// NotifyAlive implements memberlist.AliveDelegate. It rejects malformed and foreign members.
func (t *table) NotifyAlive(n *memberlist.Node) error {
	m, _, err := decodeMeta(n.Meta)
	if err != nil {
		return err
	}
	if n.Name != m.SID.String() {
		return fmt.Errorf("%w: member name %.64q is not its store id", ErrMeta, n.Name)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if foreign(t.own.Cluster, m.Cluster) {
		return t.refuse(m, n.Address())
	}
	if _, known := t.members[m.SID]; !known && len(t.members) >= membersMax {
		return fmt.Errorf("more than %d members", membersMax)
	}
	return nil
}

// NotifyMerge implements memberlist.MergeDelegate. It rejects a list that has only foreign members.
// NotifyAlive filters a mixed one.
func (t *table) NotifyMerge(peers []*memberlist.Node) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	var refused error
	for _, n := range peers {
		if n.State == memberlist.StateDead || n.State == memberlist.StateLeft {
			continue
		}
		m, _, err := decodeMeta(n.Meta)
		if err != nil {
			continue
		}
		if !foreign(t.own.Cluster, m.Cluster) {
			return nil
		}
		refused = t.refuse(m, n.Address())
	}
	return refused
}

// refuse logs a member of another cluster and returns the error for it. mu must be held.
func (t *table) refuse(m Meta, addr string) error {
	if t.foreign != nil {
		t.foreign(m, addr)
	}
	t.log.Warn("cluster "+m.Cluster.String(), "gossip refused a node of another cluster: check --join",
		"own_cluster", t.own.Cluster.String(),
		"other_cluster", m.Cluster.String(), "other_node", m.Node, "other_gossip", addr)
	return fmt.Errorf("%w: own %s, theirs %s", ErrForeign, t.own.Cluster, m.Cluster)
}

// NotifyJoin, NotifyUpdate and NotifyLeave implement memberlist.EventDelegate.
func (t *table) NotifyJoin(n *memberlist.Node)   { t.put(n, Alive) }
func (t *table) NotifyUpdate(n *memberlist.Node) { t.put(n, Alive) }
func (t *table) NotifyLeave(n *memberlist.Node)  { t.put(n, Dead) }

func (t *table) put(n *memberlist.Node, s State) {
	m, leaving, err := decodeMeta(n.Meta)
	if err != nil {
		return // NotifyAlive has already rejected it
	}
	if s == Dead && leaving {
		s = Left
	}
	e := Member{Meta: m, Gossip: n.Address(), State: s}
	if s != Alive {
		e.Since = time.Now()
	}
	t.mu.Lock()
	t.members[m.SID] = e
	t.mu.Unlock()
	t.notify()
}

// NotifyConflict implements memberlist.ConflictDelegate. It handles one store id at two addresses.
func (t *table) NotifyConflict(existing, other *memberlist.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m, _, err := decodeMeta(other.Meta); err == nil && m.SID == t.self {
		t.copied(m.Peer)
	}
	t.log.Warn("store "+existing.Name, "gossip: one store id at two addresses; a copied data directory, or a restart at a new address",
		"sid", existing.Name, "at", existing.Address(), "also_at", other.Address())
}

const (
	// copiesMax bounds table.copies.
	copiesMax = 16
	// copiesKept is how long an entry lasts. A live copy is seen again at each full sync, every 10 s.
	copiesKept = time.Minute
)

// copied records that this node's store id was gossiped with another address. mu must be held.
func (t *table) copied(peer string) {
	if _, known := t.copies[peer]; known || len(t.copies) < copiesMax {
		t.copies[peer] = time.Now()
	}
}

func (t *table) copiesNow() (peers []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.copies, func(_ string, at time.Time) bool { return time.Since(at) > copiesKept })
	return slices.Sorted(maps.Keys(t.copies))
}
