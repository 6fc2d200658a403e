//go:build unix

package trust

import (
	"errors"
	"io"
	"net"
	"syscall"
)

// peek waits for the next byte of a TCP connection and leaves it in the socket.
func peek(c net.Conn) (byte, error) {
	tcp, ok := c.(syscall.Conn)
	if !ok {
		return 0, errors.ErrUnsupported
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0, err
	}
	var b [1]byte
	var n int
	var failed error
	err = raw.Read(func(fd uintptr) bool {
		for failed = syscall.EINTR; failed == syscall.EINTR; {
			n, _, failed = syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK)
		}
		return failed != syscall.EAGAIN
	})
	switch {
	case err != nil:
		return 0, err
	case failed == nil && n == 0:
		return 0, io.EOF
	}
	return b[0], failed
}
