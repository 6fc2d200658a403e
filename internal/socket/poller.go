package socket

import (
	"errors"
	"net"
	"runtime"
	"time"
)

// Poller tells an event loop which of its sockets are ready. Go's own poller wakes a goroutine for each socket, and so
// cannot say when all of them have been read. Only Wait is restricted to one goroutine at a time.
type Poller interface {
	// Adopt moves the socket beneath a plain or TLS connection from Go's poller to this one, for good. The connection
	// works as before, as long as somebody calls Poll or Wait. No Read or Write may be in progress.
	// It fails with errors.ErrUnsupported for a connection that this package has not made. A failure changes nothing.
	Adopt(c net.Conn, owner Coroutine) (Adopted, error)
	// Poll wakes those who wait for sockets that are ready.
	Poll()
	// Wait is Poll, but first waits for a socket or an Interrupt, for about d at most. It may return early.
	// It reports whether it has let other goroutines have its processor.
	Wait(d time.Duration) (yielded bool)
	// Interrupt ends the current Wait, even if that is already returning, or else the next.
	Interrupt()
	// Close must follow the last Poll and Wait. Adopted sockets can still time out and be closed.
	Close() error
}

// Coroutine is code that can wait without blocking the goroutine that runs it.
type Coroutine interface {
	// Park suspends the coroutine, which must be the caller, until Wake. It may return early.
	Park()
	// Wake ends the current Park, or else the next.
	Wake()
}

// Adopted is a socket that belongs to a Poller.
type Adopted interface {
	// SetParking says which calls only the socket's owner makes from now on. These park it instead of blocking. Such a
	// Read parks even if there is input, so that a client which never pauses takes turns with the others.
	SetParking(Calls)
}

// Calls is a set of directions.
type Calls uint32

// The directions of a socket.
const (
	Reads Calls = 1 << iota
	Writes
	NoCalls Calls = 0
)

// NoPoller returns a Poller that adopts nothing, and makes no system calls.
func NoPoller() Poller {
	return &noPoller{interrupted: make(chan struct{}, 1), timer: time.NewTimer(0)}
}

type noPoller struct {
	interrupted chan struct{}
	timer       *time.Timer
}

func (*noPoller) Adopt(net.Conn, Coroutine) (Adopted, error) { return nil, errors.ErrUnsupported }
func (*noPoller) Close() error                               { return nil }
func (p *noPoller) Interrupt()                               { raise(p.interrupted) }

// Poll gives way to the goroutines that read the sockets instead.
func (*noPoller) Poll() { runtime.Gosched() }

func (p *noPoller) Wait(d time.Duration) bool {
	p.timer.Reset(d)
	select {
	case <-p.interrupted:
	case <-p.timer.C:
	}
	return true
}

// raise leaves a token in a channel with room for one.
func raise(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}
