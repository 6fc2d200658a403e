package membership

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
)

// confirmer has the other stores accept this start. That lets a restarted node serve and vote without a Raft
// leader, while a store that was rolled back does neither (D6, D6c).
type confirmer struct {
	cfg     *Config
	log     *statusLog
	self    *start
	rings   *ringCopy
	links   *links
	group   *votingGroup
	fetcher *fetcher
	copies  *copyCheck
	wakeups *wakeups

	mayVote atomic.Bool // this start may take part in the Raft group

	mu       sync.Mutex              // guards verdicts; never held during a call
	verdicts map[hashring.SID]string // why each peer refused this start; "" if it accepted
}

// run introduces this start to every other store of the ring, and again whenever one restarts, so
// that they refuse a second process for this store. Acceptance by a majority of them confirms the start
// even without Raft (D6).
func (cf *confirmer) run(ctx context.Context) {
	accepted := map[hashring.SID]uint64{} // the stores that accepted this start, with their boot counts
	if !cf.mayVote.Load() {
		select {
		case <-ctx.Done():
			return
		case <-cf.links.gossip().JoinTried(): // first hear from nodes that may know a newer start
		}
	}
	for cf.wakeups.confirm.wait(ctx, 4*cf.cfg.Times.Poll) {
		if !cf.copies.isSole() {
			continue
		}
		if err := cf.copies.watchCopies(ctx); err != nil {
			cf.self.fatal(err)
			return
		}
		cf.introduce(ctx, accepted)
		if !cf.mayVote.Load() && cf.vouchedFor() {
			cf.mayVote.Store(true)
		}
		if cf.acceptedByMajority(accepted) {
			cf.self.confirm("accepted by a majority of the ring's other stores")
		}
		if !sleep(ctx, cf.cfg.Times.Poll) {
			return
		}
	}
}

// vouchedFor reports whether this start may vote in the Raft group (D6c).
func (cf *confirmer) vouchedFor() bool {
	voters := cf.group.logVoters()
	if !slices.Contains(voters, cf.self.sid) {
		return true
	}
	if _, behind := cf.fetcher.ahead(nil); behind {
		return false // the newer ring may have accepted its vote away
	}
	cf.mu.Lock()
	defer cf.mu.Unlock()
	n := 1
	for by, refused := range cf.verdicts {
		if refused != "" {
			return false
		}
		if slices.Contains(voters, by) {
			n++
		}
	}
	return n >= hashring.Majority(len(voters))
}

// introduce contacts the live stores that have not accepted this start yet, and adds those that do to accepted.
func (cf *confirmer) introduce(ctx context.Context, accepted map[hashring.SID]uint64) {
	r := cf.rings.current()
	if r == nil {
		return
	}
	var mu sync.Mutex // guards accepted
	cf.links.everyLive(func(m gossip.Member) {
		mu.Lock()
		boot, hasAccepted := accepted[m.SID]
		mu.Unlock()
		if hasAccepted && boot == m.Boot {
			return
		}
		// A store that the ring does not list is new or unfit. Its verdict matters only for this store's vote.
		_, listed := r.Store(m.SID)
		if !listed && cf.mayVote.Load() {
			return
		}
		if cf.introduceTo(ctx, &m, listed, r.Cluster) && listed {
			mu.Lock()
			defer mu.Unlock()
			accepted[m.SID] = m.Boot
		}
	})
}

// introduceTo asks one node to accept this start, records its verdict, and reports whether it has accepted.
func (cf *confirmer) introduceTo(ctx context.Context, m *gossip.Member, listed bool, cluster hashring.ClusterID) bool {
	var out clusterResponse
	if err := cf.links.ask(ctx, m.Peer, methodCluster, cf.links.introduction(), &out); err != nil {
		return false
	}
	otherStore := listed && out.SID != m.SID
	if otherStore || out.Cluster != cluster {
		return false
	}
	if out.Refused != "" {
		cf.verdict(out.SID, out.Refused)
		if !cf.self.isConfirmed() {
			cf.mayVote.Store(false) // the peers that accepted it had older information
		}
		cf.log.status(slog.LevelError, "a peer refuses this start of the store", "peer", m.Node, "reason", out.Refused)
		return false
	}
	cf.fetcher.want(out.Ring, m.SID)
	if out.Ring > cf.rings.version() {
		return false // the newer ring may hold a registration that this node must check first
	}
	cf.verdict(out.SID, "")
	return true
}

// verdict records why a peer refused this start, or "" if it accepted.
func (cf *confirmer) verdict(by hashring.SID, refused string) {
	cf.mu.Lock()
	defer cf.mu.Unlock()
	if _, known := cf.verdicts[by]; known || len(cf.verdicts) < seenMax {
		cf.verdicts[by] = refused
	}
}

// refusedBy returns a peer's reason for refusing this start, or "" if it has not refused.
func (cf *confirmer) refusedBy(by hashring.SID) string {
	cf.mu.Lock()
	defer cf.mu.Unlock()
	return cf.verdicts[by]
}

// acceptedByMajority reports whether a majority of the ring's other stores accepted this start. Only Raft
// can confirm a store that is not in the ring, is alone in it, or is already registered at this boot
// count, whether by itself or by a copy.
func (cf *confirmer) acceptedByMajority(accepted map[hashring.SID]uint64) bool {
	r := cf.rings.current()
	if r == nil || !r.HasRing() {
		return false
	}
	if own, ok := r.Store(cf.self.sid); !ok || own.Boot >= cf.self.boot || cf.self.foreign(own) {
		return false
	}
	others, yes := 0, 0
	for i := range r.Stores {
		st := &r.Stores[i]
		if st.SID == cf.self.sid || st.State == hashring.StoreRetired {
			continue
		}
		others++
		if _, ok := accepted[st.SID]; ok {
			yes++
		}
	}
	return others > 0 && yes >= hashring.Majority(others)
}
