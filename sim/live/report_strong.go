package live

import (
	"fmt"

	"github.com/quoratedb/quorate/sim/check"
)

// Limits of the linearizability search. VersionOrder has already checked every operation; the search is a
// cross-check that does not rely on versions.
const (
	strongKeys    = 400
	strongWindows = 4
	strongSteps   = 200_000
)

// checkStrong checks the guarantees of strong buckets.
func (r *run) checkStrong(rep *Report, ops []check.Op, finals map[check.KeyRef][]string) {
	rep.add("linearizable", ops, "all conditions and all reads except stale ones agree with the version order", check.VersionOrder(ops))
	got := check.SearchRegisters(ops, check.RegisterOptions{MaxKeys: strongKeys, MaxWindows: strongWindows, MaxSteps: strongSteps})
	rep.add("registers", ops,
		fmt.Sprintf("linearizable without relying on versions: %d windows of %d keys, %d inconclusive",
			got.Windows, got.Keys, got.Unknown), got.Violations)
	rep.Checks[len(rep.Checks)-1].Looked = got.Ops
	if mine := r.of(ops, appending); mine != nil {
		rep.add("lists", mine, "lists only grow, and contain every acked append once and no refused one", r.lists.check(mine, finals))
	}
	if mine := r.of(ops, counting); mine != nil {
		rep.add("counters", mine, "every later sum includes each acked increment exactly once", check.Counters(mine))
	}
	if mine := append(r.of(ops, locking), r.of(ops, creating)...); mine != nil {
		rep.add("locks", mine, "a lock has one holder at a time, and fencing tokens increase", check.Locks(mine))
	}
	rep.list("request ids", len(ops), "all copies of a request get the same result", "CONTRADICTION", r.history.differ)
}

// of returns the operations of one workload.
func (r *run) of(ops []check.Op, workload string) (mine []check.Op) {
	for i := range ops {
		if r.is(ops[i].Bucket, workload) {
			mine = append(mine, ops[i])
		}
	}
	return mine
}
