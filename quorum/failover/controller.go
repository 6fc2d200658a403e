package failover

import (
	"cmp"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Controller turns the stores' reports about strong partitions into changes of the ring state. It is not
// safe for concurrent use.
type Controller struct {
	opts        Options
	histories   map[uint32]*partitionHistory
	stalled     map[hashring.SID]time.Duration // when each store last reported a stalled disk
	deposals    map[hashring.SID]*deposal
	failover    rateLimiter   // limits T1
	moves       rateLimiter   // limits T2
	spreadAt    time.Duration // earliest time for the next batch of spreading
	hotAt       time.Duration // earliest time for the next move of a hot partition
	disruptedAt time.Duration // last failure, or last change other than spreading
	begun       bool
	gather      time.Duration // when activations began to wait for more; 0: none is waiting
	next        time.Duration
}

// Options holds timeouts and limits. The zero value is right for production.
type Options struct {
	// Window is how long a report stays valid. Followers repeat a strong.Silent report every half of
	// strong.Options.Silence. Default 2 s.
	Window time.Duration
	// Spacing is the minimum time between a change of primary and the partition's next change. It doubles
	// with each further change, up to MaxSpacing, and halves after each Calm without one. So a failover
	// does not wait if the partition has been active for Calm since its only recent change. Defaults 250
	// ms, 8 s, 4 s.
	Spacing, MaxSpacing, Calm time.Duration
	// CoolOff is how long a store whose disk stalled is chosen only as a last resort. Default 30 s.
	CoolOff time.Duration
	// Stuck is how long an epoch may stay inactive while a majority of every set is alive. It doubles with
	// each change after which the partition does not become active, up to MaxStuck. See also
	// stuckTogether. Defaults 5 s, 20 s.
	Stuck, MaxStuck time.Duration
	// Grace is how long a primary must be reported silent if its store was deposed by a false alarm
	// before. It doubles with each further false alarm, up to MaxGrace. Defaults 2 s, 16 s.
	Grace, MaxGrace time.Duration
	// Quiet is how long the cluster must be free of failures before primaries are spread. Default 30 s.
	Quiet time.Duration
	// Abort is how long a joint configuration may stay inactive before it is rolled back. Default 20 s.
	Abort time.Duration
	// Rate limits new primaries per second, after an initial Burst. A dead store's partitions must neither
	// seal all at once nor wait long (F41). Defaults 512, 512.
	Rate, Burst int
	// MoveRate limits set changes per second; each pauses its partition. Learning limits the partitions
	// that have live learners; each learner pulls a snapshot. Defaults 32, 64.
	MoveRate, Learning int
	// RoundTrip returns the distance between the stores, which may lengthen Window and Stuck. Default: one room.
	RoundTrip func() distance.RoundTrip
}

const (
	// repeatAfter is how long a change may take to commit before it is proposed again.
	repeatAfter = 500 * time.Millisecond
	// retryAfter is when to retry a change that was rate-limited or did not fit in the command.
	retryAfter = 50 * time.Millisecond
	// moveFor is how long an operator's move is tried.
	moveFor = 10 * time.Second
	// maxReporters bounds the stores whose reports are kept per partition: enough for two sets.
	maxReporters = 2 * hashring.MaxReplicas
	// maxLevel bounds the doublings of Spacing.
	maxLevel = 16
	// Every stuckTogether inactive partitions add an eighth of Stuck to the activation timeout, because a
	// store takes longer to open, seal and sync many partitions at once.
	stuckTogether = 64
	// activationTrips is the round trips from a change to the report that its epoch is active: the commit, a call
	// with the new ring, the seals, a pull, the barrier, and a call with the report, which may wait for another.
	activationTrips = 20
	// reportTrips is the round trips between two deliveries of a store's reports, at most.
	reportTrips = 10
	// An activation waits for others to share its command: gatherEach per inactive partition, at most
	// gatherMax. Each command costs every node a new ring, and no request waits for an activation.
	gatherEach = 10 * time.Millisecond
	gatherMax  = 500 * time.Millisecond
	// othersWait is how long a failover waits for reports about the silent store's other partitions.
	othersWait = 100 * time.Millisecond
	// commandCapacity is the space for encoded changes in one command. changeBytes and storeBytes are
	// upper bounds on the size of a change and of each store that it names.
	commandCapacity = hashring.MaxCommandBytes - 1024
	changeBytes     = 90
	storeBytes      = 37
)

func (o Options) withDefaults() Options {
	if o.RoundTrip == nil {
		o.RoundTrip = distance.None
	}
	o.Window = cmp.Or(o.Window, 2*time.Second)
	o.Spacing = cmp.Or(o.Spacing, 250*time.Millisecond)
	o.MaxSpacing = cmp.Or(o.MaxSpacing, 8*time.Second)
	o.Calm = cmp.Or(o.Calm, 4*time.Second)
	o.CoolOff = cmp.Or(o.CoolOff, 30*time.Second)
	o.Stuck = cmp.Or(o.Stuck, 5*time.Second)
	o.MaxStuck = cmp.Or(o.MaxStuck, 20*time.Second)
	o.Grace = cmp.Or(o.Grace, 2*time.Second)
	o.MaxGrace = cmp.Or(o.MaxGrace, 16*time.Second)
	o.Quiet = cmp.Or(o.Quiet, 30*time.Second)
	o.Abort = cmp.Or(o.Abort, 20*time.Second)
	o.Rate = cmp.Or(o.Rate, 512)
	o.Burst = cmp.Or(o.Burst, 512)
	o.MoveRate = cmp.Or(o.MoveRate, 32)
	o.Learning = cmp.Or(o.Learning, 64)
	return o
}

// New returns a Controller for one term of Raft leadership.
func New(o Options) *Controller {
	o = o.withDefaults()
	return &Controller{
		opts:      o,
		histories: map[uint32]*partitionHistory{},
		stalled:   map[hashring.SID]time.Duration{},
		deposals:  map[hashring.SID]*deposal{},
		failover:  newRateLimiter(o.Rate, o.Burst),
		moves:     newRateLimiter(o.MoveRate, o.MoveRate),
	}
}

// Take records a report. Reports from non-members or about other epochs are harmless.
func (c *Controller) Take(now time.Duration, r strong.Report) {
	if r.Partition >= hashring.MaxPartitions || r.From.IsZero() {
		return
	}
	h := c.history(r.Partition)
	if r.Epoch < h.epoch {
		return
	}
	if s := c.deposals[r.From]; s != nil {
		s.reported = true
	}
	sr := h.reportOf(r.From)
	sr.at = now
	sr.last = r.Last
	sr.full = r.LogIntact
	sr.lagging = r.Kind == strong.Lagging
	o := request{r.From, r.Prefer, r.Epoch, now}
	switch r.Kind {
	case strong.Activate:
		h.active = o
	case strong.Silent:
		sr.silent, sr.silentAt = r.Epoch, now
	case strong.AskOut:
		h.out = o
	case strong.LearnerReady:
		h.learned(o)
	case strong.Spare:
		h.spare = o
	case strong.Hot:
		h.hot, h.rate = o, r.Rate
	case strong.Stalled:
		if len(c.stalled) < hashring.MaxStores {
			c.stalled[r.From] = now
		}
	}
}

func (c *Controller) history(p uint32) *partitionHistory {
	h := c.histories[p]
	if h == nil {
		h = &partitionHistory{}
		c.histories[p] = h
	}
	return h
}

// Move asks for a store to become the primary of partition p; see CheckMove. The request expires after
// ten seconds. The ring state shows whether it succeeded.
func (c *Controller) Move(now time.Duration, p uint32, to hashring.SID) {
	if p < hashring.MaxPartitions && !to.IsZero() {
		c.history(p).move = request{to: to, at: now}
	}
}

// Next returns when to call Changes if no report or ring state arrives first, or 0 for never.
func (c *Controller) Next() time.Duration { return c.next }

func (c *Controller) wake(at time.Duration) {
	at = max(at, 1)
	if c.next == 0 || at < c.next {
		c.next = at
	}
}

// decision is a change and its urgency.
type decision struct {
	hashring.StrongChange
	class int
}

// Classes of decisions, most urgent first.
const (
	toActivate = iota
	toLead
	toSettle // T3, T4
	toJoin   // T2
	toLearn
	toSpread // T1, only to balance load
)

// Changes returns the changes to commit now. They fit in one command, are sorted by partition, and name
// each partition once. alive is gossip's view; a store that reported recently counts as alive regardless.
// A change that does not take effect is returned again after half a second if it is still needed.
func (c *Controller) Changes(now time.Duration, st *hashring.State, alive func(hashring.SID) bool) []hashring.StrongChange {
	c.next = 0
	c.expireStalls(now)
	if !c.begun { // the previous controller may have seen a failure just now
		c.begun = true
		c.noteDisruption(now)
	}
	e := &evaluation{Controller: c, now: now, st: st, alive: alive, busy: -1}
	e.inactive = inactive(st)
	e.countFalseAlarms()
	var all []decision
	for p := range st.Partitions {
		part := &st.Partitions[p]
		if part.Strong == nil {
			continue
		}
		h := c.history(uint32(p))
		if h.observe(now, part.Strong, &c.opts) {
			c.noteDisruption(now)
		}
		if d, ok := e.decide(h, uint32(p), part); ok {
			d.Partition, d.Epoch = uint32(p), part.Strong.Epoch
			all = append(all, d)
		}
	}
	return e.fit(all)
}

// expireStalls forgets stalls older than CoolOff.
func (c *Controller) expireStalls(now time.Duration) {
	for sid, at := range c.stalled { // order-free
		if now-at >= c.opts.CoolOff {
			delete(c.stalled, sid)
		}
	}
}

// inactive counts the partitions whose epoch is not activated.
func inactive(st *hashring.State) (n int) {
	for p := range st.Partitions {
		if cfg := st.Partitions[p].Strong; cfg != nil && !cfg.Activated {
			n++
		}
	}
	return n
}

// spaced reports whether enough time has passed since the partition's last change.
func (c *Controller) spaced(now time.Duration, h *partitionHistory) bool {
	level := h.levelAt(now, &c.opts)
	if level == 0 || plant.Is(plant.FailoverUnspaced) {
		return true
	}
	wait := h.since + min(c.opts.Spacing<<(level-1), c.opts.MaxSpacing)
	if now >= wait {
		return true
	}
	c.wake(wait)
	return false
}

// fresh reports whether a report received at the given time is still valid.
func (c *Controller) fresh(now, at time.Duration) bool {
	return now-at < c.opts.RoundTrip().Stretch(c.opts.Window, reportTrips) || plant.Is(plant.FailoverOldReports)
}

// evaluation is the state of one call to Changes.
type evaluation struct {
	*Controller
	now               time.Duration
	st                *hashring.State
	alive             func(hashring.SID) bool
	led               map[hashring.SID]int     // partitions led by each store, including those assigned in this call
	load              map[hashring.SID]float64 // the sum of hotRate by primary; nil: not computed yet
	busy              int                      // partitions with live learners or joint sets; -1: not counted yet
	silence           map[hashring.SID]silence // by primary; nil: not computed yet
	inactive, spreads int                      // partitions that are inactive; that this call has spread
}

// decide returns the most urgent change that a partition needs, if any.
func (e *evaluation) decide(h *partitionHistory, p uint32, part *hashring.Partition) (decision, bool) {
	cfg := part.Strong
	proposed := hashring.StrongKind("")
	if h.proposed.epoch == cfg.Epoch && e.now < h.proposed.at+repeatAfter {
		proposed = h.proposed.kind // still being committed
		e.wake(h.proposed.at + repeatAfter)
	}
	activationDone := proposed == hashring.StrongActivate && cfg.Activated
	mustWait := proposed != "" && proposed != hashring.StrongLearners && !activationDone
	switch {
	case mustWait:
		return decision{}, false
	case !cfg.Activated && h.active.epoch == cfg.Epoch && h.active.by == part.Primary && e.fresh(e.now, h.active.at):
		return decision{hashring.StrongChange{Kind: hashring.StrongActivate}, toActivate}, true
	}
	if d, ok := e.primary(h, p, part); ok {
		e.noteDisruption(e.now)
		return d, true
	}
	starting := !cfg.Activated && len(cfg.Sets) == 1
	if proposed != "" || starting || !e.spaced(e.now, h) {
		return decision{}, false // sets change only while the partition is stable
	}
	if d, ok := e.sets(h, part); ok {
		return d, true
	}
	if to, ok := e.spread(h, p, part); ok {
		return decision{hashring.StrongChange{Kind: hashring.StrongPrimary, Primary: to}, toSpread}, true
	}
	return decision{}, false
}

// fit returns the most urgent decisions that fit in one command.
func (e *evaluation) fit(all []decision) []hashring.StrongChange {
	if e.gathers(all) {
		return nil
	}
	slices.SortStableFunc(all, func(a, b decision) int { return cmp.Compare(a.class, b.class) })
	var out []hashring.StrongChange
	space := commandCapacity
	for i := range all {
		d := &all[i].StrongChange
		space -= changeBytes + storeBytes*len(d.Stores)
		if !d.Primary.IsZero() {
			space -= storeBytes + 8
		}
		if space < 0 || len(out) == hashring.MaxPlaces {
			e.wake(e.now + retryAfter)
			break
		}
		if !e.allowed(all[i].class) {
			e.wake(e.now + retryAfter)
			continue
		}
		h := e.histories[d.Partition]
		h.proposed.epoch = d.Epoch
		h.proposed.kind = d.Kind
		h.proposed.at = e.now
		h.proposed.spread = all[i].class == toSpread
		out = append(out, *d)
	}
	slices.SortFunc(out, func(a, b hashring.StrongChange) int { return cmp.Compare(a.Partition, b.Partition) })
	return out
}

// gathers reports whether to wait because all decisions are activations and more are expected.
func (e *evaluation) gathers(all []decision) bool {
	if len(all) == 0 || len(all) >= e.inactive || slices.ContainsFunc(all, func(d decision) bool { return d.class != toActivate }) {
		e.gather = 0
		return false
	}
	if e.gather == 0 {
		e.gather = max(e.now, 1)
	}
	until := e.gather + min(time.Duration(e.inactive)*gatherEach, gatherMax)
	if e.now >= until {
		e.gather = 0
		return false
	}
	e.wake(until)
	return true
}

// allowed charges one change to the rate limit of its class and reports whether it may go ahead.
func (e *evaluation) allowed(class int) bool {
	switch class {
	case toLead:
		return e.failover.take(e.now)
	case toJoin:
		return e.moves.take(e.now)
	case toSpread:
		e.spreadAt = e.now + spreadEvery // spread has bounded this batch
	}
	return true
}
