package strong

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// A store that is not scheduled for a few seconds looks dead. Deposing it costs more work than it saves,
// and if all stores are that slow they depose each other forever. So the controller learns from false
// alarms: a deposed store that turns out to have been alive gets a grace period the next time. A store
// that has restarted really was dead and gets none.

const (
	// alarmAfter is when to ask gossip about a deposed store. By then gossip has noticed a dead one.
	alarmAfter = 10 * time.Second
	// alarmDecay is the time after which one false alarm is forgotten.
	alarmCalm = 30 * time.Second
	// maxAlarms bounds the doublings of Options.Grace.
	maxAlarms = 8
)

// deposal tracks a store that was deposed as silent.
type suspect struct {
	deposed time.Duration // when; 0: the outcome is already known
	boot    uint64        // its boot count at that time
	spoke   bool          // it has reported since
	alarms  int           // false alarms, as of alarmed
	alarmed time.Duration
}

// depose records that a store is presumed dead.
func (c *court) depose(sid hashring.SID) {
	s := c.suspects[sid]
	if s == nil {
		s = &suspect{}
		c.suspects[sid] = s
	}
	if s.deposed == 0 {
		s.deposed, s.boot, s.spoke = max(c.now, 1), c.bootOf(sid), false
	}
}

// countFalseAlarms checks which of the deposed stores were alive after all.
func (c *court) learn() {
	for sid, s := range c.suspects { // order-free
		switch late := c.now >= s.deposed+alarmAfter; {
		case s.deposed == 0:
		case c.bootOf(sid) != s.boot:
			s.deposed = 0 // it was dead
		case s.spoke || late && c.alive(sid):
			s.alarms, s.alarmed, s.deposed = min(s.alarmsAt(c.now)+1, maxAlarms), c.now, 0
		case late:
			s.deposed = 0
		}
		if s.deposed == 0 && s.alarmsAt(c.now) == 0 {
			delete(c.suspects, sid)
		}
	}
}

func (s *suspect) alarmsAt(now time.Duration) int {
	return max(0, s.alarms-int((now-s.alarmed)/alarmCalm))
}

// bootOf returns a store's boot count in the ring state.
func (c *court) bootOf(sid hashring.SID) uint64 {
	for i := range c.st.Stores {
		if c.st.Stores[i].SID == sid {
			return c.st.Stores[i].Boot
		}
	}
	return 0
}

// grace returns how long a store must be reported silent before it is deposed.
func (c *court) doubt(sid hashring.SID) time.Duration {
	s := c.suspects[sid]
	if s == nil || plant.Is(plant.JudgeNeverDoubts) {
		return 0
	}
	n := s.alarmsAt(c.now)
	if n == 0 {
		return 0
	}
	return min(c.opts.Doubt<<(n-1), c.opts.DoubtMost)
}

// silenced reports whether a majority of every set has reported the primary silent for long enough. An
// inactive partition gets more time if many others are inactive too, since they slow it down.
func (c *court) silenced(d *docket, part *hashring.Partition) bool {
	if !c.calledSilent(d, part.Strong) {
		return false
	}
	if d.doubt == 0 || !c.fresh(c.now, d.doubted) {
		d.doubt = max(c.now, 1) // the previous silence had ended
	}
	d.doubted = c.now
	until := d.doubt + c.doubt(part.Primary)
	if of := c.silenceOf(part.Primary); of.heard {
		until = max(until, of.since+othersWait)
	}
	if !part.Strong.Activated {
		until = max(until, d.since+c.together())
	}
	if c.now < until {
		c.wake(until)
		return false
	}
	return true
}

func (c *court) calledSilent(d *docket, cfg *hashring.StrongConfig) bool {
	if plant.Is(plant.JudgeOneSet) {
		cfg = &hashring.StrongConfig{Epoch: cfg.Epoch, Sets: cfg.Sets[len(cfg.Sets)-1:]}
	}
	return everySet(cfg, func(s hashring.SID) bool { return c.callsSilent(d, s, cfg.Epoch) })
}

// silence summarizes the reports from all partitions that a store leads.
type silence struct {
	heard bool          // some do not report it silent yet; if they do soon, one command covers all
	since time.Duration // when the first partition reported it silent
}

func (c *court) silenceOf(sid hashring.SID) silence {
	if c.silence == nil {
		c.silence = map[hashring.SID]silence{}
		for p := range c.st.Partitions {
			part := &c.st.Partitions[p]
			if part.Strong == nil {
				continue
			}
			of, known := c.silence[part.Primary]
			if !known {
				of.since = c.now
			}
			switch d := c.docket(uint32(p)); {
			case !c.calledSilent(d, part.Strong):
				of.heard = true
			case d.doubt != 0 && c.fresh(c.now, d.doubted):
				of.since = min(of.since, d.doubt)
			}
			c.silence[part.Primary] = of
		}
	}
	return c.silence[sid]
}

// loadAllowance returns the extra time to activate that is due to the number of inactive partitions.
func (c *court) together() time.Duration {
	return c.opts.Stuck / 8 * time.Duration(c.inactive/stuckTogether)
}

// stuckFor returns how long an epoch may take to become active.
func (c *court) stuckFor(d *docket) time.Duration {
	return min(c.opts.Stuck<<max(0, d.levelAt(c.now, &c.opts)-1), c.opts.StuckMost) + c.together()
}
