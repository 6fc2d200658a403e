package guard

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

// A TLS connection is closed at the age of trust.Lifetime, so that its client gets new keys and sees the node's
// current certificate. It is asked to end connNotice earlier, which is longer than a connection may be idle or an
// ordinary request may take.
const connNotice = 10 * time.Minute

// SpentAfter is the age at which a front end should end a TLS connection, between two requests.
const SpentAfter = trust.Lifetime - connNotice

// Listen returns a listener whose connections are all of type *Conn.
func (g *Guard) Listen(l net.Listener) net.Listener { return listener{l, g} }

type listener struct {
	net.Listener
	g *Guard
}

func (l listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: raw, g: l.g, born: l.g.cfg.Now()}, nil
}

// Conn is a client's connection, with or without TLS. The first Read finds out which and runs the handshake, so
// the front end's timeouts and connection limit cover both. It must return before any method is called other
// than those for deadlines, addresses and Close.
type Conn struct {
	net.Conn // the socket
	g        *Guard
	born     time.Time

	stream net.Conn // what is read and written
	secure bool
	cert   *certificate // nil if the client has shown none

	user            atomic.Pointer[Caller] // whose limit of connections it counts against
	surplus, closed atomic.Bool
	end             atomic.Pointer[time.Timer] // closes a TLS connection
}

// certificate is a client's verified certificate.
type certificate struct {
	trust.Identity
	state   tls.ConnectionState
	checked atomic.Pointer[trust.Files] // the authorities that last vouched for it
}

// valid reports whether the certificate has not expired and its authority is still trusted.
func (c *certificate) valid(dir *trust.Dir, now time.Time) bool {
	if files := dir.Files(); files != c.checked.Load() {
		if _, err := dir.Verify(c.state); err != nil {
			return false
		}
		c.checked.Store(files)
	}
	return !now.After(c.state.PeerCertificates[0].NotAfter)
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	if c.stream == nil {
		if err := c.begin(); err != nil {
			return 0, err
		}
	}
	return c.stream.Read(p)
}

func (c *Conn) begin() error {
	stream, err := trust.Detect(c.Conn, c.g.tls)
	if err != nil {
		return err
	}
	c.stream = stream
	secure, ok := stream.(*tls.Conn)
	if !ok {
		return nil
	}
	if err := secure.Handshake(); err != nil {
		if !gone(err) {
			c.Refused(c.g.stranger, Action{What: "TLS handshake"}, unauthenticated(clip(err.Error())))
		}
		return err
	}
	c.secure = true
	end := time.AfterFunc(trust.Lifetime-c.g.cfg.Now().Sub(c.born), func() { _ = c.Close() }) // the front end sees its reads fail
	if c.end.Store(end); c.closed.Load() {
		end.Stop()
	}
	if id, ok := trust.Holder(secure.ConnectionState()); ok {
		c.cert = &certificate{Identity: id, state: secure.ConnectionState()}
	}
	return nil
}

// gone reports whether err says only that the client has left or fallen silent.
func gone(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, syscall.ECONNRESET)
}

// clip bounds an error that quotes a stranger's input.
func clip(text string) string { return text[:min(len(text), 300)] }

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	if c.stream == nil {
		return 0, net.ErrClosed
	}
	return c.stream.Write(p)
}

// CloseWrite tells the client that nothing more will be sent.
func (c *Conn) CloseWrite() error {
	if half, ok := c.stream.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Close closes the socket. It sends no TLS alert, which could block; both protocols delimit their messages.
func (c *Conn) Close() error {
	c.closed.Store(true)
	if end := c.end.Load(); end != nil {
		end.Stop()
	}
	c.setUser(nil)
	return c.Conn.Close()
}

// Secure reports whether the connection uses TLS.
func (c *Conn) Secure() bool { return c.secure }

// Spent reports whether the front end should end the connection once its requests are answered: it is too old,
// or beyond its token's limit.
func (c *Conn) Spent(now time.Time) bool {
	return c.surplus.Load() || c.secure && now.Sub(c.born) > SpentAfter
}
