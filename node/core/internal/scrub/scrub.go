package scrub

import (
	"cmp"
	"slices"
	"time"

	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
)

// afterStart is the longest that an overdue turn waits after a start, when the node has better things to read.
const afterStart = 10 * time.Second

// minRetry is the first pause before a partition that could not be read gets another turn. The pauses then double.
const minRetry = 10 * time.Second

// Replicas gives access to the strong partitions of the shard.
type Replicas interface {
	// Holds reports whether this store has a replica of the strong partition.
	Holds(p uint32) bool
	// ScrubSlice has the replica check its next slice, and then calls then with the result, which is empty if it had none.
	ScrubSlice(p uint32, then func(*step.Loaded))
}

// Scrubber gives the partitions their turns, one at a time, evenly spread over Config.ScrubEvery.
type Scrubber struct {
	*kernel.Kernel
	strong Replicas

	turn *turn                    // nil: none is running
	due  time.Duration            // when the next regular turn begins; 0: not planned yet
	took map[uint32]time.Duration // by partition, how long its last regular turn took
	read uint64                   // bytes, since the start

	findings uint64             // step.ScrubSlice.Findings, as last seen
	unread   map[uint32]failure // the partitions whose last turn could not read everything
}

// failure is a series of turns with failed reads. The times are monotonic.
type failure struct{ since, retryAt time.Duration }

// New returns a Scrubber that waits until the store is confirmed.
func New(k *kernel.Kernel, strong Replicas) *Scrubber {
	return &Scrubber{Kernel: k, strong: strong, took: map[uint32]time.Duration{}, unread: map[uint32]failure{}}
}

// Tick begins the turn that is due, or lets the running one go on if it has waited for repairs.
func (c *Scrubber) Tick() {
	if c.turn != nil {
		c.turn.resume()
		return
	}
	held := c.held()
	if len(held) == 0 || !c.Confirmed() {
		return
	}
	interval := c.Config().ScrubEvery / time.Duration(len(held))
	if c.due == 0 {
		c.due = c.Mono() + c.firstWait(held, interval)
	}
	asked := slices.IndexFunc(held, c.needsExtraTurn)
	switch {
	case asked >= 0:
		c.begin(held[asked], false)
	case c.Mono() >= c.due:
		// Turns that are late follow each other at once, but make up for at most one pass.
		c.due = max(c.due, c.Mono()-c.Config().ScrubEvery) + interval
		c.begin(slices.MinFunc(held, byLastScrub), true)
	}
}

func (c *Scrubber) needsExtraTurn(p *kernel.Partition) bool {
	last, failed := c.unread[p.ID()]
	return p.Scrub.Soon || p.Scrub.Values || failed && c.Mono() >= last.retryAt
}

// held returns the shard's partitions in which this store has a place, in order.
func (c *Scrubber) held() []*kernel.Partition {
	return slices.DeleteFunc(c.Partitions(), func(p *kernel.Partition) bool { return !c.holds(p) })
}

func (c *Scrubber) holds(p *kernel.Partition) bool {
	return len(p.Trees()) > 0 || c.strong.Holds(p.ID())
}

func byLastScrub(a, b *kernel.Partition) int {
	return cmp.Compare(a.Counters().ScrubbedMS, b.Counters().ScrubbedMS)
}

// firstWait returns how long the first turn after a start waits: what is left of the interval since the last one.
func (c *Scrubber) firstWait(held []*kernel.Partition, interval time.Duration) time.Duration {
	lastMS := slices.MaxFunc(held, byLastScrub).Counters().ScrubbedMS
	if lastMS == 0 { // a new store; without this, restarts could put off its first turn for ever
		held[len(held)-1].SetScrubbed(c.stampMS())
		return interval
	}
	passed := time.Duration(c.Now().Cluster.BestMS()-lastMS) * time.Millisecond
	return min(max(interval-passed, min(interval/4, afterStart)), interval)
}

// stampMS returns the time for Counters.ScrubbedMS. It follows all earlier ones even if the clocks have gone back, or
// one partition would get every turn.
func (c *Scrubber) stampMS() int64 {
	return max(c.Now().Cluster.BestMS(), slices.MaxFunc(c.Partitions(), byLastScrub).Counters().ScrubbedMS+1)
}

// onTurnEnded saves that the running turn is over, even if it could not read everything: the other partitions must get
// theirs.
func (c *Scrubber) onTurnEnded() {
	t := c.turn
	c.turn = nil
	t.partition.SetScrubbed(t.stampMS)
	c.noteFailure(t)
	if t.regular {
		c.took[t.partition.ID()] = c.Mono() - t.began
		c.WhenAllDurable(c.Tick)
	}
}

// noteFailure plans another turn if this one has failed, and otherwise forgets earlier failures.
func (c *Scrubber) noteFailure(t *turn) {
	id := t.partition.ID()
	if !t.failed {
		delete(c.unread, id)
		return
	}
	series, again := c.unread[id]
	if !again {
		series.since = c.Mono()
	}
	series.retryAt = c.Mono() + max(minRetry, c.Mono()-series.since)
	c.unread[id] = series
}

// PassTakes estimates how long the turns of all partitions take together, at the pace that they have got. The scrub
// cannot keep to Config.ScrubEvery if that is shorter. It returns 0 before the first turn.
func (c *Scrubber) PassTakes() time.Duration {
	held := c.held()
	var total, turns time.Duration
	for _, p := range held {
		took, known := c.took[p.ID()]
		if t := c.turn; t != nil && t.regular && t.partition == p {
			took, known = max(took, c.Mono()-t.began), true
		}
		if known {
			total += took
			turns++
		}
	}
	return total / max(turns, 1) * time.Duration(len(held))
}

// Jobs lists the running turn, and the partitions that could not be read. Those stand still until a turn gets through.
func (c *Scrubber) Jobs() (jobs []progress.Job) {
	for _, id := range kernel.SortedKeys(c.unread) {
		if c.holds(c.Partition(id)) {
			jobs = append(jobs, progress.Job{Task: progress.Scrub, Partition: int(id)})
		}
	}
	if c.turn == nil {
		return jobs
	}
	id := c.turn.partition.ID()
	if _, failed := c.unread[id]; !failed {
		jobs = append(jobs, progress.Job{Task: progress.Scrub, Partition: int(id), Done: c.read})
	}
	return jobs
}
