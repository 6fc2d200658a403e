package antientropy

import (
	"slices"
	"time"
)

// Class is a kind of background work. The classes share a pacer's rate.
type Class uint8

const (
	ClassHandOff  Class = iota // delivering hints
	ClassExchange              // comparing and repairing
	ClassScrub                 // reading records and trees again
	ClassRefill                // filling a building store
	ClassBackup                // reading slices for a backup
	ClassPurge                 // finding and dropping tombstones
	ClassCount                 // the number of classes
)

func (c Class) String() string {
	return [...]string{"handoff", "exchange", "scrub", "refill", "backup", "purge"}[c]
}

// weights are the classes' shares when all are busy. They favor work that restores redundancy, without
// starving the scrub.
var weights = [ClassCount]int64{4, 3, 1, 4, 3, 2}

const (
	quantum    = 64 << 10 // bytes per turn and unit of weight
	burst      = 100 * time.Millisecond
	backOffNum = 3 // a window over the target cuts the rate to 3/4
	backOffDen = 4
	riseSteps  = 32 // a window well below it adds 1/32 of the ceiling
	calmNum    = 9  // "well below" is under 9/10 of the target
	calmDen    = 10
	// Background work may raise the foreground's p99 by at most a third, even if the operator's target
	// allows more.
	addsNum    = 4
	addsDen    = 3
	quietPart  = 16      // a window that spent under 1/16 of the floor counts as free of background work
	learnFrom  = 50      // minimum requests for a meaningful p99
	learnOver  = 8       // windows without background work that the baseline is averaged over
	learnSlow  = 64      // the same for windows at the floor, whose cost is accepted
	learnFirst = 4       // windows for which the rate stays at the floor while there is no baseline
	staleRatio = 4       // a p99 this far below the baseline shows that the foreground's load has fallen
	MaxTickets = 1024    // waiting tickets per class; more are refused
	maxRate    = 4 << 30 // bytes per second; times 1e9 it fits in 63 bits
	maxCost    = 1 << 30
)

// PaceConfig holds the operator's settings.
type PaceConfig struct {
	Target  Duration // limit on the foreground's p99
	Floor   int64    // minimum rate, in bytes per second
	Ceiling int64    // maximum rate
}

// Pacer limits all background work of a shard. Each unit of work asks for the bytes that it will read or
// receive, and starts when its ticket is granted. Classes share the rate by deficit round robin.
//
// The rate follows the foreground's p99 (AIMD) between floor and ceiling. It falls by a quarter after a
// window over the target, and rises by a step after a busy window below it. An unused rate decays, so new
// work starts at the floor.
type Pacer struct {
	cfg      PaceConfig
	rate     int64
	credit   int64 // in bytes times 1e9; may be negative by one ticket
	last     Duration
	queues   [ClassCount][]ticket
	deficit  [ClassCount]int64
	turn     Class
	visited  bool     // this turn's quantum has been added
	spent    int64    // bytes granted since the last sample
	baseline Duration // the foreground's p99 without background work; 0: not known
	windows  int      // how many the baseline is the average of, at most learnOver
	// Granted counts the bytes of each class.
	Granted [ClassCount]int64
}

type ticket struct {
	id   uint64
	cost int64
}

// NewPacer returns a Pacer that starts at the floor.
func NewPacer(cfg PaceConfig) *Pacer {
	cfg.Floor = min(max(cfg.Floor, 1), maxRate)
	cfg.Ceiling = min(max(cfg.Ceiling, cfg.Floor), maxRate)
	return &Pacer{cfg: cfg, rate: cfg.Floor}
}

// Rate returns the current rate in bytes per second.
func (p *Pacer) Rate() int64 { return p.rate }

// SetTarget replaces PaceConfig.Target from the next Sample on.
func (p *Pacer) SetTarget(target Duration) { p.cfg.Target = target }

// Sample adjusts the rate to the p99 of the n foreground requests in the window that just ended. Call it
// about once a second. A window without requests counts as below the target.
func (p *Pacer) Sample(now, p99 Duration, n uint64) {
	p.accrue(now)
	spent := p.spent
	p.spent = 0
	p.learn(p99, n, spent)
	target := p.Target()
	switch {
	case n >= learnFrom && p.windows < learnFirst:
		p.rate = p.cfg.Floor
	case n > 0 && p99 > target:
		p.rate = max(p.cfg.Floor, p.rate*backOffNum/backOffDen)
	case spent < p.rate/2:
		p.rate = max(p.cfg.Floor, p.rate/2)
	case n == 0 || p99 <= target*calmNum/calmDen:
		p.rate = min(p.cfg.Ceiling, p.rate+max(1, p.cfg.Ceiling/riseSteps))
	}
}

// Target returns the limit on the foreground's p99: the operator's, or a third above the baseline if that
// is lower.
func (p *Pacer) Target() Duration {
	if p.baseline == 0 {
		return p.cfg.Target
	}
	return min(p.cfg.Target, p.baseline*addsNum/addsDen)
}

// learn updates the baseline, from windows without background work or else from those at the floor.
//
// Such work often follows a burst of client load, as purging follows a mass delete, so a baseline that is
// far too high is learned anew. One that is too low rises slowly. Otherwise a rise in foreground load would
// hold the work at the floor until it ends.
func (p *Pacer) learn(p99 Duration, n uint64, spent int64) {
	if n < learnFrom {
		return
	}
	if p99*staleRatio < p.baseline {
		p.baseline, p.windows = 0, 0
	}
	switch atFloor := p.rate == p.cfg.Floor; {
	case spent <= p.cfg.Floor/quietPart, atFloor && p.windows < learnFirst:
		p.windows = min(p.windows+1, learnOver)
		p.baseline += (p99 - p.baseline) / Duration(p.windows)
	case atFloor:
		p.baseline += (p99 - p.baseline) / learnSlow
	}
}

func (p *Pacer) accrue(now Duration) {
	elapsed, most := int64(now-p.last), p.rate*int64(burst)
	p.last = max(p.last, now)
	switch {
	case elapsed <= 0:
	case elapsed >= (most-p.credit)/p.rate: // this also keeps the product below from overflowing
		p.credit = most
	default:
		p.credit += p.rate * elapsed
	}
}

// Ask queues a unit of work of about cost bytes. The work may start when Grants returns its id. Ask
// returns false if the queue is full.
func (p *Pacer) Ask(c Class, id uint64, cost int64) bool {
	if len(p.queues[c]) >= MaxTickets {
		return false
	}
	p.queues[c] = append(p.queues[c], ticket{id, min(max(cost, 1), maxCost)})
	return true
}

// Cancel withdraws a ticket that has not been granted.
func (p *Pacer) Cancel(c Class, id uint64) {
	p.queues[c] = slices.DeleteFunc(p.queues[c], func(t ticket) bool { return t.id == id })
}

// Grants returns the ids that may start now, and when to call again (0 if nothing is waiting).
func (p *Pacer) Grants(now Duration) (ids []uint64, wake Duration) {
	p.accrue(now)
	for p.waiting() {
		if p.credit <= 0 {
			return ids, now + 1 + Duration(-p.credit/p.rate)
		}
		if id, ok := p.serveTurn(); ok {
			ids = append(ids, id)
		}
	}
	return ids, 0
}

func (p *Pacer) waiting() bool {
	for i := range p.queues {
		if len(p.queues[i]) > 0 {
			return true
		}
	}
	return false
}

// serveTurn grants the first ticket of the current class, or moves on to the next class.
func (p *Pacer) serveTurn() (uint64, bool) {
	c := p.turn
	if len(p.queues[c]) == 0 {
		p.deficit[c] = 0 // an idle class saves no credit
		p.pass()
		return 0, false
	}
	if !p.visited {
		p.deficit[c] += quantum * weights[c]
		p.visited = true
	}
	head := p.queues[c][0]
	if head.cost > p.deficit[c] {
		p.pass()
		return 0, false
	}
	p.queues[c] = p.queues[c][1:]
	p.deficit[c] -= head.cost
	p.credit -= head.cost * int64(time.Second)
	p.Granted[c] += head.cost
	p.spent += head.cost
	return head.id, true
}

func (p *Pacer) pass() {
	p.turn = (p.turn + 1) % ClassCount
	p.visited = false
}

// Charge adjusts the cost of a granted unit by more bytes, which may be negative.
func (p *Pacer) Charge(c Class, more int64) {
	more = min(max(more, -maxCost), maxCost)
	p.credit -= more * int64(time.Second)
	p.deficit[c] -= more
	p.Granted[c] += more
	p.spent += more
}
