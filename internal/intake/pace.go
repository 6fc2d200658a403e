package intake

import (
	"sync/atomic"
	"time"
)

const (
	// grace is the time that a message has before its speed counts.
	grace = 10 * time.Second
	// leastSpeed of what comes in, in bytes a second.
	leastSpeed = 100 << 10
)

// Pace tells whether what a connection has begun to send goes on. The connection's own
// goroutine calls all methods but Late, which is for a janitor that looks now and then.
// Times are durations since any fixed moment.
type Pace struct {
	due  atomic.Int64  // 0: nothing is on its way, or the node does not read
	left time.Duration // while the node does not read
}

// Begin starts the time of a message.
func (p *Pace) Begin(now time.Duration) { p.due.Store(int64(now + grace)) }

// Moved gives time for n bytes more, as many as have come.
func (p *Pace) Moved(n int) { p.due.Add(int64(n) * int64(time.Second) / leastSpeed) }

// Pause stops the time while the node itself does not read.
func (p *Pace) Pause(now time.Duration) {
	if due := p.due.Swap(0); due != 0 {
		p.left = max(1, time.Duration(due)-now)
	}
}

// Resume follows Pause.
func (p *Pace) Resume(now time.Duration) {
	if p.left != 0 {
		p.due.Store(int64(now + p.left))
		p.left = 0
	}
}

// End says that nothing is on its way any more.
func (p *Pace) End() { p.due.Store(0) }

// Late tells that too little has come: the connection is to be ended.
func (p *Pace) Late(now time.Duration) bool {
	due := p.due.Load()
	return due != 0 && int64(now) > due
}
