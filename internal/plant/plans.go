package plant

// Planted bugs of the planner of moves (hashring). No promise to clients hangs on it, only how
// much is copied, and when; its own scenarios find them.
const (
	PlanForgetsMoves Bug = "plan-forgets-moves" // 2.2: a move under way does not count as done
	PlanAbortsNever  Bug = "plan-aborts-never"  // V6: a joint move that stalls its partition goes on
	PlanStorm        Bug = "plan-storm"         // V13: a rack that is cut off is rebuilt
	PlanPairs        Bug = "plan-pairs"         // V13: a silent store is replaced though the others are no majority
)

// Plans lists them.
func Plans() []Bug { return []Bug{PlanForgetsMoves, PlanAbortsNever, PlanStorm, PlanPairs} }
