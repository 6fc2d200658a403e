package strong

import (
	"cmp"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// Controller turns the stores' reports about strong partitions into changes of the ring state. It is not
// safe for concurrent use.
type Judge struct {
	opts     JudgeOptions
	dockets  map[uint32]*docket
	stalled  map[hashring.SID]time.Duration // when each store last reported a stalled disk
	suspects map[hashring.SID]*suspect
	failover pace          // limits T1
	moves    pace          // limits T2
	spreadAt time.Duration // earliest time for the next batch of spreading
	unrest   time.Duration // last failure, or last change other than spreading
	begun    bool
	gather   time.Duration // when activations began to wait for more; 0: none is waiting
	next     time.Duration
}

// Options holds timeouts and limits. The zero value is right for production.
type JudgeOptions struct {
	// Window is how long a report stays valid. Followers repeat a Silent report every half of
	// strong.Options.Silence. Default 2 s.
	Window time.Duration
	// Spacing is the minimum time between a change of primary and the partition's next change. It doubles
	// with each further change, up to MaxSpacing, and halves after each Calm without one. So a failover
	// does not wait if the partition has been active for Calm since its only recent change. Defaults 250
	// ms, 8 s, 4 s.
	Spacing, SpacingMost, Calm time.Duration
	// CoolOff is how long a store whose disk stalled is chosen only as a last resort. Default 30 s.
	CoolOff time.Duration
	// Stuck is how long an epoch may stay inactive while a majority of every set is alive. It doubles with
	// each change after which the partition does not become active, up to MaxStuck. See also
	// stuckTogether. Defaults 5 s, 20 s.
	Stuck, StuckMost time.Duration
	// Grace is how long a primary must be reported silent if its store was deposed by a false alarm
	// before. It doubles with each further false alarm, up to MaxGrace. Defaults 2 s, 16 s.
	Doubt, DoubtMost time.Duration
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
}

const (
	// repeatAfter is how long a change may take to commit before it is proposed again.
	sayAgain = 500 * time.Millisecond
	// retryAfter is when to retry a change that was rate-limited or did not fit in the command.
	again = 50 * time.Millisecond
	// moveFor is how long an operator's move is tried.
	moveFor = 10 * time.Second
	// maxReporters bounds the stores whose reports are kept per partition: enough for two sets.
	maxVoices = 2 * hashring.MaxReplicas
	// maxLevel bounds the doublings of Spacing.
	maxLevel = 16
	// Every stuckTogether inactive partitions add an eighth of Stuck to the activation timeout, because a
	// store takes longer to open, seal and sync many partitions at once.
	stuckTogether = 64
	// An activation waits for others to share its command: gatherEach per inactive partition, at most
	// gatherMax. Each command costs every node a new ring, and no request waits for an activation.
	gatherEach = 10 * time.Millisecond
	gatherMost = 500 * time.Millisecond
	// othersWait is how long a failover waits for reports about the silent store's other partitions.
	othersWait = 100 * time.Millisecond
	// commandCapacity is the space for encoded changes in one command. changeBytes and storeBytes are
	// upper bounds on the size of a change and of each store that it names.
	commandRoom = hashring.MaxCommandBytes - 1024
	changeBytes = 90
	storeBytes  = 37
)

func (o JudgeOptions) filled() JudgeOptions {
	or(&o.Window, 2*time.Second)
	or(&o.Spacing, 250*time.Millisecond)
	or(&o.SpacingMost, 8*time.Second)
	or(&o.Calm, 4*time.Second)
	or(&o.CoolOff, 30*time.Second)
	or(&o.Stuck, 5*time.Second)
	or(&o.StuckMost, 20*time.Second)
	or(&o.Doubt, 2*time.Second)
	or(&o.DoubtMost, 16*time.Second)
	or(&o.Quiet, 30*time.Second)
	or(&o.Abort, 20*time.Second)
	or(&o.Rate, 512)
	or(&o.Burst, 512)
	or(&o.MoveRate, 32)
	or(&o.Learning, 64)
	return o
}

// New returns a Controller for one term of Raft leadership.
func NewJudge(o JudgeOptions) *Judge {
	o = o.filled()
	return &Judge{opts: o, dockets: map[uint32]*docket{}, stalled: map[hashring.SID]time.Duration{}, suspects: map[hashring.SID]*suspect{},
		failover: newPace(o.Rate, o.Burst), moves: newPace(o.MoveRate, o.MoveRate)}
}

// Take records a report. Reports from non-members or about other epochs are harmless.
func (j *Judge) Take(now time.Duration, w Word) {
	if w.Partition >= hashring.MaxPartitions || w.From.IsZero() {
		return
	}
	d := j.docket(w.Partition)
	if w.Epoch < d.epoch {
		return
	}
	if s := j.suspects[w.From]; s != nil {
		s.spoke = true
	}
	v := d.voice(w.From)
	v.at, v.last, v.full = now, w.Last, w.Full
	o := order{w.From, w.Prefer, w.Epoch, now}
	switch w.Kind {
	case Activate:
		d.active = o
	case Silent:
		v.silent, v.said = w.Epoch, now
	case AskOut:
		d.out = o
	case LearnerReady:
		d.learned(o)
	case Spare:
		d.spare = o
	case Stalled:
		if len(j.stalled) < hashring.MaxStores {
			j.stalled[w.From] = now
		}
	}
}

func (j *Judge) docket(p uint32) *docket {
	d := j.dockets[p]
	if d == nil {
		d = &docket{}
		j.dockets[p] = d
	}
	return d
}

// Move asks for store to to become the primary of partition p; see CheckMove. The request expires after
// ten seconds. The ring state shows whether it succeeded.
func (j *Judge) Move(now time.Duration, p uint32, to hashring.SID) {
	if p < hashring.MaxPartitions && !to.IsZero() {
		j.docket(p).move = order{to: to, at: now}
	}
}

// Next returns when to call Changes if no report or ring state arrives first, or 0 for never.
func (j *Judge) Next() time.Duration { return j.next }

func (j *Judge) wake(at time.Duration) {
	if at = max(at, 1); j.next == 0 || at < j.next {
		j.next = at
	}
}

// decision is a change and its urgency.
type finding struct {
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
func (j *Judge) Changes(now time.Duration, st *hashring.State, alive func(hashring.SID) bool) []hashring.StrongChange {
	j.next = 0
	j.cool(now)
	if !j.begun { // the previous controller may have seen a failure just now
		j.begun = true
		j.restless(now)
	}
	c := &court{Judge: j, now: now, st: st, alive: alive, busy: -1}
	c.inactive = inactive(st)
	c.learn()
	var all []finding
	for p := range st.Partitions {
		part := &st.Partitions[p]
		if part.Strong == nil {
			continue
		}
		d := j.docket(uint32(p))
		if d.observe(now, part.Strong, &j.opts) {
			j.restless(now)
		}
		if f, ok := c.decide(d, uint32(p), part); ok {
			f.Partition, f.Epoch = uint32(p), part.Strong.Epoch
			all = append(all, f)
		}
	}
	return c.fit(all)
}

// expireStalls forgets stalls older than CoolOff.
func (j *Judge) cool(now time.Duration) {
	for sid, at := range j.stalled { // order-free
		if now-at >= j.opts.CoolOff {
			delete(j.stalled, sid)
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
func (j *Judge) spaced(now time.Duration, d *docket) bool {
	level := d.levelAt(now, &j.opts)
	if level == 0 || plant.Is(plant.JudgeUnspaced) {
		return true
	}
	wait := d.since + min(j.opts.Spacing<<(level-1), j.opts.SpacingMost)
	if now >= wait {
		return true
	}
	j.wake(wait)
	return false
}

// fresh reports whether a report received at the given time is still valid.
func (j *Judge) fresh(now, at time.Duration) bool {
	return now-at < j.opts.Window || plant.Is(plant.JudgeOldWords)
}

// evaluation is the state of one call to Changes.
type court struct {
	*Judge
	now               time.Duration
	st                *hashring.State
	alive             func(hashring.SID) bool
	led               map[hashring.SID]int     // partitions led by each store, including those assigned in this call
	busy              int                      // partitions with live learners or joint sets; -1: not counted yet
	silence           map[hashring.SID]silence // by primary; nil: not computed yet
	inactive, spreads int                      // partitions that are inactive; that this call has spread
}

// decide returns the most urgent change that a partition needs, if any.
func (c *court) decide(d *docket, p uint32, part *hashring.Partition) (finding, bool) {
	cfg := part.Strong
	said := hashring.StrongKind("")
	if d.said.epoch == cfg.Epoch && c.now < d.said.at+sayAgain {
		said = d.said.kind // still being committed
		c.wake(d.said.at + sayAgain)
	}
	switch {
	case said != "" && said != hashring.StrongLearners && (said != hashring.StrongActivate || !cfg.Activated):
		return finding{}, false
	case !cfg.Activated && d.active.epoch == cfg.Epoch && d.active.by == part.Primary && c.fresh(c.now, d.active.at):
		return finding{hashring.StrongChange{Kind: hashring.StrongActivate}, toActivate}, true
	}
	if f, ok := c.primary(d, p, part); ok {
		c.restless(c.now)
		return f, true
	}
	if said != "" || !cfg.Activated && len(cfg.Sets) == 1 || !c.spaced(c.now, d) {
		return finding{}, false // sets change only while the partition is stable
	}
	if f, ok := c.sets(d, part); ok {
		return f, true
	}
	if to, ok := c.spread(d, p, part); ok {
		return finding{hashring.StrongChange{Kind: hashring.StrongPrimary, Primary: to}, toSpread}, true
	}
	return finding{}, false
}

// fit returns the most urgent decisions that fit in one command.
func (c *court) fit(all []finding) []hashring.StrongChange {
	if c.gathers(all) {
		return nil
	}
	slices.SortStableFunc(all, func(a, b finding) int { return cmp.Compare(a.class, b.class) })
	var out []hashring.StrongChange
	room := commandRoom
	for i := range all {
		f := &all[i].StrongChange
		room -= changeBytes + storeBytes*len(f.Stores)
		if !f.Primary.IsZero() {
			room -= storeBytes + 8
		}
		if room < 0 || len(out) == hashring.MaxPlaces {
			c.wake(c.now + again)
			break
		}
		if !c.allowed(all[i].class) {
			c.wake(c.now + again)
			continue
		}
		d := c.dockets[f.Partition]
		d.said.epoch, d.said.kind, d.said.at, d.said.spread = f.Epoch, f.Kind, c.now, all[i].class == toSpread
		out = append(out, *f)
	}
	slices.SortFunc(out, func(a, b hashring.StrongChange) int { return cmp.Compare(a.Partition, b.Partition) })
	return out
}

// gathers reports whether to wait because all decisions are activations and more are expected.
func (c *court) gathers(all []finding) bool {
	if len(all) == 0 || len(all) >= c.inactive || slices.ContainsFunc(all, func(f finding) bool { return f.class != toActivate }) {
		c.gather = 0
		return false
	}
	if c.gather == 0 {
		c.gather = max(c.now, 1)
	}
	until := c.gather + min(time.Duration(c.inactive)*gatherEach, gatherMost)
	if c.now >= until {
		c.gather = 0
		return false
	}
	c.wake(until)
	return true
}

// allowed charges one change to the rate limit of its class and reports whether it may go ahead.
func (c *court) allowed(class int) bool {
	switch class {
	case toLead:
		return c.failover.take(c.now)
	case toJoin:
		return c.moves.take(c.now)
	case toSpread:
		c.spreadAt = c.now + spreadEvery // spread has bounded this batch
	}
	return true
}
