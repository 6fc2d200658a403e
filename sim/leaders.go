package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/failover"
	"github.com/quoratedb/quorate/quorum/strong"
)

// leadership is one node's term as Raft leader, with its failover controller. A deposed leader keeps
// running for a while, so two can exist at once.
type leadership struct {
	n          *node
	inc        uint32
	controller *failover.Controller
	began      time.Duration
	frozen     *hashring.State // its state when it was deposed; nil: still the leader
	turn       bool            // an evaluation is scheduled
}

// leaders holds the current and the deposed Raft leader.
type leaders struct {
	now, old *leadership
	none     time.Duration // no leader is elected before this time
}

const (
	evaluateEvery = 500 * time.Millisecond // interval between periodic evaluations
	electMost     = 2 * time.Second        // longest time without a leader
	lingerMost    = 2 * time.Second        // longest time until a leader learns that it was deposed
	evaluateDelay = 3 * time.Millisecond
)

// lead schedules periodic elections and evaluations.
func (a *authority) lead() {
	a.w.do(between(a.w.ctlRand, evaluateEvery/2, evaluateEvery), func() {
		a.elect()
		for _, l := range []*leadership{a.leaders.now, a.leaders.old} {
			a.evaluate(l)
		}
		a.lead()
	})
}

// elect deposes a leader that is dead, paused or without a quorum, and elects a new one after a delay.
func (a *authority) elect() {
	w, l := a.w, a.leaders.now
	if l != nil && (l.n.inc != l.inc || !a.reachable(l.n) || !l.n.running()) {
		a.depose()
		l = nil
	}
	if l != nil || w.now < a.leaders.none || a.outage > 0 {
		return
	}
	for _, i := range w.ctlRand.Perm(len(w.nodes)) {
		if n := w.nodes[i]; n.running() && n.confirmed && a.reachable(n) {
			opts := failover.Options{Window: max(2*time.Second, 3*w.draw.Strong.Silence/2), RoundTrip: n.roundTrip}
			a.leaders.now = &leadership{n: n, inc: n.inc, controller: failover.New(opts), began: w.now}
			w.note("%s becomes the Raft leader", n.name)
			return
		}
	}
}

// depose ends the current term. The old leader may not notice for a while.
func (a *authority) depose() {
	l := a.leaders.now
	if l == nil {
		return
	}
	a.w.note("%s is no longer the Raft leader", l.n.name)
	a.w.probe.hit(pLeaderChange)
	l.frozen = a.state
	a.leaders.now, a.leaders.old = nil, l
	a.leaders.none = a.w.now + between(a.w.ctlRand, 0, electMost)
	a.w.do(between(a.w.ctlRand, 0, lingerMost), func() {
		if a.leaders.old == l {
			a.leaders.old = nil
		}
	})
}

// sendReports delivers a shard's reports to the node that n believes is the leader.
func (n *node) sendReports(reports []strong.Report) {
	w, a := n.w, &n.w.auth
	if len(reports) == 0 {
		return
	}
	if w.logging() {
		for i := range reports {
			report := &reports[i]
			w.note("%s reports on p%d: %v in epoch %d, log ends at %v", n.name, report.Partition, report.Kind, report.Epoch, report.Last)
		}
	}
	reports = slices.Clone(reports)
	inc := n.inc
	w.do(w.toMajority(n)/2+between(w.ctlRand, time.Millisecond, 15*time.Millisecond), func() {
		a.elect()
		l := a.leaders.now
		if old := a.leaders.old; old != nil && (l == nil || w.ctlRand.IntN(4) == 0) {
			l = old
		}
		if l == nil || n.inc != inc || a.outage > 0 {
			return // stores repeat their reports
		}
		reachable := l.n == n || w.talks(n, l.n)
		if !reachable || !l.n.running() || l.n.inc != l.inc {
			return
		}
		for _, report := range reports {
			l.controller.Take(w.now-l.began, report)
		}
		if !l.turn {
			l.turn = true
			w.do(between(w.ctlRand, evaluateDelay, 3*evaluateDelay), func() { a.evaluate(l) })
		}
	})
}

// evaluate asks l's failover controller for changes and proposes them.
func (a *authority) evaluate(l *leadership) {
	if l == nil || l != a.leaders.now && l != a.leaders.old { // it has learned that it was deposed
		return
	}
	l.turn = false
	w := a.w
	if l.n.inc != l.inc || !l.n.running() {
		return
	}
	st := a.state
	if l.frozen != nil {
		st = l.frozen
	}
	alive := func(sid hashring.SID) bool { return sid == l.n.sid || l.n.view.alive[sid] }
	changes := l.controller.Changes(w.now-l.began, st, alive)
	if a.activateOnly { // the scenario makes all other changes
		changes = slices.DeleteFunc(changes, func(c hashring.StrongChange) bool { return c.Kind != hashring.StrongActivate })
	}
	if next := l.controller.Next(); next > 0 && !l.turn {
		l.turn = true
		w.do(max(next-(w.now-l.began), evaluateDelay), func() { a.evaluate(l) })
	}
	if len(changes) == 0 {
		return
	}
	w.do(w.toMajority(l.n)+between(w.ctlRand, time.Millisecond, 40*time.Millisecond), func() { a.commitChanges(l, changes) })
}

// commitChanges commits the changes if the leader has a quorum, or had one when it logged them.
func (a *authority) commitChanges(l *leadership, changes []hashring.StrongChange) {
	if a.outage > 0 || l.frozen != nil && a.w.ctlRand.IntN(2) == 0 {
		a.w.probe.hit(pChangeLost)
		return
	}
	a.w.probe.hitIf(l.frozen != nil, pTwoControllers)
	a.change(changes)
}

// change applies strong configuration changes.
func (a *authority) change(changes []hashring.StrongChange) {
	slices.SortFunc(changes, func(x, y hashring.StrongChange) int { return int(x.Partition) - int(y.Partition) })
	before := a.state
	err := a.apply(hashring.Command{Kind: hashring.KindStrong, Strong: &hashring.StrongChanges{Changes: changes}})
	switch {
	case errors.Is(err, hashring.ErrStaleEpoch):
		a.w.probe.hit(pChangeStale)
		return
	case err != nil:
		a.w.note("changes refused: %v", err)
		a.w.probe.hit(pChangeRefused)
		return
	}
	for i := range changes {
		c := &changes[i]
		if a.state.Partitions[c.Partition].Strong == before.Partitions[c.Partition].Strong {
			continue // its epoch was stale
		}
		if a.w.logging() {
			a.w.note("p%d: %s at epoch %d: %s", c.Partition, c.Kind, c.Epoch, a.formatConfig(c.Partition))
		}
		switch c.Kind {
		case hashring.StrongPrimary:
			a.w.probe.named(a.w, before.Partitions[c.Partition].Primary, c)
		case hashring.StrongJoint:
			a.w.probe.hit(pJoint)
		case hashring.StrongSettle:
			a.w.probe.hit(pSettled)
		case hashring.StrongAbort:
			a.w.probe.hit(pAborted)
		case hashring.StrongLearners:
			a.w.probe.hit(pLearners)
		}
	}
}
