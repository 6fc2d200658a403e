package membership

import (
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/peer"
)

var errBuildTooOld = errors.New("this build is too old for the cluster")

// start is one start of a store: who this process is, and whether the cluster has accepted it.
type start struct {
	cfg *Config
	log *statusLog

	sid   hashring.SID
	boot  uint64
	nonce uint64
	drew  bool         // this start drew its own nonce instead of reusing an earlier one (store.MaxStarts)
	runID hashring.SID // identifies this process, to distinguish a restart from a reconnection
	began time.Time
	alias hashring.SID // temporary id under which peers see a node with an unfit store; otherwise zero

	confirmed atomic.Bool
	fatalOnce sync.Once
}

func newStart(cfg *Config, log *statusLog) *start {
	id := cfg.Store.Identity()
	me := &start{
		cfg:   cfg,
		log:   log,
		sid:   id.SID,
		boot:  id.Boot,
		nonce: id.Nonce(),
		drew:  id.Drew(),
		runID: randomSID(),
		began: time.Now(),
	}
	if cfg.Unfit != nil {
		me.alias = randomSID()
	}
	return me
}

// errRolledBack stops a store whose registered start came from another copy of the directory (D6).
var errRolledBack = errors.New("this store was rolled back or cloned")

// cluster returns the id of this store's cluster, or zero if it has none yet.
func (me *start) cluster() hashring.ClusterID { return me.cfg.Store.Identity().Cluster }

// seenAs returns the id under which other nodes see this one.
func (me *start) seenAs() hashring.SID {
	if !me.alias.IsZero() {
		return me.alias
	}
	return me.sid
}

// hello returns this node's handshake for the peer port.
func (me *start) hello(minVersion, maxVersion uint16) peer.Hello {
	return peer.Hello{Cluster: me.cluster(), SID: me.seenAs(), Node: me.cfg.Name, Boot: me.boot, Min: minVersion, Max: maxVersion}
}

// unfit returns why the store must not serve, or nil.
func (me *start) unfit() error { return me.cfg.Unfit }

// expect returns K, the number of empty nodes needed to form a cluster. 0 means join only.
func (me *start) expect() int {
	if me.cfg.Expect == 0 && !me.cfg.Join {
		return 1
	}
	return me.cfg.Expect
}

// entry returns the entry with which this start registers.
func (me *start) entry() hashring.Store {
	return hashring.Store{
		SID:        me.sid,
		Node:       me.cfg.Name,
		API:        me.cfg.API,
		Gossip:     me.cfg.Gossip,
		Peer:       me.cfg.Peer,
		Frames:     me.cfg.Frames,
		Zone:       me.cfg.Zone,
		Capacity:   me.cfg.Capacity,
		Boot:       me.boot,
		Nonce:      me.nonce,
		State:      hashring.StoreUp,
		FeatureMax: me.cfg.Feature,
	}
}

// isConfirmed reports whether this start is known to be the store's newest (D6).
func (me *start) isConfirmed() bool { return me.confirmed.Load() }

// confirm announces, once, that this start is the store's newest.
func (me *start) confirm(how string) {
	if me.confirmed.CompareAndSwap(false, true) {
		me.log.Info("boot confirmed", "boot", me.boot, "how", how)
		if me.cfg.OnConfirmed != nil {
			me.cfg.OnConfirmed()
		}
	}
}

// foreign reports whether st, this store's registration, came from another copy of the directory.
func (me *start) foreign(st *hashring.Store) bool {
	id := me.cfg.Store.Identity()
	return id.Foreign(st.Boot, st.Nonce)
}

// rolledBack quarantines the store durably and returns the error that stops the node.
func (me *start) rolledBack(newest uint64) error {
	return fmt.Errorf("%w: %w", errRolledBack, me.cfg.Store.SetQuarantine(newest))
}

// remembered returns the nonces of this store's starts that may be registered.
func (me *start) remembered() []uint64 {
	starts := me.cfg.Store.Identity().Starts
	out := make([]uint64, len(starts))
	for i, s := range starts {
		out[i] = s.Nonce
	}
	return out
}

// checkMember refuses calls from outside the cluster.
func (me *start) checkMember(from peer.Hello) error {
	if own := me.cluster(); own.IsZero() || from.Cluster != own {
		return fmt.Errorf("node %s of cluster %s is not a member of %s", from.Node, from.Cluster, own)
	}
	return nil
}

// hasVoted reports whether this store may have taken part in the Raft group, in which case its Raft
// directory must exist. A replacement store has a cluster id from the outset, but cannot have voted before
// the ring lists it.
func (me *start) hasVoted(saved *hashring.State) bool {
	id := me.cfg.Store.Identity()
	if id.Cluster.IsZero() || id.Replaces == nil {
		return !id.Cluster.IsZero()
	}
	if saved == nil {
		return false
	}
	_, known := saved.Store(id.SID)
	return known
}

// fatal stops the node. Only the first error is reported.
func (me *start) fatal(err error) {
	me.fatalOnce.Do(func() { me.cfg.OnFatal(err) })
}

func randomSID() (s hashring.SID) {
	_, _ = rand.Read(s[:]) // never fails
	return s
}

// checkFeature refuses a ring whose feature level this build lacks. The ring would refuse the registration too, but a
// start can be confirmed and serve without one, and would meet messages and rows that it cannot read.
func (me *start) checkFeature(st *hashring.State) error {
	if st.Feature <= me.cfg.Feature {
		return nil
	}
	return fmt.Errorf("%w: it supports feature level %d, and the cluster has moved on to %d; start the node with the newer build",
		errBuildTooOld, me.cfg.Feature, st.Feature)
}
