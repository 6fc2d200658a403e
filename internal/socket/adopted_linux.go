package socket

import (
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// adopted is the descriptor of a socket in an epoll. It does what package net does for one in Go's poller: it waits, keeps
// deadlines, and closes only when no call uses the descriptor.
type adopted struct {
	poller  *epoll
	owner   Coroutine
	parking atomic.Uint32 // Calls
	in, out direction

	// These spare the owner a read that would find nothing.
	hasInput atomic.Bool
	mustTry  atomic.Bool // a short read may leave the end of input, or what follows urgent data, and no event says so

	inUse  sync.RWMutex // calls hold it for reading, but not while they wait
	fd     int
	closed atomic.Bool
}

// direction is what the reader or the writer waits for.
type direction struct {
	calls    Calls
	changed  chan struct{} // holds a token if it is worth trying again
	deadline atomic.Pointer[deadline]
}

type deadline struct {
	at    time.Time
	timer *time.Timer
}

func newAdopted(p *epoll, fd int, owner Coroutine) *adopted {
	return &adopted{
		poller: p,
		owner:  owner,
		fd:     fd,
		in:     direction{calls: Reads, changed: make(chan struct{}, 1)},
		out:    direction{calls: Writes, changed: make(chan struct{}, 1)},
	}
}

// SetParking implements Adopted.
func (s *adopted) SetParking(calls Calls) { s.parking.Store(uint32(calls)) }

func (s *adopted) parks(d *direction) bool { return Calls(s.parking.Load())&d.calls != 0 }

// notify passes on the events of the poller.
func (s *adopted) notify(events uint32) {
	if events&(unix.EPOLLRDHUP|unix.EPOLLHUP|unix.EPOLLERR|unix.EPOLLPRI) != 0 {
		s.mustTry.Store(true)
	}
	if events&unix.EPOLLIN != 0 {
		s.hasInput.Store(true)
	}
	s.wakeAll()
}

func (s *adopted) wakeAll() {
	raise(s.in.changed)
	raise(s.out.changed)
	s.owner.Wake()
}

// Read implements syscall.RawConn. If try may have left some input, the caller must set hasInput.
func (s *adopted) Read(try func(fd uintptr) bool) error {
	if s.parks(&s.in) {
		if s.hasInput.Load() || s.mustTry.Load() || s.failure(&s.in) != nil {
			s.owner.Wake()
		}
		s.owner.Park()
	}
	return s.repeat(&s.in, func(fd uintptr) bool {
		s.hasInput.Store(false)
		return try(fd)
	})
}

// Write implements syscall.RawConn.
func (s *adopted) Write(try func(fd uintptr) bool) error { return s.repeat(&s.out, try) }

// repeat calls try until it returns true.
func (s *adopted) repeat(d *direction, try func(fd uintptr) bool) error {
	for {
		s.inUse.RLock()
		err := s.failure(d)
		done := err != nil || try(uintptr(s.fd))
		s.inUse.RUnlock()
		switch {
		case done:
			return err
		case s.parks(d):
			s.owner.Park()
		default:
			<-d.changed
		}
	}
}

func (s *adopted) failure(d *direction) error {
	if s.closed.Load() {
		return net.ErrClosed
	}
	if due := d.deadline.Load(); due != nil && time.Until(due.at) <= 0 {
		return os.ErrDeadlineExceeded
	}
	return nil
}

// Control implements syscall.RawConn.
func (s *adopted) Control(use func(fd uintptr)) error {
	s.inUse.RLock()
	defer s.inUse.RUnlock()
	if s.closed.Load() {
		return net.ErrClosed
	}
	use(uintptr(s.fd))
	return nil
}

func (s *adopted) SetReadDeadline(t time.Time) error  { return s.setDeadline(&s.in, t) }
func (s *adopted) SetWriteDeadline(t time.Time) error { return s.setDeadline(&s.out, t) }

// setDeadline and Close are called under the lock of their conn.
func (s *adopted) setDeadline(d *direction, t time.Time) error {
	if s.closed.Load() {
		return net.ErrClosed
	}
	var next *deadline
	left := time.Until(t)
	if !t.IsZero() {
		next = &deadline{at: time.Now().Add(left)} // on the timer's clock, which t may lack
	}
	if last := d.deadline.Swap(next); last != nil {
		last.timer.Stop()
	}
	if next != nil {
		next.timer = time.AfterFunc(left, s.wakeAll)
	}
	return nil
}

func (s *adopted) Close() error {
	_ = s.SetReadDeadline(time.Time{}) // stops the timers
	_ = s.SetWriteDeadline(time.Time{})
	if s.closed.Swap(true) {
		return net.ErrClosed
	}
	s.wakeAll()
	s.poller.remove(s.fd)
	s.inUse.Lock()
	defer s.inUse.Unlock()
	return os.NewSyscallError("close", unix.Close(s.fd))
}
