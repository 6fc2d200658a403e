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
	// membersMax bounds the table, so that a forged stream of names cannot fill
	// the memory. Clusters are a handful of nodes.
	membersMax = 1024
	// goneKept is how long a dead or departed member stays in the view.
	goneKept = time.Hour
)

// ErrForeign is a member of another cluster.
var ErrForeign = errors.New("member of another cluster")

// table is the truth that memberlist's callbacks write and views are built from.
// memberlist calls them under its own lock, so nothing here blocks or calls out:
// the mutex is held for map operations only.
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
	copies  map[string]time.Time // peer addresses at which this store was seen beside this process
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

func (t *table) poke() {
	select {
	case t.changed <- struct{}{}:
	default:
	}
}

// view builds the immutable picture and forgets who is long gone.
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
			continue // taken in while this node had no cluster yet
		}
		members = append(members, m)
	}
	return NewView(t.self, members)
}

func foreign(own, other hashring.ClusterID) bool {
	return !own.IsZero() && !other.IsZero() && own != other
}

// NodeMeta, NotifyMsg, GetBroadcasts, LocalState and MergeRemoteState are
// memberlist.Delegate: only the metadata is used.
func (t *table) NodeMeta(int) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.encoded
}
func (t *table) NotifyMsg([]byte)                {}
func (t *table) GetBroadcasts(int, int) [][]byte { return nil }
func (t *table) LocalState(bool) []byte          { return nil }
func (t *table) MergeRemoteState([]byte, bool)   {}

// NotifyAlive is memberlist.AliveDelegate: it keeps out what is not ours.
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

// NotifyMerge is memberlist.MergeDelegate: a whole foreign cluster is turned away
// before any of it is taken in. A mixed list is sifted by NotifyAlive.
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

// refuse names both clusters in the log. mu is held.
func (t *table) refuse(m Meta, addr string) error {
	if t.foreign != nil {
		t.foreign(m, addr)
	}
	t.log.Warn("cluster "+m.Cluster.String(), "gossip refused a node of another cluster: check --join", "own_cluster", t.own.Cluster.String(),
		"other_cluster", m.Cluster.String(), "other_node", m.Node, "other_gossip", addr)
	return fmt.Errorf("%w: own %s, theirs %s", ErrForeign, t.own.Cluster, m.Cluster)
}

// NotifyJoin, NotifyUpdate and NotifyLeave are memberlist.EventDelegate.
func (t *table) NotifyJoin(n *memberlist.Node)   { t.put(n, Alive) }
func (t *table) NotifyUpdate(n *memberlist.Node) { t.put(n, Alive) }
func (t *table) NotifyLeave(n *memberlist.Node)  { t.put(n, Dead) }

func (t *table) put(n *memberlist.Node, s State) {
	m, leaving, err := decodeMeta(n.Meta)
	if err != nil {
		return // NotifyAlive let nothing through that does not decode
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
	t.poke()
}

// NotifyConflict is memberlist.ConflictDelegate: one store id at two addresses.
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
	// copiesMax bounds the memory of where this store was seen.
	copiesMax = 16
	// copiesKept is how long it lasts: members tell each other all they know every 10 s.
	copiesKept = time.Minute
)

// copied remembers that somebody gossips this node's store id elsewhere: another process
// that runs a copy of the store, or what is left of its former address. mu is held.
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
