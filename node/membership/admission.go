package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/peer"
)

// Rolled-back and copied stores (D6). The boot count exposes such a store only until it has been restarted
// often enough. So every start draws and stores a nonce, and the ring keeps the nonce of the registered
// start. Raft and peers accept a store only if it remembers that nonce. Once detected, a store stays
// quarantined: a flag in the identity file stops every later start.

// admission decides whether this node accepts the starts of other stores.
type admission struct {
	cfg    *Config
	self   *start
	rings  *ringCopy
	group  *votingGroup
	copies *copyCheck

	mu   sync.Mutex // guards seen; never held during a call
	seen map[hashring.SID]seenProcess
}

// seenProcess is the process that was last seen running a store.
type seenProcess struct {
	boot  uint64
	nonce uint64 // 0 if it sent none
	run   hashring.SID
	node  string
}

// seenMax bounds the tables of processes and verdicts, far above any cluster's size.
const seenMax = 1024

// check refuses a peer whose store is retired, or whose boot count is below the newest one seen, which
// means that it was rolled back or cloned (D6).
func (ad *admission) check(h peer.Hello) error {
	if r := ad.rings.current(); r != nil && h.Cluster == r.Cluster {
		if st, ok := r.Store(h.SID); ok {
			if st.State == hashring.StoreRetired {
				return fmt.Errorf("store %s is retired", h.SID.Short())
			}
			if h.Boot < st.Boot {
				return olderBoot(h.SID, h.Boot, st.Boot)
			}
		}
	}
	ad.mu.Lock()
	defer ad.mu.Unlock()
	if s, ok := ad.seenOf(h); ok && h.Boot < s.boot {
		return olderBoot(h.SID, h.Boot, s.boot)
	}
	return nil
}

// seenOf returns the process last seen running the caller's store. It ignores what another node claimed
// before the store was registered. ad.mu must be held.
func (ad *admission) seenOf(h peer.Hello) (seenProcess, bool) {
	s, ok := ad.seen[h.SID]
	if !ok || h.Verified && s.node != h.Node {
		return seenProcess{}, false
	}
	return s, true
}

// acceptStart accepts or refuses a peer's start. A refused start is not recorded, so a copy never counts
// as the newest start seen.
func (ad *admission) acceptStart(h peer.Hello, in *clusterRequest) error {
	if err := errors.Join(ad.check(h), ad.lineage(h, in)); err != nil {
		return err
	}
	return ad.recordProcess(h, in)
}

// lineage refuses a caller that does not remember the newest start of its store known here: the registered
// one, or a later one that has only introduced itself. A refusal is not final, because this node's ring
// may be behind. A caller with a newer ring has already been checked against that ring.
func (ad *admission) lineage(h peer.Hello, in *clusterRequest) error {
	r := ad.rings.current()
	if r == nil {
		return nil
	}
	var reg hashring.Store
	if st, ok := r.Store(h.SID); ok {
		reg = *st
	}
	forgotRegistered := reg.Nonce != 0 && !slices.Contains(in.Starts, reg.Nonce)
	if forgotRegistered && in.Ring <= r.Version {
		return otherLineage(h, reg.Boot, "registered")
	}
	if reg.Nonce != 0 && reg.Boot == h.Boot && in.nonce() == reg.Nonce {
		return nil // this start is registered, which overrides any other start seen
	}
	ad.mu.Lock()
	defer ad.mu.Unlock()
	if s, _ := ad.seenOf(h); s.nonce != 0 && s.boot > reg.Boot && !slices.Contains(in.Starts, s.nonce) {
		return otherLineage(h, s.boot, "the newest seen")
	}
	return nil
}

// recordProcess remembers which process runs a store. It refuses a second process with the same boot
// count, which must be running a copy or a restored image.
func (ad *admission) recordProcess(h peer.Hello, in *clusterRequest) error {
	ad.mu.Lock()
	defer ad.mu.Unlock()
	s, ok := ad.seenOf(h)
	switch {
	case ok && h.Boot < s.boot:
		return olderBoot(h.SID, h.Boot, s.boot)
	case ok && h.Boot == s.boot && in.Run != s.run:
		return fmt.Errorf("two processes have run store %s at boot %d: it was rolled back or cloned", h.SID.Short(), h.Boot)
	case !ok && len(ad.seen) >= seenMax:
		return fmt.Errorf("more than %d stores seen", seenMax)
	}
	ad.seen[h.SID] = seenProcess{boot: h.Boot, nonce: in.nonce(), run: in.Run, node: h.Node}
	return nil
}

func (ad *admission) onCluster(_ context.Context, from peer.Hello, payload []byte) (versioned, error) {
	var in clusterRequest
	if err := errors.Join(decodePayload(payload, &in), in.check()); err != nil {
		return nil, err
	}
	id := ad.cfg.Store.Identity()
	out := clusterResponse{head: currentHead, SID: ad.self.sid, Node: ad.cfg.Name, Cluster: id.Cluster, Ring: ad.rings.version()}
	if id.Promise != nil {
		out.Set, out.Initiator = id.Promise.Set, id.Promise.Initiator
	}
	out.Leader, out.LeaderAt = ad.group.leader()
	out.Voters = ad.group.votes()
	if from.Boot != in.Boot {
		return nil, fmt.Errorf("%w: two boot counts", errPayload)
	}
	out.Process = ad.copies.process()
	if !id.Cluster.IsZero() && from.Cluster == id.Cluster && from.SID != ad.self.sid {
		if err := ad.acceptStart(from, &in); err != nil {
			out.Refused = err.Error()
		}
	}
	return out, nil
}

func olderBoot(sid hashring.SID, boot, newest uint64) error {
	return fmt.Errorf("boot %d of store %s is below %d, the newest seen: it was rolled back or cloned", boot, sid.Short(), newest)
}

func otherLineage(h peer.Hello, boot uint64, what string) error {
	return fmt.Errorf("boot %d of store %s does not remember boot %d, %s: it was rolled back or cloned", h.Boot, h.SID.Short(), boot, what)
}
