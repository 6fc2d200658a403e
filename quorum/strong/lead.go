package strong

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
)

// phase is how far a primary has come in entering its epoch (3.2).
type phase uint8

const (
	sealing phase = iota // collecting promises and attestations
	pulling              // fetching entries from a more advanced log
	leading              // the barrier is in the log; active once it is committed
)

func (p phase) String() string { return [...]string{"sealing", "pulling", "leading", "?"}[p&3] }

// lead is the state of the primary in one epoch. It does not survive a restart.
type lead struct {
	epoch  uint64
	phase  phase
	seals  []attested
	sentAt time.Duration // when the seals or the last pull were sent

	best    attested // the log to pull from
	after   uint64
	tries   int
	pullNow bool

	barrier  uint64
	active   bool // the barrier is committed
	toldAt   time.Duration
	beatAt   time.Duration // when the learners were last checked
	commitAt time.Duration // time of the oldest commit not yet announced
	// The last scrub caused by a differing follower: when it began, and how many scrubs preceded it.
	doubtAt    time.Duration
	doubtScrub uint64
	restsUntil time.Duration // the end of the pause after an urgent scrub, however long that took
	disputedAt time.Duration // when a follower's offset first contradicted trust.correction
	proof      uint64        // no snapshot begins until scrub.rounds reaches this
	peers      []*peer
	// For the isolation check: when leading began, when the check last ran, and which stores were heard.
	began, checkedAt time.Duration
	heard            []contact

	sweep sweep

	pend  []pending // sequenced operations, by index
	waits []waiter  // requests that need a confirmation round
	// Rounds are sent up to round and confirmed up to done. wanted: a request is waiting for the next one.
	round, done uint64
	roundAt     time.Duration
	wanted      bool
}

// attested is a store's answer to a seal.
type attested struct {
	from      hashring.SID
	logIntact bool
	last      Position
}

// Configure sets the partition's configuration from the ring state. It ignores older epochs.
func (r *Replica) Configure(cfg Config) {
	if cfg.Epoch == r.cfg.Epoch && cfg.Epoch > 0 {
		assert.That(cfg.same(&r.cfg), "S1", "two configurations of epoch %d", cfg.Epoch)
		cfg.Activated = cfg.Activated || r.cfg.Activated
		r.cfg = cfg
		r.leave()
		if r.lead != nil && r.lead.phase == leading {
			r.findPeers()
		}
		return
	}
	if cfg.Epoch < r.cfg.Epoch {
		return
	}
	if r.lead != nil {
		r.depose()
	}
	if cfg.Recoveries != r.cfg.Recoveries { // T5: committed entries may be lost
		r.abandonOrphans()
	}
	r.cfg, r.members = cfg, cfg.Members()
	r.heardAt = r.now.Mono
	r.lag = lag{currentAt: r.lag.currentAt}
	r.forfeit = false
	r.handing = false
	r.trust.at = 0
	r.leave()
	r.keepOnlyCopy()
	switch {
	case cfg.Primary != r.self || r.hard.Promised > cfg.Epoch:
	case r.suspect, r.hard.Diverged && !plant.Is(plant.StrongDivergedLeads),
		r.hard.Promised == cfg.Epoch && !plant.Is(plant.StrongRestartLeads):
		r.forfeit = true // S3: this store may have led the epoch before a restart
	case cfg.Inherited && !plant.Is(plant.StrongInheritsEpoch) && !plant.Is(plant.StrongRestartLeads):
		r.forfeit = true
	default:
		r.beginEpoch()
	}
}

// leave handles this store's removal from the partition. The store keeps its promise forever, or a late
// Append could complete an old majority. It drops its data once the new configuration is active, unless it
// has promised a later epoch: it may have rejoined and acked entries there, and be seeing an old ring
// state after a restart.
func (r *Replica) leave() {
	if r.cfg.Holds(r.self) {
		return
	}
	r.abandonOrphans()
	if r.hard.Promised < r.cfg.Epoch {
		// Its lease counts in no set of this epoch. The members make sure that the epoch cannot begin
		// while a lease is held (S11).
		r.grantedUntil = 0
		r.promise(r.cfg.Epoch)
	}
	ringIsStale := r.hard.Promised > r.cfg.Epoch && !plant.Is(plant.StrongLeavesStale)
	if !r.cfg.Activated || ringIsStale {
		return
	}
	r.dropInstall()
	if r.log.lastIndex() == 0 {
		return
	}
	r.dropLog(Position{})
	r.write(Write{Kind: DropGeneration, Generation: r.hard.Generation})
	r.hard = Hard{Promised: r.hard.Promised, Generation: r.newID(), Lease: r.hard.Lease}
}

// beginEpoch starts sealing (3.2). This store promises first, unless it must wait for a lease to expire.
// No entry of the epoch can exist before that promise is durable.
func (r *Replica) beginEpoch() {
	r.promiseOwn()
	r.lead = &lead{epoch: r.cfg.Epoch, sentAt: r.now.Mono - r.retry(), began: r.now.Mono, checkedAt: r.now.Mono}
}

// promiseOwn promises the epoch that this store is to lead. It returns false if it must wait for a lease.
func (r *Replica) promiseOwn() bool {
	if r.hard.Promised >= r.cfg.Epoch {
		return true
	}
	if r.leaseBinds() && !plant.Is(plant.StrongLeaseUnheld) {
		r.wake(r.grantedUntil)
		return false
	}
	r.promise(r.cfg.Epoch)
	return true
}

// onSealAck collects attestations.
func (r *Replica) onSealAck(from hashring.SID, m *Message) {
	l := r.lead
	if l == nil || m.Epoch != l.epoch || l.phase != sealing || !r.cfg.IsMember(from) {
		return
	}
	l.attest(attested{from, m.LogIntact, m.Last})
}

func (l *lead) attest(a attested) {
	l.unseal(a.from)
	l.seals = append(l.seals, a)
}

func (l *lead) unseal(s hashring.SID) {
	l.seals = slices.DeleteFunc(l.seals, func(a attested) bool { return a.from == s })
}

func (l *lead) sealed(s hashring.SID) bool {
	return slices.ContainsFunc(l.seals, func(a attested) bool { return a.from == s && a.logIntact })
}

// onNak handles a refusal by a store that has promised a later epoch.
func (r *Replica) onNak(m *Message) {
	if m.Promised > r.cfg.Epoch {
		r.wantRing(m.Promised)
	}
	if r.lead != nil && m.Epoch == r.lead.epoch && m.Promised > m.Epoch {
		r.depose()
	}
}

// progress drives the sealing phase.
func (r *Replica) progress() {
	l := r.lead
	if l == nil || l.phase != sealing {
		return
	}
	if own := r.promiseOwn(); own && max(r.promiseSeq, r.logSeq) <= r.synced || plant.Is(plant.StrongSealUnsynced) {
		l.attest(attested{r.self, !r.suspect, r.log.last()})
		if r.cfg.majority(l.sealed) ||
			plant.Is(plant.StrongOneSetSeals) && (&Config{Sets: r.cfg.Sets[len(r.cfg.Sets)-1:]}).majority(l.sealed) {
			r.chooseLog()
			return
		}
	}
	if !r.everyInterval(&l.sentAt, r.retry()) {
		return
	}
	for _, s := range r.members {
		if s != r.self && !l.sealed(s) {
			r.send(s, &Message{Kind: MsgSeal, Epoch: l.epoch})
		}
	}
}

// chooseLog picks the most advanced of the attested logs, which holds every committed entry. If that is
// another store's, this one pulls from it before leading.
func (r *Replica) chooseLog() {
	l := r.lead
	l.best = attested{r.self, true, r.log.last()}
	for _, a := range l.seals {
		further := a.last.Compare(l.best.last) > 0
		if plant.Is(plant.StrongLongestLog) {
			further = a.last.Index > l.best.last.Index
		}
		if a.logIntact && further {
			l.best = a
		}
	}
	if l.best.from == r.self || plant.Is(plant.StrongNoPull) {
		r.takeLead()
		return
	}
	l.phase = pulling
	l.tries = 0
	l.pullNow = true
	l.after = min(r.log.lastIndex(), l.best.last.Index)
}

// pullTries is the number of unanswered pulls after which the primary seals again: the source may be dead.
const pullTries = 4

// pull asks the store with the best log for the missing entries.
func (r *Replica) pull() {
	l := r.lead
	if l == nil || l.phase != pulling {
		return
	}
	if !l.pullNow && !r.due(l.sentAt, r.retry()) {
		return
	}
	l.tries++
	if l.tries > pullTries {
		l.unseal(l.best.from)
		l.phase, l.sentAt = sealing, r.now.Mono-r.retry()
		r.wake(r.now.Mono)
		return
	}
	l.pullNow, l.sentAt = false, r.now.Mono
	r.wake(r.now.Mono + r.retry())
	r.send(l.best.from, &Message{Kind: MsgPull, Epoch: l.epoch, Prev: Position{0, l.after}})
}

// onPullReply appends a slice of the best log.
func (r *Replica) onPullReply(from hashring.SID, m *Message) {
	l := r.lead
	if l == nil || m.Epoch != l.epoch || l.phase != pulling || from != l.best.from || m.Prev.Index != l.after {
		return
	}
	if !r.continuesPull(m) && l.after > r.hard.Commit {
		// committed entries always match
		l.after = r.hard.Commit
		l.tries = 0
		l.pullNow = true
		return
	}
	if m.Gone {
		// Not even the other store's history has the entries that this one lacks, so it should lead instead.
		r.propose(AskOut, from)
		r.stepDown()
		r.forfeit = true
		return
	}
	assert.That(r.continuesPull(m), "S4", "commit %d is of epoch %d here, %d at %s",
		l.after, r.log.epochAt(l.after), m.Prev.Epoch, from.Short())
	if len(m.Entries) == 0 {
		return // it cannot read them; retry up to pullTries times
	}
	r.accept(m.Prev, m.Entries)
	l.after += uint64(len(m.Entries))
	r.raiseCommit(min(m.Commit, l.after)) // applied entries can leave memory
	farToGo := l.best.last.Index > l.after+uint64(r.opts.LogEntries)
	if farToGo && m.LogIntact && r.everyInterval(&r.reportedAt, r.opts.Silence/2) {
		r.propose(AskOut, from) // it could serve sooner
	}
	l.tries, l.pullNow = 0, true
	if l.after >= l.best.last.Index {
		assert.That(r.log.last() == l.best.last, "S6", "pulled to %v, not %v", r.log.last(), l.best.last)
		l.phase, l.sentAt = sealing, r.now.Mono // attest the local log once it is synced
	}
}

// continuesPull reports whether this log is known to equal the best one up to m.Prev.
func (r *Replica) continuesPull(m *Message) bool {
	if m.History {
		return m.Prev.Index <= r.hard.Commit
	}
	return r.log.epochAt(m.Prev.Index) == m.Prev.Epoch
}

// takeLead appends the barrier. From here on this store evaluates operations.
func (r *Replica) takeLead() {
	l := r.lead
	r.assertSealed()
	r.dropInstall()
	l.phase = leading
	l.toldAt = r.now.Mono - r.retry()
	l.beatAt = r.now.Mono
	r.findPeers()
	l.barrier = r.log.lastIndex() + 1
	if plant.Is(plant.StrongNoBarrier) {
		l.barrier = r.log.lastIndex()
		l.active = true
		return
	}
	r.sequence(&Entry{Kind: Barrier})
}

// assertSealed checks S6.
func (r *Replica) assertSealed() {
	l := r.lead
	if plant.Is(plant.StrongOneSetSeals) || plant.Is(plant.StrongNoPull) || plant.Is(plant.StrongLongestLog) {
		return // the tests must catch these bugs by their consequences
	}
	assert.That(r.cfg.majority(l.sealed), "S6", "leading epoch %d without majorities", l.epoch)
	for _, a := range l.seals {
		assert.That(!a.logIntact || a.last.Compare(r.log.last()) <= 0, "S6", "leading epoch %d at %v, %s has %v",
			l.epoch, r.log.last(), a.from.Short(), a.last)
	}
}

// sequence gives an entry its position and time, and appends it.
func (r *Replica) sequence(e *Entry) {
	l := r.lead
	assert.That(l != nil && l.phase == leading && l.epoch == r.hard.Promised, "S3", "an entry without the role")
	e.Epoch = l.epoch
	e.Index = r.log.lastIndex() + 1
	e.TimeMS = r.logTime()
	if e.Value != nil {
		e.Value.Version = Version{max(r.cfg.Incarnation, e.Value.Version.Incarnation), e.Epoch, e.Index}
	}
	for _, c := range e.More {
		c.Value.Version = e.Value.Version
	}
	if e.Done != nil && e.Kind == Effect {
		e.Done.Version = e.Value.Version
	}
	r.append(e)
	r.earn(e)
}

// advance raises the commit index to the last entry that a majority of every set has synced, provided that
// entry is from this epoch (S5).
func (r *Replica) advance() {
	l := r.lead
	if l == nil || l.phase != leading {
		return
	}
	cfg := r.cfg
	if plant.Is(plant.StrongOneSetCommits) {
		cfg.Sets = cfg.Sets[len(cfg.Sets)-1:]
	}
	if plant.Is(plant.StrongLearnerCounts) && len(cfg.Learners) > 0 {
		cfg.Sets = [][]hashring.SID{append(slices.Clone(cfg.Sets[0][:len(cfg.Sets[0])-1]), cfg.Learners[0])}
	}
	n := cfg.agreed(l.match(r))
	if n <= r.hard.Commit || r.log.epochAt(n) != l.epoch && !plant.Is(plant.StrongOldEpochCommits) {
		return
	}
	r.raiseCommit(n)
	if l.commitAt == 0 {
		l.commitAt = r.now.Mono
	}
	if r.hard.Commit >= l.barrier {
		l.active = true
	}
}

// match returns a function that gives each store's durable index, or 0 if the store does not count.
func (l *lead) match(r *Replica) func(hashring.SID) uint64 {
	return func(s hashring.SID) uint64 {
		if s == r.self {
			if plant.Is(plant.StrongOwnUnsynced) {
				return r.log.lastIndex()
			}
			return r.durable
		}
		if p := l.peer(s); p != nil && p.logIntact {
			return p.match
		}
		return 0
	}
}

// propose queues a report for the failover controller.
func (r *Replica) propose(kind ProposalKind, prefer hashring.SID) {
	r.out.Proposals = append(r.out.Proposals, Proposal{
		Kind:      kind,
		Epoch:     r.cfg.Epoch,
		Prefer:    prefer,
		Last:      Position{r.log.epochAt(r.durable), r.durable},
		LogIntact: r.fit(),
	})
}

// watch reports what the failover controller must act on: a silent primary, an epoch to activate, a
// primary that cannot lead, a lagging member, a stalled disk, a ready learner.
func (r *Replica) watch() {
	l := r.lead
	switch {
	case r.cfg.Epoch == 0 || !r.cfg.IsMember(r.self):
	case l == nil && r.cfg.Primary == r.self:
		if r.forfeit && r.everyInterval(&r.reportedAt, r.opts.Silence/2) {
			r.propose(AskOut, hashring.SID{})
		}
	case l == nil:
		r.watchPrimary()
	case l.active && !r.cfg.Activated && r.everyInterval(&l.toldAt, r.retry()):
		r.propose(Activate, hashring.SID{})
	case r.handing && r.everyInterval(&r.reportedAt, r.opts.Silence/2):
		r.propose(AskOut, r.handTo)
	}
	r.checkIsolation()
	r.watchDisk()
	r.watchLearners()
}

// watchPrimary reports a primary that is silent, or else far ahead.
func (r *Replica) watchPrimary() {
	silent := r.due(r.heardAt, r.opts.Silence)
	switch {
	case silent && r.everyInterval(&r.reportedAt, r.opts.Silence/2):
		r.propose(Silent, hashring.SID{})
	case !silent && r.farBehind() && r.everyInterval(&r.laggingAt, r.opts.Silence/2):
		r.propose(Lagging, hashring.SID{})
	}
}

// watchDisk checks the age of the oldest unsynced batch. Any replica reports a stalled disk, so that it is
// not chosen as primary. A primary also resigns.
func (r *Replica) watchDisk() {
	if len(r.unsynced) == 0 || !r.due(r.unsynced[0].at, r.opts.Disk) {
		return
	}
	if r.everyInterval(&r.stalledAt, r.opts.Silence/2) {
		r.propose(Stalled, hashring.SID{})
	}
	if r.lead != nil {
		r.resign()
	}
}

// watchLearners reports the learners that are keeping up.
func (r *Replica) watchLearners() {
	l := r.lead
	if l == nil || !l.active || len(r.cfg.Learners) == 0 {
		return
	}
	// A learner that keeps up acks an entry a round trip after nearer members may have committed it.
	if !r.due(beat(l.beatAt, r.now.RoundTrip.Stretch(r.opts.Heartbeat, 3)), 0) {
		return
	}
	l.beatAt = r.now.Mono
	for _, p := range l.peers {
		if p.member {
			continue
		}
		if p.match >= p.beatCommit && p.logIntact && !p.differs {
			p.streak++
		} else {
			p.streak = 0
		}
		p.beatCommit = r.hard.Commit
		// The first check had no baseline. A majority must also agree with the values that the learner
		// copied.
		if p.streak > caughtUpRuns && r.cfg.majority(r.offBy(0)) {
			r.propose(LearnerReady, p.sid)
		}
	}
}
