package membership

import (
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/node/store"
)

// Rolled-back and copied stores (D6). The boot count exposes such a store only until it has been restarted
// often enough. So every start draws and stores a nonce, and the ring keeps the nonce of the registered
// start. Raft and peers accept a store only if it remembers that nonce. Once detected, a store stays
// quarantined: a flag in the identity file stops every later start.

// nonces reports whether the known ring uses nonces. Older binaries refuse unknown fields, so none is sent
// below FeatureNonce.
func (l *Lifecycle) nonces() bool {
	r := l.ring.Load()
	return r != nil && r.Feature >= hashring.FeatureNonce
}

// nonceNow returns this start's nonce, or 0 below FeatureNonce.
func (l *Lifecycle) nonceNow() uint64 {
	if l.nonces() {
		return l.nonce
	}
	return 0
}

// foreign reports whether st, this store's registration, came from another copy of the directory.
func (l *Lifecycle) foreign(st *hashring.Store) bool {
	id := l.cfg.Store.Identity()
	return id.Foreign(st.Boot, st.Nonce)
}

// rolledBack quarantines the store durably and returns the error that stops the node.
func (l *Lifecycle) rolledBack(newest uint64) error {
	return fmt.Errorf("%w: %w", errRolledBack, l.cfg.Store.SetQuarantine(newest))
}

// remembered returns the nonces of this store's starts that may be registered, or nil below FeatureNonce.
func (l *Lifecycle) remembered() []uint64 {
	if !l.nonces() {
		return nil
	}
	starts := l.cfg.Store.Identity().Starts
	out := make([]uint64, len(starts))
	for i, s := range starts {
		out[i] = s.Nonce
	}
	return out
}

// check validates the request.
func (a *clusterRequest) check() error {
	if len(a.Starts) > store.MaxStarts || slices.Contains(a.Starts, 0) {
		return fmt.Errorf("%w: %d starts", errPayload, len(a.Starts))
	}
	return nil
}

// lineage refuses a caller that does not remember the newest start of its store known here: the registered
// one, or a later one that has only introduced itself. A refusal is not final, because this node's ring
// may be behind. A caller with a newer ring has already been checked against that ring.
func (l *Lifecycle) lineage(h peer.Hello, in *clusterRequest) error {
	r := l.ring.Load()
	if r == nil || r.Feature < hashring.FeatureNonce {
		return nil
	}
	var reg hashring.Store
	if st, ok := r.Store(h.SID); ok {
		reg = *st
	}
	if reg.Nonce != 0 && in.Ring <= r.Version && !slices.Contains(in.Starts, reg.Nonce) {
		return otherLineage(h, reg.Boot, "registered")
	}
	if n := len(in.Starts); reg.Nonce != 0 && reg.Boot == h.Boot && n > 0 && in.Starts[n-1] == reg.Nonce {
		return nil // this start is registered, which overrides any other start seen
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s, _ := l.seenOf(h); s.nonce != 0 && s.boot > reg.Boot && !slices.Contains(in.Starts, s.nonce) {
		return otherLineage(h, s.boot, "the newest seen")
	}
	return nil
}

func otherLineage(h peer.Hello, boot uint64, what string) error {
	return fmt.Errorf("boot %d of store %s does not remember boot %d, %s: it was rolled back or cloned", h.Boot, h.SID.Short(), boot, what)
}
