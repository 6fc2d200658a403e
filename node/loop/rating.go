package loop

import "time"

const (
	// A run that is not quick raises the score by one, and a quick one lowers it by quickWeight. Long runs count for little,
	// because a busy processor interrupts many runs that would have been quick.
	quickWeight = 8
	slowScore   = 32

	// A run that takes hiccupFactor times as long as a quick one is a hiccup. It takes repayFactor times its length to repay.
	// So the debt grows if hiccups fill over a quarter of the time, which the pauses of a virtual machine do not.
	hiccupFactor = 4
	repayFactor  = 4
	slowDebt     = 100 * time.Millisecond
)

// rating decides whether a task is too slow for the loop: because hardly any of its runs is quick, or because a few take
// much of the time. It is quick again when both its score and its debt are gone.
type rating struct {
	slow     bool
	score    int
	repaidAt time.Duration
}

// add counts a run, which is quick if it has taken no longer than that.
func (r *rating) add(began, ended, quick time.Duration) {
	took := ended - began
	if took > quick {
		r.score = min(r.score+1, slowScore)
	} else {
		r.score = max(r.score-quickWeight, 0)
	}
	if took > hiccupFactor*quick {
		r.repaidAt = min(max(r.repaidAt, began)+repayFactor*took, ended+slowDebt)
	}
	debt := r.repaidAt - ended
	switch {
	case r.score == slowScore, debt == slowDebt:
		r.slow = true
	case r.score == 0 && debt <= 0:
		r.slow = false
	}
}
