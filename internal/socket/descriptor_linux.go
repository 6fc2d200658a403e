package socket

import (
	"cmp"
	"net"
	"os"
	"syscall"
	"time"
)

// This file has the methods of a conn that move no bytes. Any goroutine may call them, even while the socket is adopted.

// descriptor is a *net.TCPConn or an *adopted.
type descriptor interface {
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
	Close() error
}

// moveTo takes the socket out of Go's poller.
func (c *conn) moveTo(p *epoll, owner Coroutine) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var s *adopted
	var notAdded error
	closed := c.raw.Control(func(fd uintptr) { s, notAdded = p.add(fd, owner) })
	if err := cmp.Or(closed, notAdded); err != nil {
		return err
	}
	_ = c.descriptor.Close() // these three fail only for a closed descriptor
	_ = s.SetReadDeadline(c.readDeadline)
	_ = s.SetWriteDeadline(c.writeDeadline)
	c.descriptor = s
	c.raw = s
	c.adopted = s
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetDeadline(t time.Time) error {
	return cmp.Or(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readDeadline = t
	return c.descriptor.SetReadDeadline(t)
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeDeadline = t
	return c.descriptor.SetWriteDeadline(t)
}

// SyscallConn implements syscall.Conn. The result is closed when the socket is adopted.
func (c *conn) SyscallConn() (syscall.RawConn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.raw, nil
}

// CloseWrite is that of net.TCPConn.
func (c *conn) CloseWrite() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var failed error
	closed := c.raw.Control(func(fd uintptr) { failed = syscall.Shutdown(int(fd), syscall.SHUT_WR) })
	return cmp.Or(closed, os.NewSyscallError("shutdown", failed))
}

func (c *conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.descriptor.Close()
}
