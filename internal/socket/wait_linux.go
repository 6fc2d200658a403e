package socket

import (
	"encoding/binary"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// There are two ways to wait. To block in the system call is the quicker one, but Go's monitor thread keeps running
// meanwhile, which costs a quiet node more than its requests do. To sleep in Go's poller costs nothing while it lasts, and
// another goroutine can end it without a system call. So Wait blocks only while sockets keep ending it soon.
const (
	shortWait = 2 * time.Millisecond // also the longest time to block

	// A short wait adds one to the score, up to maxScore. From busyScore on, which is more than one request causes, Wait blocks.
	busyScore = 16
	maxScore  = 48
	// Any other wait takes away missWeight. A busy node has a few of them too.
	missWeight = 12
	// A Poll that finds manyReady sockets earns maxScore. A saturated node waits too seldom to earn it otherwise.
	manyReady = 4
)

// The states of an epoll.
const (
	awake int32 = iota
	blocked
	asleep
	interrupted
)

var (
	longAgo = time.Unix(1, 0)
	oneRing = binary.NativeEndian.AppendUint64(nil, 1)
)

func (p *epoll) openOuter() error {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}
	err = unix.SetNonblock(fd, true) // makes NewFile add it to Go's poller
	p.outer = os.NewFile(uintptr(fd), "epoll")
	p.outerRaw, _ = p.outer.SyscallConn() // fails only for a nil file
	p.armFunc, p.disarmFunc = p.arm, p.disarm
	notPolled := p.outer.SetReadDeadline(longAgo)
	return errors.Join(err, notPolled, control(fd, unix.EPOLL_CTL_ADD, p.fd, 0))
}

// Wait implements Poller.
func (p *epoll) Wait(d time.Duration) (yielded bool) {
	defer p.state.Store(awake)
	began := time.Now()
	if p.sawMany.Swap(false) {
		p.score = maxScore
	}
	if p.score < busyScore {
		yielded = p.sleep(began.Add(d))
		p.endWait(began)
		p.Poll()
		return yielded
	}
	var events [maxEvents]unix.EpollEvent
	n := p.block(events[:], min(d, shortWait))
	p.endWait(began)
	p.notify(events[:n])
	return false
}

// endWait counts a wait. It also spares those who are notified next the cost of an Interrupt.
func (p *epoll) endWait(began time.Time) {
	byGoroutine := p.state.Swap(awake) == interrupted
	if byGoroutine || time.Since(began) >= shortWait {
		p.score = max(p.score-missWeight, 0)
	} else {
		p.score = min(p.score+1, maxScore)
	}
}

// block returns the number of events.
func (p *epoll) block(events []unix.EpollEvent, d time.Duration) int {
	if !p.state.CompareAndSwap(awake, blocked) {
		d = 0
	}
	roundedUpMS := int((max(d, 0) + time.Millisecond - 1) / time.Millisecond)
	n, _ := unix.EpollWait(p.fd, events, roundedUpMS) // only a signal makes it fail
	return max(n, 0)
}

// sleep reports whether it has slept. None of its calls can fail while the poller is open.
func (p *epoll) sleep(until time.Time) (slept bool) {
	_ = p.outer.SetReadDeadline(until) // first, or it might undo an Interrupt
	if !p.state.CompareAndSwap(awake, asleep) {
		return false
	}
	p.armed = false
	_ = p.outerRaw.Read(p.armFunc)
	_ = p.outerRaw.Control(p.disarmFunc)
	return p.armed
}

// arm lets events reach the outer epoll, and ends the Read that calls it at the first of them. Read forgets earlier events
// before its first call, so only that call may let them through.
func (p *epoll) arm(outer uintptr) (done bool) {
	if p.armed {
		return true
	}
	p.armed = true
	_ = control(int(outer), unix.EPOLL_CTL_MOD, p.fd, unix.EPOLLIN)
	return false
}

// disarm stops events from reaching the outer epoll, and empties its list of ready descriptors. If p.fd stayed on that list,
// the next sleep would miss the events that have come before it.
func (p *epoll) disarm(outer uintptr) {
	_ = control(int(outer), unix.EPOLL_CTL_MOD, p.fd, 0)
	var event [1]unix.EpollEvent
	ready(int(outer), event[:])
}

// Interrupt implements Poller.
func (p *epoll) Interrupt() {
	switch p.state.Swap(interrupted) {
	case asleep:
		_ = p.outer.SetReadDeadline(longAgo)
	case blocked:
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.sockets != nil { // after Close, the number may be another file's
			_, _ = unix.Write(p.bell, oneRing)
		}
	}
}
