package socket

import (
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxCall bounds the bytes of one call, during which the garbage collector cannot stop the thread.
const maxCall = 256 << 10

// maxBuffers is IOV_MAX, the most buffers of one call.
const maxBuffers = 1024

// conn reads and writes like a net.TCPConn, errors included.
type conn struct {
	local, remote net.Addr
	in, out       transfer
	unsent        []byte // guarded by out.mu

	// Adoption changes these. Read and Write cannot be in progress then, and so need not lock them.
	mu            sync.Mutex
	descriptor    descriptor
	raw           syscall.RawConn
	adopted       *adopted // nil in Go's poller
	readDeadline  time.Time
	writeDeadline time.Time
}

// transfer is one direction of a connection. It holds the arguments and results of try, because a closure
// would be allocated for each call.
type transfer struct {
	mu    sync.Mutex
	trap  uintptr
	try   func(fd uintptr) bool
	bytes []byte
	n     int
	errno syscall.Errno

	impatient bool // a socket that is not ready transfers 0 bytes
}

func wrap(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	w := &conn{local: c.LocalAddr(), remote: c.RemoteAddr(), descriptor: c}
	w.raw, err = c.(*net.TCPConn).SyscallConn()
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	// Unlike read and write, these do not pass through the checks for files.
	w.in.trap, w.in.try = unix.SYS_RECVFROM, w.in.call
	w.out.trap, w.out.try = unix.SYS_SENDTO, w.out.call
	return w, nil
}

// call makes the system call. It returns false to wait until the socket is ready.
func (t *transfer) call(fd uintptr) bool {
	for t.errno = syscall.EINTR; t.errno == syscall.EINTR; {
		size := uintptr(min(len(t.bytes), maxCall))
		n, _, errno := syscall.RawSyscall6(t.trap, fd, uintptr(unsafe.Pointer(&t.bytes[0])), size, 0, 0, 0)
		t.n, t.errno = max(int(n), 0), errno
	}
	if t.errno == syscall.EAGAIN && t.impatient {
		t.errno = 0
	}
	return t.errno != syscall.EAGAIN
}

// once transfers some of p, which is not empty. wait is the RawConn's Read or Write.
func (c *conn) once(t *transfer, op string, wait func(func(uintptr) bool) error, p []byte) (int, error) {
	t.bytes = p
	err := wait(t.try)
	t.bytes = nil
	switch {
	case err != nil:
		return 0, c.explain(op, err)
	case t.errno != 0:
		return 0, c.explain(op, os.NewSyscallError(op, t.errno))
	}
	return t.n, nil
}

// explain wraps an error as package net does.
func (c *conn) explain(op string, err error) error {
	if raw, ok := err.(*net.OpError); ok {
		err = raw.Err // RawConn names the operation "raw-read" or "raw-write"
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	n, err := c.once(&c.in, "read", c.raw.Read, p)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	if c.adopted != nil && n == min(len(p), maxCall) {
		c.adopted.hasInput.Store(true)
	}
	return n, err
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	if c.out.impatient {
		return c.writeBehind(p)
	}
	n, err := c.writeAll(c.unsent)
	if err != nil {
		c.unsent = c.unsent[n:]
		return 0, err
	}
	c.unsent = nil
	return c.writeAll(p)
}

func (c *conn) writeAll(p []byte) (written int, err error) {
	for n := 0; written < len(p) && err == nil; written += n {
		n, err = c.once(&c.out, "write", c.raw.Write, p[written:])
	}
	return written, err
}

// writeBuffers is net.Buffers.WriteTo, which makes a call for each buffer unless the connection is of package net.
func (c *conn) writeBuffers(buffers net.Buffers) (written int64, err error) {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	var failed error
	err = c.raw.Write(func(fd uintptr) (done bool) {
		for len(buffers) > 0 {
			n, err := unix.Writev(int(fd), buffers[:min(len(buffers), maxBuffers)])
			switch err {
			case nil:
				written += int64(n)
				buffers = skip(buffers, n)
			case unix.EINTR:
			case unix.EAGAIN:
				return false
			default:
				failed = os.NewSyscallError("writev", err)
				return true
			}
		}
		return true
	})
	if err := cmp.Or(err, failed); err != nil {
		return written, c.explain("writev", err)
	}
	return written, nil
}

// skip drops the first n bytes, and the empty buffers behind them.
func skip(buffers net.Buffers, n int) net.Buffers {
	for len(buffers) > 0 && len(buffers[0]) <= n {
		n -= len(buffers[0])
		buffers = buffers[1:]
	}
	if n > 0 {
		buffers[0] = buffers[0][n:]
	}
	return buffers
}

// writeBehind writes what the socket takes at once, and keeps the rest.
func (c *conn) writeBehind(p []byte) (n int, err error) {
	if len(c.unsent) == 0 && len(p) > 0 {
		n, err = c.once(&c.out, "write", c.raw.Write, p)
	}
	if err != nil {
		return 0, err
	}
	c.unsent = append(c.unsent, p[n:]...)
	return len(p), nil
}

// SetWriteBehind implements WriteBehind.
func (c *conn) SetWriteBehind(on bool) {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.out.impatient = on
}

// Unsent implements WriteBehind.
func (c *conn) Unsent() int {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	return len(c.unsent)
}
