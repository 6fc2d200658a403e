package access

import "time"

// Meter enforces an average rate (the generic cell rate algorithm). Use is charged when it is known, which
// for the size of a reply is afterwards, and further use waits until the debt is paid off. The zero value
// has no debt. Times are durations since any fixed moment.
type Meter struct{ paid time.Duration } // when all charges will have been paid off

// maxDebt keeps a charge from overflowing.
const maxDebt = 24 * time.Hour

// Charge records the use of n units at the given rate per second. A rate of 0 means no limit.
func (m *Meter) Charge(now time.Duration, n, rate int64) {
	if rate > 0 {
		cost := min(float64(n)/float64(rate)*float64(time.Second), float64(maxDebt))
		m.paid = min(max(m.paid, now)+time.Duration(cost), now+maxDebt)
	}
}

// Wait returns how long it is until the debt is below burst, or 0 if it is now.
func (m *Meter) Wait(now, burst time.Duration) time.Duration { return max(0, m.paid-now-burst+1) }
