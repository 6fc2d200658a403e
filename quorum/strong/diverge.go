package strong

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// trust is the state for detecting replicas whose values differ (D5).
//
// Each replica keeps a sum over its live values, and the primary sends its sum with every Append. A
// follower at the same applied index replies with the difference, its offset. The offset stays constant
// because entries add the same amount everywhere. In addition, a slow scrub recomputes the sum from the
// stored values (scrub.go).
//
// If a majority of every set has offset zero, a follower with another offset is wrong, and the primary
// tells it so. If a majority of one set shares a nonzero offset that the primary's own scrub does not
// explain, the primary is wrong. A sum can be wrong while the values are right, because Entry.Old comes
// from the primary, whose value may have been corrupt. Scrubs then bring all sums back into agreement.
//
// A wrong store is "diverged". Its log is checksummed and complete, so it still acks and attests. But it
// neither serves reads nor leads until it has pulled the values from the primary. The same holds for a
// store with an offset while the verdict is open.
type trust struct {
	// Both are handled at the end of the step. broken: a value is unreadable or was found wrong, so the
	// store diverges. sumChanged: a primary must resign, since its followers compared with the old sum.
	broken, sumChanged bool
	err                error // from the failed read

	at, sum    uint64 // the primary's sum, to compare once index at is applied
	epoch      uint64 // of the last comparison
	off        uint64 // this store's sum minus the primary's
	checked    uint64 // index of the last comparison
	correction uint64 // see correction.go
	pulled     uint64 // epoch of the last rebuild
	pulledAt   time.Duration
	askedAt    time.Duration // when it last asked for a snapshot
	conflicts  uint64
	rebuilds   uint64
}

// differing reports whether the local values are known to differ from the primary's.
func (r *Replica) differing() bool {
	return r.hard.Diverged || r.trust.off != 0 && r.trust.epoch == r.cfg.Epoch
}

// trusted reports whether the local values may serve reads.
func (r *Replica) trusted() bool {
	if r.suspect {
		return false
	}
	agrees := !r.trust.broken && !r.differing()
	return agrees || plant.Is(plant.StrongDivergedServes)
}

// fit reports whether this store may lead: it has lost no data and its values match their sum. A store
// that differs from a long-silent primary also qualifies, since it may have the only correct copy.
func (r *Replica) fit() bool {
	if r.trusted() {
		return true
	}
	primarySilent := r.now.Mono >= r.heardAt+2*r.opts.Silence
	return primarySilent && !r.suspect && !r.hard.Diverged
}

// takeSum handles the primary's sum and verdict in an Append.
func (r *Replica) takeSum(m *Message) {
	t := &r.trust
	if m.Epoch != r.cfg.Epoch || r.hard.Diverged || plant.Is(plant.StrongSumIgnored) {
		return
	}
	if m.SumAt >= r.hard.Applied {
		t.at, t.sum = m.SumAt, m.Sum
		r.compareSum()
	}
	justPulled := t.pulled == r.cfg.Epoch && r.now.Mono < t.pulledAt+r.opts.Doubt
	if m.Differs && r.differing() && !justPulled {
		t.broken = true
	}
}

// compareSum compares the local sum with the primary's if both are for the same index.
func (r *Replica) compareSum() {
	t := &r.trust
	if t.at != r.hard.Applied || t.at == 0 || r.hard.Diverged {
		return
	}
	off := r.hard.Sum - t.sum
	if off != 0 && (off != t.off || t.epoch != r.cfg.Epoch) {
		t.conflicts++
		r.hurryScrub()
	}
	t.off = off
	t.epoch = r.cfg.Epoch
	t.checked = t.at
	t.at = 0
}

// correctSum handles a finished scrub, which found that the values differ from their sum by off.
func (r *Replica) correctSum(off uint64) {
	t := &r.trust
	majority := r.majorityOffset()
	switch {
	case majority != 0 && off != majority:
		t.broken = true
	case off == 0:
		return
	}
	t.sumChanged = true
	t.noteCorrection(off)
	t.conflicts++
	if t.epoch != r.cfg.Epoch {
		t.off, t.epoch = 0, r.cfg.Epoch
	}
	if r.lead == nil {
		t.off, t.checked = t.off+off, r.hard.Applied
	}
	r.hard.Sum += off
	r.hardDirty = true
}

// reportOffset adds the result of the last comparison to an ack.
func (r *Replica) reportOffset(ack *Message) {
	ack.Differs = r.differing()
	ack.Scrubbing = r.scrub.hurry
	if t := &r.trust; !r.hard.Diverged && t.epoch == ack.Epoch {
		ack.SumAt, ack.Sum = t.checked, t.off
	}
}

// damaged records that a value is unreadable.
func (r *Replica) damaged(err error) { r.trust.broken, r.trust.err = true, err }

// diverge acts on the damage found in this step. A partition's only store has no source to pull from, so
// it keeps serving what it can read.
func (r *Replica) diverge() {
	t := &r.trust
	if t.broken && !r.hard.Diverged && len(r.members) > 1 {
		r.hard.Diverged, r.hardDirty = true, true
		r.scrub = scrub{rounds: r.scrub.rounds}
		r.forfeit = r.cfg.Primary == r.self
	}
	diverged := r.hard.Diverged && !plant.Is(plant.StrongDivergedLeads)
	othersMayKnowBetter := t.sumChanged && len(r.members) > 1
	if r.lead != nil && (diverged || othersMayKnowBetter) {
		r.resign()
	}
	if len(r.members) <= 1 && t.err != nil {
		r.out.Err = t.err
	}
	t.broken = false
	t.sumChanged = false
	t.err = nil
}

// keepOnlyCopy clears Diverged on a partition's last store, as after a forced recovery (T5). With no
// source to pull from, the store keeps its values and recomputes their sum.
func (r *Replica) keepOnlyCopy() {
	if r.hard.Diverged && len(r.members) == 1 && r.cfg.Primary == r.self {
		r.dropInstall()
		r.hard.Diverged, r.hardDirty = false, true
		r.hurryScrub()
	}
}

// valuesRebuilt records that a snapshot has made the values equal to the primary's.
func (r *Replica) valuesRebuilt(epoch uint64) {
	t := &r.trust
	if r.hard.Diverged {
		t.pulled, t.pulledAt = epoch, r.now.Mono
		t.rebuilds++
	}
	r.hard.Diverged = false
	t.at = 0
	t.off = 0
	t.checked = 0
	t.correction = 0
}

// resign steps down and asks for a new epoch, which may name this store again.
func (r *Replica) resign() {
	r.propose(AskOut, hashring.SID{})
	r.stepDown()
	r.forfeit = true
}

// compareFollower records a follower's offset. If the follower differs, the primary scrubs its own values.
func (r *Replica) compareFollower(p *peer, m *Message) {
	p.differs = m.Differs
	p.compared = m.SumAt > 0
	p.off = m.Sum
	p.scrubbing = m.Scrubbing
	// A follower that is not compared knows that it is wrong, and may say so for as long as its snapshot takes.
	if p.differs && p.compared && !r.scrub.hurry {
		r.doubtOwnValues()
	}
	r.checkCorrection(p)
}

// doubtOwnValues makes the primary scrub its values, unless it has just done so for the same reason.
func (r *Replica) doubtOwnValues() {
	l := r.lead
	justDoubted := l.doubtAt != 0 && r.now.Mono < max(l.doubtAt+2*r.opts.Doubt, l.restsUntil)
	if !justDoubted || r.majorityOffset() != 0 {
		l.doubtAt = r.now.Mono
		l.doubtScrub = r.scrub.rounds
		r.hurryScrub()
	}
}

// majorityOffset returns the nonzero offset shared by a majority of some set, or 0.
func (r *Replica) majorityOffset() uint64 {
	if l := r.lead; l != nil {
		for _, p := range l.peers {
			if p.compared && p.off != 0 && r.cfg.majorityOfOne(r.offBy(p.off)) {
				return p.off
			}
		}
	}
	return 0
}

// offBy returns a predicate for the stores that have the given offset.
func (r *Replica) offBy(off uint64) func(hashring.SID) bool {
	return func(s hashring.SID) bool {
		if s == r.self {
			return off == 0
		}
		p := r.lead.peer(s)
		return p != nil && p.logIntact && p.compared && p.off == off
	}
}

// followerIsWrong reports whether p differs while a majority agrees with this primary. With only two
// members, the primary wins once it has scrubbed its own values.
func (r *Replica) followerIsWrong(p *peer) bool {
	if !p.differs || !p.compared {
		return false
	}
	if r.cfg.majority(r.offBy(0)) {
		return true
	}
	// Two members that differ have no majority, so the primary's own scrub decides.
	l := r.lead
	scrubbedClean := r.trust.correction == 0 && r.scrub.rounds > l.doubtScrub
	return len(r.members) == 2 && scrubbedClean && r.now.Mono >= l.doubtAt+r.opts.Doubt
}
