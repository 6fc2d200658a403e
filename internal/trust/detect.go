package trust

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
)

// recordHandshake is the first byte that a TLS client sends. No plain protocol of quorate starts with it.
const recordHandshake = 0x16

// Detect waits for the first byte of an accepted connection. If that starts a TLS handshake, it returns a
// *tls.Conn on which the handshake has not yet run. Otherwise it returns a connection that still has the
// byte to read: on Unix a *net.TCPConn is returned as it is. The caller sets the deadline, and closes c
// after an error.
func Detect(c net.Conn, config *tls.Config) (net.Conn, error) {
	first, err := peek(c)
	if errors.Is(err, errors.ErrUnsupported) {
		r := &replayed{Conn: c, first: make([]byte, 1)}
		_, err = io.ReadFull(c, r.first)
		c, first = r, r.first[0]
	}
	if err != nil {
		return nil, err
	}
	if first == recordHandshake {
		return tls.Server(c, config), nil
	}
	return c, nil
}

// replayed is a connection whose first byte has been read and is delivered again.
type replayed struct {
	net.Conn
	first []byte
}

func (r *replayed) Read(p []byte) (int, error) {
	if len(r.first) == 0 {
		return r.Conn.Read(p)
	}
	n := copy(p, r.first)
	r.first = r.first[n:]
	return n, nil
}

// CloseWrite half-closes the connection, if it supports that.
func (r *replayed) CloseWrite() error {
	if c, ok := r.Conn.(interface{ CloseWrite() error }); ok {
		return c.CloseWrite()
	}
	return errors.ErrUnsupported
}
