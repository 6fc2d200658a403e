package failover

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
	alarmDecay = 30 * time.Second
	// maxAlarms bounds the doublings of Options.Grace.
	maxAlarms = 8
)

// deposal tracks a store that was deposed as silent.
type deposal struct {
	deposed  time.Duration // when; 0: the outcome is already known
	boot     uint64        // its boot count at that time
	reported bool          // it has reported since
	alarms   int           // false alarms, as of alarmed
	alarmed  time.Duration
}

// depose records that a store is presumed dead.
func (e *evaluation) depose(sid hashring.SID) {
	s := e.deposals[sid]
	if s == nil {
		s = &deposal{}
		e.deposals[sid] = s
	}
	if s.deposed == 0 {
		s.deposed = max(e.now, 1)
		s.boot = e.bootOf(sid)
		s.reported = false
	}
}

// countFalseAlarms checks which of the deposed stores were alive after all.
func (e *evaluation) countFalseAlarms() {
	for sid, s := range e.deposals { // order-free
		switch late := e.now >= s.deposed+alarmAfter; {
		case s.deposed == 0:
		case e.bootOf(sid) != s.boot:
			s.deposed = 0 // it was dead
		case s.reported || late && e.alive(sid):
			s.alarms = min(s.alarmsAt(e.now)+1, maxAlarms)
			s.alarmed = e.now
			s.deposed = 0
		case late:
			s.deposed = 0
		}
		if s.deposed == 0 && s.alarmsAt(e.now) == 0 {
			delete(e.deposals, sid)
		}
	}
}

func (s *deposal) alarmsAt(now time.Duration) int {
	return max(0, s.alarms-int((now-s.alarmed)/alarmDecay))
}

// bootOf returns a store's boot count in the ring state.
func (e *evaluation) bootOf(sid hashring.SID) uint64 {
	for i := range e.st.Stores {
		if e.st.Stores[i].SID == sid {
			return e.st.Stores[i].Boot
		}
	}
	return 0
}

// grace returns how long a store must be reported silent before it is deposed.
func (e *evaluation) grace(sid hashring.SID) time.Duration {
	s := e.deposals[sid]
	if s == nil || plant.Is(plant.FailoverNeverDoubts) {
		return 0
	}
	n := s.alarmsAt(e.now)
	if n == 0 {
		return 0
	}
	return min(e.opts.Grace<<(n-1), e.opts.MaxGrace)
}

// silenced reports whether a majority of every set has reported the primary silent for long enough. An
// inactive partition gets more time if many others are inactive too, since they slow it down.
func (e *evaluation) silenced(h *partitionHistory, part *hashring.Partition) bool {
	if !e.calledSilent(h, part.Strong) {
		return false
	}
	if h.silentSince == 0 || !e.fresh(e.now, h.silentLast) {
		h.silentSince = max(e.now, 1) // the previous silence had ended
	}
	h.silentLast = e.now
	until := h.silentSince + e.grace(part.Primary)
	if of := e.silenceOf(part.Primary); of.heard {
		until = max(until, of.since+othersWait)
	}
	if !part.Strong.Activated {
		until = max(until, h.since+e.loadAllowance())
	}
	if e.now < until {
		e.wake(until)
		return false
	}
	return true
}

func (e *evaluation) calledSilent(h *partitionHistory, cfg *hashring.StrongConfig) bool {
	if plant.Is(plant.FailoverOneSet) {
		cfg = &hashring.StrongConfig{Epoch: cfg.Epoch, Sets: cfg.Sets[len(cfg.Sets)-1:]}
	}
	return everySet(cfg, func(s hashring.SID) bool { return e.callsSilent(h, s, cfg.Epoch) })
}

// silence summarizes the reports from all partitions that a store leads.
type silence struct {
	heard bool          // some do not report it silent yet; if they do soon, one command covers all
	since time.Duration // when the first partition reported it silent
}

func (e *evaluation) silenceOf(sid hashring.SID) silence {
	if e.silence == nil {
		e.silence = map[hashring.SID]silence{}
		for p := range e.st.Partitions {
			part := &e.st.Partitions[p]
			if part.Strong == nil {
				continue
			}
			of, known := e.silence[part.Primary]
			if !known {
				of.since = e.now
			}
			switch h := e.history(uint32(p)); {
			case !e.calledSilent(h, part.Strong):
				of.heard = true
			case h.silentSince != 0 && e.fresh(e.now, h.silentLast):
				of.since = min(of.since, h.silentSince)
			}
			e.silence[part.Primary] = of
		}
	}
	return e.silence[sid]
}

// loadAllowance returns the extra time to activate that is due to the number of inactive partitions.
func (e *evaluation) loadAllowance() time.Duration {
	return e.opts.Stuck / 8 * time.Duration(e.inactive/stuckTogether)
}

// stuckFor returns how long an epoch may take to become active.
func (e *evaluation) stuckFor(h *partitionHistory) time.Duration {
	travel := e.opts.RoundTrip().Stretch(0, activationTrips)
	return min(e.opts.Stuck<<max(0, h.levelAt(e.now, &e.opts)-1), e.opts.MaxStuck) + e.loadAllowance() + travel
}
