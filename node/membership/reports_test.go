package membership

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/membership/leader"
	"github.com/quoratedb/quorate/quorum/strong"
)

func reportsOf(held []queuedReport) (out []strong.Report) {
	for _, h := range held {
		out = append(out, h.report)
	}
	return out
}

func TestReportsKeepTheLatestOfEachKind(t *testing.T) {
	a, b := hashring.SID{1}, hashring.SID{2}
	w := newReportQueue()
	w.add([]strong.Report{
		{Partition: 7, Kind: strong.Silent, Epoch: 3},
		{Partition: 2, Kind: strong.Activate, Epoch: 9},
		{Partition: 7, Kind: strong.LearnerReady, Epoch: 3, Prefer: a},
	})
	w.add([]strong.Report{{Partition: 7, Kind: strong.Silent, Epoch: 4}, {Partition: 7, Kind: strong.LearnerReady, Epoch: 3, Prefer: b}})
	<-w.signal
	want := []strong.Report{{Partition: 2, Kind: strong.Activate, Epoch: 9}, {Partition: 7, Kind: strong.Silent, Epoch: 4},
		{Partition: 7, Kind: strong.LearnerReady, Epoch: 3, Prefer: a}, {Partition: 7, Kind: strong.LearnerReady, Epoch: 3, Prefer: b}}
	if got := reportsOf(w.take(nil)); !slices.Equal(got, want) {
		t.Fatalf("got the reports %+v, want %+v", got, want)
	}
	if left := w.take(nil); len(left) != 0 {
		t.Fatalf("taken twice: %+v", left)
	}
}

func TestReportsThatWereNotDeliveredYieldToNewerOnesAndAge(t *testing.T) {
	w := newReportQueue()
	w.add([]strong.Report{
		{Partition: 1, Kind: strong.Silent, Epoch: 3},
		{Partition: 2, Kind: strong.Silent, Epoch: 3},
		{Partition: 3, Kind: strong.Silent, Epoch: 3},
	})
	held := w.take(nil)
	w.add([]strong.Report{{Partition: 1, Kind: strong.Silent, Epoch: 4}})
	held[2].at = held[2].at.Add(-reportKeep - time.Second)
	w.putBack(held)
	want := []strong.Report{{Partition: 1, Kind: strong.Silent, Epoch: 4}, {Partition: 2, Kind: strong.Silent, Epoch: 3}}
	if got := reportsOf(w.take(nil)); !slices.Equal(got, want) {
		t.Fatalf("got the reports %+v, want %+v", got, want)
	}
}

func TestReportsAreBoundedAndLeaveOutWhatTheRingHasAnswered(t *testing.T) {
	w := newReportQueue()
	for i := range uint32(reportsMax + 10) {
		w.add([]strong.Report{{Partition: i, Kind: strong.Silent, Epoch: 1}})
	}
	w.add([]strong.Report{{Partition: 5, Kind: strong.Silent, Epoch: 2}}) // one that is there already is replaced all the same
	if held := w.take(nil); len(held) != reportsMax || held[5].report.Epoch != 2 {
		t.Fatalf("%d reports are kept, want %d; %+v", len(held), reportsMax, held[5].report)
	}
	r := hashring.NewRing(&hashring.State{Partitions: []hashring.Partition{{
		Epoch:  9,
		Strong: &hashring.StrongConfig{Epoch: 8, Activated: true},
	}}})
	w.add([]strong.Report{{Kind: strong.Silent, Epoch: 7}})
	w.add([]strong.Report{{Kind: strong.Activate, Epoch: 8}})
	if held := w.take(r); len(held) != 0 {
		t.Fatalf("the ring has answered %+v", reportsOf(held))
	}
	w.add([]strong.Report{
		{Kind: strong.Silent, Epoch: 8},
		{Kind: strong.Activate, Epoch: 9},
		{Partition: 4, Kind: strong.Silent, Epoch: 1},
	})
	if held := w.take(r); len(held) != 3 {
		t.Fatalf("reports that the ring has not answered are left out: %+v", reportsOf(held))
	}
}

// recorder is a controller that only records reports.
type recorder struct {
	mu    sync.Mutex
	heard []strong.Report
}

func (r *recorder) Take(_ time.Duration, w strong.Report) {
	r.mu.Lock()
	r.heard = append(r.heard, w)
	r.mu.Unlock()
}

func (r *recorder) Move(time.Duration, uint32, hashring.SID) {}
func (r *recorder) Next() time.Duration                      { return 0 }

func (r *recorder) Changes(time.Duration, *hashring.State, func(hashring.SID) bool) []hashring.StrongChange {
	return nil
}

func (r *recorder) has(w strong.Report) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.heard, w)
}

// Reports reach the leader from itself, from followers and from non-voters, also after a change of leader.
func TestReportsReachWhoeverLeads(t *testing.T) {
	nodes := lifeCluster(t, 5, 5)
	var ctrl recorder
	for _, n := range nodes {
		n.change = func(c *Config) { c.newController = func() leader.Controller { return &ctrl } }
	}
	startAll(nodes)
	awaitRing(t, nodes, 5, 5)
	awaitVoters(t, nodes, 3)
	for i, n := range nodes {
		w := strong.Report{
			Partition: uint32(i),
			From:      n.sid,
			Kind:      strong.Silent,
			Epoch:     1,
			Last:      strong.Position{Epoch: 1, Index: 7},
			LogIntact: true,
		}
		lifeEventually(t, "the report of "+n.name+" is heard", func() bool { n.life.Report([]strong.Report{w}); return ctrl.has(w) })
	}
	left := slices.DeleteFunc(slices.Clone(nodes), func(n *lifeNode) bool {
		leads := n.life.leader.Take(nil)
		if leads {
			n.stop()
		}
		return leads
	})
	if len(left) != 4 {
		t.Fatalf("%d nodes do not lead, want 4", len(left))
	}
	for i, n := range left {
		w := strong.Report{Partition: uint32(i), From: n.sid, Kind: strong.Silent, Epoch: 2}
		lifeEventually(t, "after the leader's end, the report of "+n.name+" is heard", func() bool {
			n.life.Report([]strong.Report{w})
			return ctrl.has(w)
		})
	}
}

// fakeLeader records the reports that it takes.
type fakeLeader struct {
	failoverController
	leads bool
	heard []strong.Report
}

func (l *fakeLeader) Take(reports []strong.Report) bool {
	if l.leads {
		l.heard = append(l.heard, reports...)
	}
	return l.leads
}

func TestAStoreSpeaksForItselfAlone(t *testing.T) {
	l := fakeLives(2)
	a, b := l[0], l[1]
	cluster := hashring.SID{0xc}
	must(t, a.cfg.Store.SetCluster(cluster))
	must(t, b.cfg.Store.SetCluster(cluster))
	ctrl := &fakeLeader{leads: true}
	b.reporter.controller = ctrl
	own := strong.Report{From: a.self.sid, Kind: strong.Silent, Epoch: 1}
	others := strong.Report{From: b.self.sid, Kind: strong.Silent, Epoch: 1}
	for _, c := range []struct {
		reports []strong.Report
		ok      bool
	}{{[]strong.Report{own}, true}, {[]strong.Report{own, others}, false}, {make([]strong.Report, reportsPerCall+1), false}} {
		ctrl.heard = nil
		var out reportsResponse
		err := a.links.ask(t.Context(), b.cfg.Name, methodReports, reportsRequest{currentHead, c.reports}, &out)
		if (err == nil) != c.ok || out.Taken != c.ok || (len(ctrl.heard) > 0) != c.ok {
			t.Errorf("%d reports: %v, taken=%v, heard %d", len(c.reports), err, out.Taken, len(ctrl.heard))
		}
	}
	ctrl.leads = false
	var out reportsResponse
	if err := a.links.ask(t.Context(), b.cfg.Name, methodReports, reportsRequest{currentHead, []strong.Report{own}},
		&out); err != nil || out.Taken {
		t.Fatalf("taken by a node that leads no more: %v", err)
	}
}
