package sim

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// A machine may have several stores over time. A lost or suspect store is set aside, and a store with a
// new id replaces it in the ring (ReplaceStore), as on a real node.

// maxStores limits the stores of a run, because sets of stores are 64-bit masks.
const maxStores = 64

// newStore formats a directory on the machine.
func (w *World) newStore(n *node) {
	binary.BigEndian.PutUint64(n.sid[:], w.coreRand.Uint64()|1)
	binary.BigEndian.PutUint64(n.sid[8:], uint64(len(w.sids)+1))
	n.eng = newEngine(w.draw.Partitions)
	n.eng.history.Limit = w.draw.History
	n.store = len(w.sids)
	n.suspect = false
	n.eng.since, n.rolledBack = w.now, false
	n.nonce = w.ctlRand.Uint64() | 1 // of its first start
	w.sids = append(w.sids, n.sid)
	w.bySID[n.sid] = n
	if w.truth.acked != nil {
		clear(w.truth.acked[n.idx]) // a new store has a new hybrid clock
	}
}

// holder returns the machine that has the store, or nil if the store is gone.
func (w *World) holder(sid hashring.SID) *node {
	if n := w.bySID[sid]; n != nil && n.sid == sid {
		return n
	}
	return nil
}

func (n *node) bit() uint64 { return 1 << n.store }

// loseStore destroys n's store and formats a new one.
func (n *node) loseStore(how string) {
	w := n.w
	n.kill(true)
	w.note("%s: the store %s is %s", n.name, n.sid.Short(), how)
	w.truth.lost(n, n.eng)
	clear(w.truth.acked[n.idx])
	w.newStore(n)
	w.truth.durable("store loss")
}

// takePlace replaces the machine's old store with the new one in the ring. It waits while the old store is
// the last full owner of a partition, since that store might return.
func (n *node) takePlace() {
	w, a := n.w, &n.w.auth
	again := func() { n.later(evBoot, bootPoll) }
	var old *hashring.Store
	for i := range a.state.Stores {
		if st := &a.state.Stores[i]; st.Node == n.name && st.State != hashring.StoreRetired {
			old = st
		}
	}
	if !a.serves(n) {
		again()
		return
	}
	if old == nil { // it was removed
		a.must(hashring.Command{Kind: hashring.KindRegister, Register: &hashring.Register{Store: n.registration()}})
		n.registered = true
		n.confirm()
		return
	}
	err := a.apply(hashring.Command{
		Kind:         hashring.KindReplaceStore,
		ReplaceStore: &hashring.ReplaceStore{Old: old.SID, Boot: old.Boot, Store: n.registration()},
	})
	switch {
	case err == nil:
		w.note("%s: store %s replaces %s", n.name, n.sid.Short(), old.SID.Short())
		w.probe.hit(pReplaced)
		if w.ctlRand.IntN(8) == 0 { // the reply is lost
			again()
			return
		}
		n.registered = true
		n.confirm()
	case errors.Is(err, hashring.ErrLastFull):
		w.probe.hit(pLastFull)
		again()
	default:
		w.violate(Violation{Check: "authority", Kind: "REPLACE", Detail: n.name + " cannot replace its store: " + err.Error()})
	}
}

// markSuspect handles a damaged or rolled back store (D4, D6). The store is set aside and replaced once
// the ring no longer needs it.
func (n *node) markSuspect(why string) {
	w := n.w
	n.kill(false)
	w.note("%s: the store %s is suspect: %s", n.name, n.sid.Short(), why)
	n.suspect = true
	w.do(between(w.ctlRand, 10*time.Millisecond, time.Second), n.setAside)
}

// onDamage handles damage that the core has found. The store is replaced after a short delay. Until then
// it keeps running, but does not count in the damaged partitions.
func (n *node) onDamage(why error) {
	w, store := n.w, n.store
	w.note("%s: %v", n.name, why)
	n.eng.irreparable = true
	w.do(between(w.ctlRand, 0, 3*time.Second), func() {
		if n.store == store && !n.suspect {
			n.markSuspect("a strong log or promise is damaged")
		}
	})
}

func (n *node) setAside() {
	w, a := n.w, &n.w.auth
	if !n.suspect {
		return
	}
	again := func() { w.do(between(w.ctlRand, bootPoll, 4*bootPoll), n.setAside) }
	if !a.reachable(n) {
		again()
		return
	}
	if st, ok := a.ringAt(a.state.Version).Store(n.sid); ok && st.State != hashring.StoreSuspect {
		a.must(hashring.Command{
			Kind:          hashring.KindSetStoreState,
			SetStoreState: &hashring.SetStoreState{SID: n.sid, State: hashring.StoreSuspect},
		})
		w.probe.hit(pSuspect)
		again()
		return
	}
	if a.state.LastFull(n.sid) != nil {
		w.probe.hit(pLastFull)
		again()
		return
	}
	n.loseStore("set aside")
	n.start()
}

// canLose reports whether the fault model allows losing n's store: all owners are full, nothing is
// damaged, and no other store is being replaced.
func (w *World) canLose(n *node) bool {
	s := w.auth.state
	if len(w.sids) >= maxStores || s.LastFull(n.sid) != nil {
		return false
	}
	for _, o := range w.nodes {
		if o.suspect || o.rolledBack || o.gone || o.original != nil || o.eng.damaged() > 0 {
			return false
		}
		if st, ok := w.auth.ringAt(s.Version).Store(o.sid); !ok || st.State != hashring.StoreUp {
			return false
		}
	}
	return w.auth.unsettled() == "" && w.canLoseStrong(n)
}

// unsettled returns why some partition is unsettled, or "" if none is.
func (a *authority) unsettled() string {
	r := a.ringAt(a.state.Version)
	for p := range a.state.Partitions {
		if _, how := r.Unsettled(uint32(p)); how != "" {
			return how
		}
	}
	return ""
}

// ownDisk returns the real store, even while a clone runs.
func (n *node) ownDisk() *engine {
	if n.original != nil {
		return n.original
	}
	return n.eng
}
