package logdb

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// reclaimEvery is how often the reclaimer looks for a victim.
	reclaimEvery = time.Second
	// retryAfter is the pause before a segment that could not be emptied is read again. A failure that passes must
	// not last until status calls reclaiming stalled.
	retryAfter = 2 * time.Minute

	// sparseShare is the live share up to which a segment is emptied. It is a little above a half, so that deleting
	// every other key frees all segments. tightShare applies while less space is available than is dead.
	sparseShare = 9.0 / 16
	tightShare  = 7.0 / 8
	// A segment is small below 1/smallPart of the full size. More than maxSmall of them are merged, so that slow
	// writers and restarts do not fill the directory with files.
	smallPart = 8
	maxSmall  = 16
	// More than urgentSmall go before the sparse ones, which after a mass delete may last for days.
	urgentSmall = 4 * maxSmall

	// The reclaimer frees at least lead times what clients made dead in the last deathWindow. That is long, so that a
	// burst of deletes is not followed by a burst of moves.
	lead        = 1.25
	deathWindow = 30 * time.Minute
	// Beyond that, it lets what is dead decay with this time constant, which halves it in about eight hours.
	backlogTime = 12 * time.Hour
)

// reclaimer frees the space of dead values (D9).
type reclaimer struct {
	db        *DB
	busy      atomic.Bool
	blocked   atomic.Bool  // a sparse segment could not be emptied, or there is no room for its copy
	reclaimed atomic.Int64 // bytes, the compactor's included
	moved     atomic.Int64 // bytes
	dying     meter        // bytes that clients make dead

	mu     sync.Mutex // one pass at a time; guards the rest
	mover  mover
	failed map[uint64]attempt // by segment
}

// attempt is the start of the emptying of a segment. Another is worth it after retryAfter, or once more has died.
type attempt struct {
	at   time.Time
	live int64
}

// every calls work at intervals until the database stops.
func (db *DB) every(interval time.Duration, work func() error) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			db.reportDamage(work()) // a failed write has stopped the database; a failed read is tried again
		case <-db.stopped:
			return
		}
	}
}

// Reclaim counts the dead values, empties the sparse segments, and compacts the parts of the tree that are much
// deleted. The database does all this by itself.
func (db *DB) Reclaim() error {
	if err := db.Checkpoint(); err != nil {
		return err
	}
	if err := db.reclaimer.emptySparse(); err != nil {
		return err
	}
	return db.compactor.compactDue()
}

// emptySparse empties segments until none is worth it.
func (r *reclaimer) emptySparse() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.busy.Store(false)
	for r.db.err() == nil {
		number, found := r.choose()
		if !found {
			break
		}
		r.busy.Store(true)
		r.db.reportDamage(r.empty(number)) // one bad segment must not keep the others
	}
	return r.db.err()
}

// empty moves the live values of a segment, and removes it if none is left.
func (r *reclaimer) empty(number uint64) error {
	u, _ := r.db.ledger.usageOf(number)
	r.failed[number] = attempt{time.Now(), u.live}
	if number == r.mover.out.id.number {
		if err := r.mover.closeSegment(); err != nil {
			return err
		}
	}
	v, err := r.db.ledger.openVictim(number)
	if err != nil {
		return err
	}
	copied, emptied, err := r.mover.evacuate(v)
	if err != nil || !emptied {
		return err
	}
	if err := r.db.ledger.remove(number, r.mover.next); err != nil {
		return err
	}
	delete(r.failed, number)
	r.reclaimed.Add(max(0, u.size-copied))
	return nil
}

// choose returns the segment to empty next. It reads one small struct for each segment.
func (r *reclaimer) choose() (number uint64, found bool) {
	free, now := r.db.o.Free(), time.Now()
	c := choice{maxShare: sparseShare, smallSize: int64(r.db.o.SegmentSize / smallPart)}
	if r.tight() {
		c.maxShare = tightShare
	}
	l := &r.db.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	blocked := false
	for n, u := range l.segments {
		settled := u.settledBy <= l.covered && (n >= firstCopy || n <= l.covered)
		last, failed := r.failed[n]
		resting := failed && u.live >= last.live && now.Sub(last.at) < retryAfter
		switch {
		case !settled:
		case !resting && u.live <= free/2:
			c.consider(n, u, n == r.mover.out.id.number)
		case u.liveShare() <= sparseShare:
			blocked = true
		}
	}
	r.blocked.Store(blocked)
	return c.best()
}

// tight reports whether less space is available to new values than is dead.
func (r *reclaimer) tight() bool {
	return r.db.o.Free()-r.db.o.Reserve < r.db.ledger.totals().dead()
}

func (u usage) liveShare() float64 { return float64(u.live) / float64(max(1, u.size)) }

// choice finds the sparsest segment, or else the oldest of too many small ones.
type choice struct {
	maxShare  float64
	smallSize int64

	sparsest    uint64 // 0 if none is sparse
	small       int
	oldestSmall uint64
}

// consider takes a candidate. One that is growing is not too small.
func (c *choice) consider(number uint64, u usage, growing bool) {
	if share := u.liveShare(); share <= c.maxShare {
		c.sparsest = number
		c.maxShare = share
	}
	if u.size >= c.smallSize || growing {
		return
	}
	if c.small == 0 || number < c.oldestSmall {
		c.oldestSmall = number
	}
	c.small++
}

func (c *choice) best() (number uint64, found bool) {
	if c.sparsest != 0 && c.small <= urgentSmall {
		return c.sparsest, true
	}
	return c.oldestSmall, c.small > maxSmall
}

// rest pauses after a slice that took this long and frees so many bytes. Dead values harm nobody while the disk has room,
// so beside busy clients it pauses for as long as it can afford.
func (r *reclaimer) rest(took time.Duration, freed int64) {
	if r.tight() {
		return
	}
	pause := r.db.pauseAfter(took)
	if r.db.mayYield.Load() {
		pause = maxRest
	}
	if rate := r.leastRate(); rate > 0 {
		affordable := float64(freed)/rate - took.Seconds()
		pause = time.Duration(min(pause.Seconds(), affordable) * float64(time.Second))
	}
	if pause > 0 {
		r.db.rest(min(pause, maxRest))
	}
}

// leastRate returns the bytes a second that must be freed, however busy the clients are.
func (r *reclaimer) leastRate() float64 {
	backlog := float64(r.db.ledger.totals().dead())
	return lead*r.dying.perSecond() + backlog/backlogTime.Seconds()
}

// meter is a rate that forgets with a time constant of deathWindow.
type meter struct {
	mu  sync.Mutex
	sum float64
	at  time.Time // of sum
}

func (m *meter) add(n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	m.sum = m.sumAt(now) + float64(n)
	m.at = now
}

func (m *meter) perSecond() float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sumAt(time.Now()) / deathWindow.Seconds()
}

func (m *meter) sumAt(now time.Time) float64 {
	return m.sum * math.Exp(-now.Sub(m.at).Seconds()/deathWindow.Seconds())
}
