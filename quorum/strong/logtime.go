package strong

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/internal/plant"
)

// The log's time decides which request ids are still remembered (3.5) and which keys are overdue (3.8). It
// is stored in the entries, so all stores agree on it. It never goes back, so an expired id stays expired however wrong
// a clock was (S12).
//
// It must not follow one wrong clock: a log that is a day ahead would reject every id for a day. So it is
// the lower median of the members' clocks: the primary's, and those from the followers' last acks,
// advanced by the primary's monotonic clock. In a majority with one wrong clock, the lower median is never
// ahead of all correct ones. Until the clocks of a majority of every set are known, the log's time stands
// still and nothing expires. A delayed ack makes a clock look slow, never fast, so delay only keeps values and
// request ids for longer.

// logTime returns the timestamp for the next entry.
func (r *Replica) logTime() int64 {
	t := r.hard.LogTimeMS
	if e := r.log.cached(r.log.lastIndex()); e != nil {
		t = max(t, e.TimeMS)
	}
	if plant.Is(plant.StrongOwnClock) {
		return max(t, r.now.WallMS)
	}
	if plant.Is(plant.StrongClockBack) {
		t = 0
	}
	clocks, enough := r.clocks()
	if !enough {
		return t
	}
	return max(t, clustertime.Median(clocks.all()))
}

// latest returns the maximum of the members' known clocks and the log's time.
func (r *Replica) latest() int64 {
	clocks, _ := r.clocks()
	return max(r.logTime(), slices.Max(clocks.all()))
}

// clocks holds the members' known wall clocks.
type clocks struct {
	n  int
	at [2 * hashring.MaxReplicas]int64
}

func (c *clocks) all() []int64 { return c.at[:c.n] }

// clocks returns the members' current clocks, always including this store's, and whether they cover a
// majority of every set.
func (r *Replica) clocks() (out clocks, enough bool) {
	out.at[0], out.n = r.now.WallMS, 1
	l := r.lead
	if l == nil {
		return out, false
	}
	for _, p := range l.peers {
		if p.member && p.clocked && out.n < len(out.at) {
			out.at[out.n] = p.clock + r.now.Mono.Milliseconds()
			out.n++
		}
	}
	return out, r.cfg.majority(func(s hashring.SID) bool {
		p := l.peer(s)
		return s == r.self || p != nil && p.clocked
	})
}

// recordClock records the wall clock in an ack. 0 means that the ack has none.
func (r *Replica) recordClock(p *peer, wallMS int64) {
	if wallMS > 0 {
		p.clock, p.clocked = wallMS-r.now.Mono.Milliseconds(), true
	}
}
