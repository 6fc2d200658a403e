package intake

import (
	"sync/atomic"
	"time"
)

const (
	// grace is the time allowed for a message regardless of its size.
	grace = 10 * time.Second
	// minSpeed is the minimum receive rate, in bytes per second.
	minSpeed = 100 << 10
)

// Pace detects a connection that sends a message too slowly. The connection's goroutine calls all methods
// except Late, which another goroutine polls. Times are durations since an arbitrary fixed instant.
type Pace struct {
	due  atomic.Int64  // the deadline; 0 if idle or paused
	left time.Duration // the remaining time while paused
}

// Begin starts the timer for a message.
func (p *Pace) Begin(now time.Duration) { p.due.Store(int64(now + grace)) }

// Moved extends the deadline after n bytes have arrived.
func (p *Pace) Moved(n int) { p.due.Add(int64(n) * int64(time.Second) / minSpeed) }

// Pause stops the timer while the node is not reading.
func (p *Pace) Pause(now time.Duration) {
	if due := p.due.Swap(0); due != 0 {
		p.left = max(1, time.Duration(due)-now)
	}
}

// Resume restarts the timer after Pause.
func (p *Pace) Resume(now time.Duration) {
	if p.left != 0 {
		p.due.Store(int64(now + p.left))
		p.left = 0
	}
}

// End stops the timer when no message is in progress.
func (p *Pace) End() { p.due.Store(0) }

// Due returns the deadline, or 0 if the timer is not running. It is for readers that set their own deadline.
func (p *Pace) Due() time.Duration { return time.Duration(p.due.Load()) }

// Late reports whether the deadline has passed, in which case the caller should close the connection.
func (p *Pace) Late(now time.Duration) bool {
	due := p.due.Load()
	return due != 0 && int64(now) > due
}
