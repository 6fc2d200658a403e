package strong

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// A deposed primary does not know the fate of the writes that it sequenced but did not commit. As a member
// it will find out, because all logs commit the same sequence (S4). Once the write's index is committed,
// the entry there is either that write, or the write will never be applied (S14). A truncated entry proves
// nothing: a later primary may find it in another log.
//
// Only writes without a request id wait for their fate. The others can be retried at the next primary.

// orphan is a deposed primary's write whose fate is not known yet.
type orphan struct {
	pending
	epoch uint64
}

// depose steps down because a later epoch has begun.
func (r *Replica) depose() {
	l := r.lead
	l.pend = slices.DeleteFunc(l.pend, func(p pending) bool {
		e := r.log.cached(p.index)
		keep := e != nil && e.Epoch == l.epoch && e.Kind == Effect && e.Done == nil && len(r.orphans) < r.opts.Pending
		if keep {
			r.orphans = append(r.orphans, orphan{p, l.epoch})
		}
		return keep
	})
	r.stepDown()
}

// settleOrphans answers the orphans whose fate is known or whose deadline has passed.
func (r *Replica) settleOrphans() {
	r.orphans = slices.DeleteFunc(r.orphans, func(p orphan) bool {
		at := r.log.epochAt(p.index)
		certain := r.hard.Applied >= p.index || plant.Is(plant.StrongCutIsNo) && at > p.epoch
		switch {
		case !certain && !r.due(p.deadline, 0):
			return false
		case !certain:
			r.giveUp(p.reply, Timeout, true)
		case at == 0: // a snapshot has replaced the entry
			r.giveUp(p.reply, PrimaryChanged, true)
		case at == p.epoch || plant.Is(plant.StrongPlaceIsYes):
			p.reply.Members, p.reply.Acks = len(r.members), hashring.Majority(len(r.cfg.Sets[0]))
			p.reply.AckedBy = r.membersWhere(func(s hashring.SID) bool { return s == r.self })
			r.reply(p.reply)
		default:
			r.giveUp(p.reply, PrimaryChanged, false)
		}
		return true
	})
}

// abandonOrphans answers all orphans with "unknown", because this store will never learn their fate.
func (r *Replica) abandonOrphans() {
	for _, p := range r.orphans {
		r.giveUp(p.reply, PrimaryChanged, true)
	}
	r.orphans = nil
}
