//go:build unix

package client

import (
	"errors"
	"syscall"
)

// alive reports, without blocking, whether an idle connection is still usable: the peer has neither closed
// it nor sent unexpected bytes. With TLS those are almost always the alert that precedes a close.
func (c *httpConn) alive() bool {
	if c.br.Buffered() > 0 {
		return false
	}
	sc, ok := c.raw.(syscall.Conn)
	if !ok {
		return true
	}
	rc, err := sc.SyscallConn()
	if err != nil {
		return false
	}
	idle := false
	err = rc.Read(func(fd uintptr) bool {
		var b [1]byte
		_, err := syscall.Read(int(fd), b[:])
		idle = errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EINTR)
		return true
	})
	return err == nil && idle
}
