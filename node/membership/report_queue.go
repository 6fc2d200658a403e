package membership

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

const (
	// reportsMax bounds the queue: one report per partition and kind, plus some for learners. Excess
	// reports are dropped, and their shards repeat them.
	reportsMax = 7 * hashring.MaxPartitions
	// reportsPerCall bounds one message. A report is about 200 bytes of JSON.
	reportsPerCall = 2048
	// reportKeep is how long an undelivered report is retried. Shards repeat reports that still apply
	// sooner than that.
	reportKeep = 2 * time.Second
)

// reportKey identifies a report. A newer report replaces an older one with the same key.
type reportKey struct {
	partition uint32
	kind      strong.ProposalKind
	learner   hashring.SID // only for strong.LearnerReady
}

func keyOf(w *strong.Report) reportKey {
	k := reportKey{partition: w.Partition, kind: w.Kind}
	if w.Kind == strong.LearnerReady {
		k.learner = w.Prefer
	}
	return k
}

type queuedReport struct {
	report strong.Report
	at     time.Time
}

// reportQueue holds the latest report of each partition and kind until it is sent to the Raft leader.
type reportQueue struct {
	mu     sync.Mutex
	held   map[reportKey]queuedReport
	signal signal // raised while the queue may be non-empty
}

func newReportQueue() *reportQueue {
	return &reportQueue{held: map[reportKey]queuedReport{}, signal: newSignal()}
}

// add queues reports. It does not retain the slice.
func (w *reportQueue) add(reports []strong.Report) {
	now := time.Now()
	w.mu.Lock()
	for i := range reports {
		k := keyOf(&reports[i])
		if _, ok := w.held[k]; ok || len(w.held) < reportsMax {
			w.held[k] = queuedReport{reports[i], now}
		}
	}
	w.mu.Unlock()
	w.signal.raise()
}

// take empties the queue and returns the reports sorted by partition and kind, omitting those that r has
// made obsolete.
func (w *reportQueue) take(r *hashring.Ring) []queuedReport {
	w.mu.Lock()
	held := w.held
	w.held = make(map[reportKey]queuedReport, len(held))
	w.mu.Unlock()
	out := make([]queuedReport, 0, len(held))
	for _, h := range held {
		if !outdated(r, &h.report) {
			out = append(out, h)
		}
	}
	slices.SortFunc(out, func(a, b queuedReport) int {
		return cmp.Or(cmp.Compare(a.report.Partition, b.report.Partition), cmp.Compare(a.report.Kind, b.report.Kind),
			a.report.Prefer.Compare(b.report.Prefer))
	})
	return out
}

// putBack requeues undelivered reports, unless they are superseded or too old.
func (w *reportQueue) putBack(undelivered []queuedReport) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range undelivered {
		h := &undelivered[i]
		k := keyOf(&h.report)
		if _, newer := w.held[k]; !newer && now.Sub(h.at) < reportKeep && len(w.held) < reportsMax {
			w.held[k] = *h
		}
	}
}

// outdated reports whether the ring has made w obsolete.
func outdated(r *hashring.Ring, w *strong.Report) bool {
	if r == nil || int(w.Partition) >= len(r.Partitions) {
		return false
	}
	c := r.Partitions[w.Partition].Strong
	if c == nil {
		return false
	}
	alreadyActive := w.Kind == strong.Activate && c.Epoch == w.Epoch && c.Activated
	return c.Epoch > w.Epoch || alreadyActive
}
