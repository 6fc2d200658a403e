package gate

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/quoratedb/quorate/internal/trust"
)

// maxQuoted bounds, in bytes, a logged error that may quote a stranger's input.
const maxQuoted = 300

// guardedStream is the stream of a connection to a node with a trust directory. It may or may not turn out to be TLS.
type guardedStream struct {
	net.Conn // the socket, for deadlines and addresses
	owner    *Conn
	detected net.Conn // nil before the first Read
}

func (s *guardedStream) Read(p []byte) (int, error) {
	if s.detected == nil {
		if err := s.detect(); err != nil {
			return 0, err
		}
	}
	return s.detected.Read(p)
}

func (s *guardedStream) detect() error {
	detected, err := trust.Detect(s.Conn, s.owner.port.gate.guard.tls)
	if err != nil {
		return err
	}
	s.detected = detected
	if secure, isTLS := detected.(*tls.Conn); isTLS {
		return s.owner.handshake(secure)
	}
	return nil
}

func (s *guardedStream) Write(p []byte) (int, error) {
	if s.detected == nil {
		return 0, net.ErrClosed
	}
	return s.detected.Write(p)
}

// CloseWrite tells the client that nothing more will be sent.
func (s *guardedStream) CloseWrite() error {
	if half, ok := s.detected.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// NetConn returns the socket, as that of a tls.Conn does.
func (s *guardedStream) NetConn() net.Conn { return s.Conn }

func (s *guardedStream) Close() error { return s.owner.Close() }

// handshake runs the TLS handshake and notes the client's certificate.
func (c *Conn) handshake(secure *tls.Conn) error {
	guard := c.port.gate.guard
	if err := secure.Handshake(); err != nil {
		if !clientHasGone(err) {
			reason := err.Error()
			reason = reason[:min(len(reason), maxQuoted)]
			c.logRefusal(guard.stranger, Action{What: "TLS handshake"}, unauthenticated(reason))
		}
		return err
	}
	c.secure = true

	age := guard.now().Sub(c.born)
	expiry := time.AfterFunc(trust.Lifetime-age, func() { _ = c.Close() }) // the session sees its reads fail
	c.expiry.Store(expiry)
	if c.closed.Load() { // Close may have run before the timer was stored
		expiry.Stop()
	}

	state := secure.ConnectionState()
	if identity, shown := trust.Holder(state); shown {
		c.cert = &certificate{Identity: identity, state: state}
	}
	return nil
}

// clientHasGone reports whether err says only that the client has left or fallen silent.
func clientHasGone(err error) bool {
	return errors.Is(err, io.EOF) ||
		errors.Is(err, net.ErrClosed) ||
		errors.Is(err, os.ErrDeadlineExceeded) ||
		errors.Is(err, syscall.ECONNRESET)
}

// certificate is a client's verified certificate.
type certificate struct {
	trust.Identity
	state   tls.ConnectionState
	checked atomic.Pointer[trust.Files] // the authorities that last vouched for it
}

// valid reports whether the certificate has not expired and its authority is still trusted.
func (c *certificate) valid(dir *trust.Dir, now time.Time) bool {
	files := dir.Files()
	if files != c.checked.Load() {
		if _, err := dir.Verify(c.state); err != nil {
			return false
		}
		c.checked.Store(files)
	}
	return !now.After(c.state.PeerCertificates[0].NotAfter)
}
