package strong

import "github.com/quoratedb/quorate/hashring"

// Leads reports whether this store currently serves writes and reads as the primary.
func (r *Replica) Leads() bool { return r.lead != nil && r.lead.phase == leading }

// Promised returns the highest epoch that this store has promised. The promise may not be durable yet.
func (r *Replica) Promised() uint64 { return r.hard.Promised }

// Rounds returns the number of confirmation rounds since the process started.
func (r *Replica) Rounds() uint64 { return r.rounds }

// Commit returns the highest index that this store knows to be committed.
func (r *Replica) Commit() uint64 { return r.hard.Commit }

// Generation returns the current generation of values.
func (r *Replica) Generation() uint64 { return r.hard.Generation }

// CutSoon asks for the log to be cut as soon as every store has applied index, however few entries that
// frees. It may be called from Storage.Stage.
func (r *Replica) CutSoon(index uint64) { r.cutSoon = index }

// PostponeCut keeps this step from cutting the log, unless the log is over its limits. The replica
// then asks for another step.
func (r *Replica) PostponeCut() { r.postponed = true }

// HandOver makes a primary ask for a successor, preferably prefer if set, until its epoch ends. It keeps
// leading meanwhile, but gives up its lease at once.
func (r *Replica) HandOver(prefer hashring.SID) {
	if r.lead != nil {
		r.handing, r.handTo = true, prefer
		r.release()
		r.reportedAt = r.now.Mono - r.opts.Silence
	}
}

// Distrust marks the store as having lost data. It no longer leads or counts toward any majority.
func (r *Replica) Distrust() {
	if r.suspect {
		return
	}
	r.suspect = true
	if r.lead != nil {
		r.propose(AskOut, hashring.SID{})
		r.stepDown()
	}
	r.abandonOrphans()
	r.forfeit = r.cfg.Primary == r.self
}

// Spare proposes handing over to a member if that member has the whole log and no write is pending, so
// that the handover costs only a seal. It reports whether it made the proposal.
func (r *Replica) Spare(to hashring.SID) bool {
	return r.lead != nil && len(r.lead.pend) == 0 && r.spareWithin(0, to)
}

// SpareWhileBusy is Spare for a handover that cannot wait for a quiet moment. Where the member is a long round trip away,
// a few writes a second leave none.
func (r *Replica) SpareWhileBusy(to hashring.SID) bool {
	if r.lead == nil {
		return false
	}
	p := r.lead.peer(to)
	answers := p != nil && r.now.Mono-p.ackAt < r.opts.Silence // under a light load, a silent member lacks few entries too
	return r.Spare(to) || answers && r.spareWithin(busyLag, to)
}

func (r *Replica) spareWithin(lag uint64, to hashring.SID) bool {
	if r.lead == nil || !r.lead.active || !r.cfg.Activated || !r.lacksAtMost(to, lag) {
		return false
	}
	r.propose(Spare, to)
	return true
}

// lacksAtMost reports whether a member lacks at most so many of the primary's entries.
func (r *Replica) lacksAtMost(member hashring.SID, lag uint64) bool {
	p := r.lead.peer(member)
	return p != nil && p.member && p.logIntact && !p.differs && p.match+lag >= r.log.lastIndex()
}

// busyLag is how many entries a member may lack and still take over a busy partition. Under constant writes
// no member has the whole log, and these few take a successor one round trip to fetch.
const busyLag = 1024

// ReportHot reports the load on a hot partition, and proposes to as a successor if it keeps up.
func (r *Replica) ReportHot(rate float64, to hashring.SID) {
	if r.lead == nil || !r.lead.active {
		return
	}
	if !r.lacksAtMost(to, busyLag) {
		to = hashring.SID{}
	}
	r.propose(Hot, to)
	r.out.Proposals[len(r.out.Proposals)-1].Rate = rate
}
