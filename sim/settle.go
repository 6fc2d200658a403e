package sim

import (
	"fmt"
	"strings"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// Once faults and clients stop, the cluster must settle without the help of reads: all requests answered,
// hints delivered, marks cleared, stores full, replicas equal, tombstones purged and background jobs ended.

// pending describes the work that remains, or returns "" if the cluster has settled. The expensive checks
// run last.
func (w *World) pending() string {
	var out []string
	if n := len(w.load.open); n > 0 {
		out = append(out, fmt.Sprintf("%d client operations", n))
	}
	for _, n := range w.nodes {
		if !n.up || !n.confirmed {
			out = append(out, fmt.Sprintf("%s (up %v, confirmed %v)", n.name, n.up, n.confirmed))
			continue
		}
		out = append(out, n.pendingWork()...)
	}
	ring := w.auth.ringAt(w.auth.state.Version)
	for p := range w.auth.state.Partitions {
		if sid, how := ring.Unsettled(uint32(p)); fills && how != "" {
			out = append(out, fmt.Sprintf("p%d: %s (%s) is %s", p, w.name(sid), sid.Short(), how))
		}
	}
	if len(out) == 0 {
		out = w.leftovers()
	}
	if len(out) == 0 {
		out = w.strongPending()
	}
	if len(out) == 0 {
		out = append(w.divergent(ring), w.counters.divergent(w)...)
	}
	return strings.Join(out, "; ")
}

// pendingWork describes n's remaining work.
func (n *node) pendingWork() (out []string) {
	for p := range n.eng.parts {
		r := &n.eng.parts[p]
		if len(r.hints) > 0 {
			out = append(out, fmt.Sprintf("%s: %d hints in p%d: %s", n.name, len(r.hints), p, n.shards[p%len(n.shards)].core.Pending()))
		}
		for _, l := range r.counters.Hints {
			if l.Dirty != 0 && converges { // exchanges clear marks
				out = append(out, fmt.Sprintf("%s: a mark in p%d for %s", n.name, p, n.w.name(l.Target)))
			}
		}
		if stale := r.staleEntries(n.ring); stale > 0 {
			out = append(out, fmt.Sprintf("%s: %d stale entries in the purge index of p%d", n.name, stale, p))
		}
		if len(r.rotted) > 0 && converges {
			out = append(out, fmt.Sprintf("%s: %d mismatched leaf rows in p%d", n.name, len(r.rotted), p))
		}
		if len(r.corrupt) > 0 {
			out = append(out, fmt.Sprintf("%s: %d damaged records in p%d", n.name, len(r.corrupt), p))
		}
	}
	if err := n.eng.recount(); err != nil && len(out) == 0 { // counters may be off between a repair and the next scrub
		out = append(out, n.name+": "+err.Error())
	}
	for _, s := range n.shards {
		st := s.core.Stats()
		if st.Ops+st.Parked > 0 {
			out = append(out, fmt.Sprintf("%s/%d: %s", n.name, s.idx, s.core.Pending()))
		}
		for task := range progress.TaskCount {
			if jobs := owedJobs(&st, task); jobs > 0 {
				out = append(out, fmt.Sprintf("%s/%d: %d %v jobs", n.name, s.idx, jobs, task))
			}
		}
	}
	return out
}

// hungAfter is how long routine work may stand still in a settled cluster. A run settles twice, quietFor apart, so the
// second time finds every job that hung the first time.
const hungAfter = quietFor / 2

// owedJobs counts a task's unfinished jobs, without those that go on in a cluster at rest: the scrub, and the routine
// exchanges that happen to be running. Those count too if they hang.
func owedJobs(st *step.Stats, task progress.Task) int {
	if st.Tasks[task].Still >= hungAfter {
		return st.Tasks[task].Jobs
	}
	switch task {
	case progress.Scrub:
		return 0
	case progress.Repair:
		return max(st.Tasks[task].Jobs-st.Repair.Running, 0)
	}
	return st.Tasks[task].Jobs
}

// divergent describes keys that differ between owners, and unpurged tombstones. It ignores a value that
// has expired at some owners but, because clocks were set back, not yet at others.
func (w *World) divergent(ring *hashring.Ring) []string {
	differ := 0
	tombs := 0
	first := ""
	for _, kt := range w.truth.order {
		b, ok := ring.BucketByID(kt.bucket)
		if !ok {
			continue
		}
		var one *version.Object
		same := true
		dead := false
		waits := false
		for i, sid := range ring.Owners(kt.partition, ring.N(b, kt.partition)) {
			n := w.holder(sid)
			if n == nil {
				continue
			}
			o := n.eng.parts[kt.partition].records[recordKey{kt.bucket, kt.key}]
			if i == 0 {
				one = o
			}
			same = same && version.Same(one, o)
			dead, waits = dead || o != nil && isTombstone(o), waits || o.IsLive(n.clusterTime().EarliestMS)
			waits = waits || o.RetryUntilMS() > n.clusterTime().EarliestMS+retryWindow.Milliseconds() // minted while the clocks were ahead
		}
		dead = dead && !waits
		if !same || dead && purges {
			if first == "" {
				first = fmt.Sprintf("%s/%s in p%d", kt.name, kt.key, kt.partition)
			}
		}
		if !same {
			differ++
		} else if dead {
			tombs++
		}
	}
	var out []string
	if differ > 0 && converges {
		out = append(out, fmt.Sprintf("%d keys that differ between their owners, such as %s", differ, first))
	}
	if tombs > 0 && purges {
		out = append(out, fmt.Sprintf("%d keys that are only tombstones, such as %s%s", tombs, first, w.formatRounds()))
	}
	return out
}

// The cluster is expected to do the following without help from clients.
const (
	converges = true // replicas become equal
	purges    = true // tombstones are purged
	fills     = true // building replicas become full
)

// formatRounds describes what blocks the purge rounds.
func (w *World) formatRounds() string {
	var b strings.Builder
	for _, n := range w.nodes {
		for _, s := range n.shards {
			for _, r := range s.core.PurgeStatus().Rows {
				if r.Tombstones > 0 {
					fmt.Fprintf(&b, "; %s leads p%d: %d tombstones, phase %q, %v %s %d",
						n.name, r.Partition, r.Tombstones, r.Phase, r.Block.Why, w.name(r.Block.Store), r.Block.Count)
				}
			}
		}
	}
	return b.String()
}

// watch collects and checks a shard's statistics when its process or the run ends.
func (w *World) watch(s *shard) {
	st := s.core.Stats()
	w.probe.n[pGuarded] += st.Guarded
	w.probe.n[pRepaired] += st.Repair.Repaired
	w.probe.n[pReplayed] += st.Repair.Replayed
	w.probe.hitIf(st.Purge.Waits() > 0 || st.Purge.Begun > st.Purge.Committed+uint64(st.Purge.Running), pPurgeWaits)
	if damaged := w.probe.n[pFlipped] +
		w.probe.n[pLeafRot]; damaged == 0 && st.Repair.Recounted+st.Repair.Drift+st.Repair.Mismatched+st.Repair.Damaged > 0 {
		w.violate(Violation{
			Check: "scrub",
			Kind:  "D5",
			Detail: fmt.Sprintf("%s: the scrub found %d wrong counters, %d drifted leaves, "+
				"%d misplaced leaf rows and %d damaged records, but no damage was injected",
				s.n.name, st.Repair.Recounted, st.Repair.Drift, st.Repair.Mismatched, st.Repair.Damaged),
		})
	}
}
