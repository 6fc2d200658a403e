package socket

import (
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// maxEvents is the most sockets that one system call reports.
	maxEvents = 128
	// maxCalls lets one Poll report more sockets than a node has by default. Requests that stayed behind in the kernel would
	// have no deadline, could not be shed, and would keep the peers' messages waiting.
	maxCalls = 256
)

// epoll is the Poller of Linux. See epoll(7); all its events are edge-triggered.
type epoll struct {
	fd   int
	bell int // an eventfd in fd, which ends a blocking wait

	// outer is a second epoll, which Go's poller watches. It passes on the events of fd only during sleep. Otherwise each
	// packet would wake one of Go's idle threads too.
	outer    *os.File
	outerRaw syscall.RawConn

	state   atomic.Int32 // see wait_linux.go
	sawMany atomic.Bool  // a Poll has found manyReady sockets since the last Wait began

	// Used only by Wait. The methods are bound once, which saves two allocations for each sleep.
	score      int
	armed      bool
	armFunc    func(uintptr) bool
	disarmFunc func(uintptr)

	mu      sync.Mutex
	sockets map[int32]*adopted // by descriptor; nil after Close
}

// NewPoller returns the system's poller. It needs three file descriptors.
func NewPoller() (Poller, error) {
	p := &epoll{fd: -1, bell: -1, sockets: map[int32]*adopted{}}
	if err := p.open(); err != nil {
		_ = p.Close()
		return nil, os.NewSyscallError("epoll", err)
	}
	return p, nil
}

func (p *epoll) open() (err error) {
	p.fd, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}
	p.bell, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return err
	}
	if err := control(p.fd, unix.EPOLL_CTL_ADD, p.bell, unix.EPOLLIN|unix.EPOLLET); err != nil {
		return err
	}
	return p.openOuter()
}

// control is epoll_ctl, which never blocks.
func control(epfd, op, fd int, events uint32) error {
	return unix.EpollCtl(epfd, op, fd, &unix.EpollEvent{Events: events, Fd: int32(fd)})
}

// Adopt implements Poller.
func (p *epoll) Adopt(nc net.Conn, owner Coroutine) (Adopted, error) {
	c, ours := Beneath(nc).(*conn)
	if !ours {
		return nil, errors.ErrUnsupported
	}
	if err := c.moveTo(p, owner); err != nil {
		return nil, err
	}
	return c.adopted, nil
}

// add watches a duplicate of a descriptor. Go's poller forgets a socket only when its own descriptor is closed.
func (p *epoll) add(original uintptr, owner Coroutine) (*adopted, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sockets == nil {
		return nil, net.ErrClosed
	}
	fd, err := unix.FcntlInt(original, unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("fcntl", err)
	}
	if err := control(p.fd, unix.EPOLL_CTL_ADD, fd, unix.EPOLLIN|unix.EPOLLOUT|unix.EPOLLPRI|unix.EPOLLRDHUP|unix.EPOLLET); err != nil {
		return nil, errors.Join(os.NewSyscallError("epoll_ctl", err), unix.Close(fd))
	}
	s := newAdopted(p, fd, owner)
	p.sockets[int32(fd)] = s
	return s, nil
}

// remove must precede the closing of fd. An event that is under way may still reach the next socket with that number,
// which then makes a call in vain.
func (p *epoll) remove(fd int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.sockets, int32(fd))
}

// Poll implements Poller.
func (p *epoll) Poll() {
	var events [maxEvents]unix.EpollEvent
	for range maxCalls {
		found := ready(p.fd, events[:])
		p.notify(found)
		if len(found) >= manyReady {
			p.sawMany.Store(true)
		}
		if len(found) < maxEvents {
			return
		}
	}
}

// ready is epoll_wait without a wait. It returns the part of events that it has filled.
func ready(epfd int, events []unix.EpollEvent) []unix.EpollEvent {
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(epfd), uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0)
	if errno != 0 {
		return nil
	}
	return events[:n]
}

func (p *epoll) notify(events []unix.EpollEvent) {
	for _, e := range events {
		p.mu.Lock()
		s := p.sockets[e.Fd]
		p.mu.Unlock()
		if s != nil {
			s.notify(e.Events)
		}
	}
}

// Close implements Poller.
func (p *epoll) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sockets == nil {
		return net.ErrClosed
	}
	p.sockets = nil
	return errors.Join(p.outer.Close(), unix.Close(p.bell), unix.Close(p.fd))
}
