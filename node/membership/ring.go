package membership

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/quoratedb/quorate/hashring"
)

// ringCopy is this node's copy of the ring. A newer ring may come from Raft, from a push or from a fetch, in any
// order and concurrently. It becomes current only once it is durable, and the version never goes back.
type ringCopy struct {
	cfg  *Config
	log  *statusLog
	self *start
	// adopted is called after next has replaced known, which may be nil. mu is not held.
	adopted func(known, next *hashring.Ring)

	mu      sync.Mutex // serializes save, publish and Config.OnRing; held during a disk write
	ring    atomic.Pointer[hashring.Ring]
	changes ringChanges
}

// current returns the newest ring this node knows, or nil.
func (rc *ringCopy) current() *hashring.Ring { return rc.ring.Load() }

// version returns the newest ring version this node knows.
func (rc *ringCopy) version() uint64 {
	if r := rc.ring.Load(); r != nil {
		return r.Version
	}
	return 0
}

// changesSince returns the incremental changes after version have, or nil if the full state is needed.
func (rc *ringCopy) changesSince(have uint64) [][]byte { return rc.changes.since(have) }

// learn adopts a ring state from Raft or from a peer, if it is newer and belongs to this cluster.
func (rc *ringCopy) learn(st *hashring.State) {
	if st == nil || st.Version <= rc.version() {
		return
	}
	_ = rc.take(func(known *hashring.Ring) (*hashring.Ring, error) { // the callback never fails
		if known != nil && st.Version <= known.Version {
			return known, nil
		}
		return known.Next(st), nil
	})
}

// follow applies incremental ring changes. After hashring.ErrNotFollowed or ErrMalformed the caller needs
// the full state.
func (rc *ringCopy) follow(changes [][]byte) error {
	return rc.take(func(known *hashring.Ring) (*hashring.Ring, error) { return known.Follow(changes) })
}

// take saves and publishes the ring that newer derives from the known one.
func (rc *ringCopy) take(newer func(known *hashring.Ring) (*hashring.Ring, error)) error {
	rc.mu.Lock()
	known := rc.current()
	r, err := newer(known)
	taken := err == nil && r != known && rc.mayTake(r.State) && rc.save(known, r)
	if taken {
		rc.publish(r)
	}
	rc.mu.Unlock()
	if !taken {
		return err
	}
	rc.adopted(known, r)
	return nil
}

// mayTake refuses another cluster's ring. It stops the node if the ring shows a newer start of its store, or needs a
// newer build.
func (rc *ringCopy) mayTake(st *hashring.State) bool {
	if own := rc.self.cluster(); st.Cluster != own || own.IsZero() {
		rc.log.status(slog.LevelError, "a ring state of another cluster was refused",
			"own_cluster", own.String(), "other_cluster", st.Cluster.String())
		return false
	}
	if err := rc.outdated(st); err != nil {
		rc.self.fatal(err)
		return false
	}
	if err := rc.self.checkFeature(st); err != nil {
		rc.self.fatal(err)
		return false
	}
	return true
}

// outdated returns an error if st has registered a start from another copy of this store. The node then
// stops without saving st, so that its saved ring still shows the directory's age.
func (rc *ringCopy) outdated(st *hashring.State) error {
	me, ok := st.Store(rc.self.sid)
	if !ok || rc.self.unfit() != nil {
		return nil
	}
	if me.Boot > rc.self.boot || rc.self.foreign(me) {
		return rc.self.rolledBack(me.Boot)
	}
	return nil
}

// save makes r, the successor of known, durable.
func (rc *ringCopy) save(known, r *hashring.Ring) bool {
	change := rc.changeTo(known, r)
	var from uint64
	if change != nil {
		from = known.Version
	}
	if err := rc.cfg.Store.SaveRingChange(r.State, from, change); err != nil {
		rc.self.fatal(fmt.Errorf("the ring state cannot be saved: %w", err))
		return false
	}
	rc.changes.add(known, r, change)
	return true
}

// publish makes the saved ring r current. The caller holds mu, unless Raft is not open yet.
func (rc *ringCopy) publish(r *hashring.Ring) {
	rc.ring.Store(r)
	if rc.cfg.OnRing != nil {
		rc.cfg.OnRing(r)
	}
}

// registered returns this store's entry in the newest known ring.
func (rc *ringCopy) registered() (st hashring.Store) {
	if r := rc.current(); r != nil {
		if s, ok := r.Store(rc.self.sid); ok {
			st = *s
		}
	}
	return st
}

// isMember reports whether there is a ring and it lists the store.
func (rc *ringCopy) isMember(sid hashring.SID) bool {
	r := rc.current()
	if r == nil {
		return false
	}
	_, ok := r.Store(sid)
	return ok
}

// owns reports whether a node may use a store id: the ring gives it to that node, or to none yet.
func (rc *ringCopy) owns(node string, sid hashring.SID) bool {
	if sid == rc.self.sid || sid == rc.self.alias {
		return node == rc.cfg.Name
	}
	if r := rc.current(); r != nil {
		if st, ok := r.Store(sid); ok {
			return st.Node == node
		}
	}
	return true
}

// soleStore reports whether the known ring has no other store.
func (rc *ringCopy) soleStore() bool {
	r := rc.current()
	isOther := func(st hashring.Store) bool { return st.SID != rc.self.sid && st.State != hashring.StoreRetired }
	return r == nil || !slices.ContainsFunc(r.Stores, isOther)
}

// gossipAddrs returns the gossip addresses of the ring's other members.
func (rc *ringCopy) gossipAddrs() []string {
	r := rc.current()
	if r == nil {
		return nil
	}
	var out []string
	for i := range r.Stores {
		if st := &r.Stores[i]; st.SID != rc.self.sid && st.State != hashring.StoreRetired {
			out = append(out, st.Gossip)
		}
	}
	return out
}
