package plant

// Bugs in the rebalancing planner. They affect how much is copied and when, not safety. The scenarios of
// hashring find them.
const (
	PlanForgetsMoves Bug = "plan-forgets-moves" // 2.2: a move under way does not count as done
	PlanAbortsNever  Bug = "plan-aborts-never"  // V6: a joint move that stalls its partition is not aborted
	PlanStorm        Bug = "plan-storm"         // V13: a rack that is cut off is rebuilt
	PlanPairs        Bug = "plan-pairs"         // V13: a silent store is replaced although the others are not a majority
)

// Plans lists the planner's bugs.
func Plans() []Bug { return []Bug{PlanForgetsMoves, PlanAbortsNever, PlanStorm, PlanPairs} }
