package trust

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"
)

// Lifetime is how long a TLS connection may be used, by a node or a client.
const Lifetime = time.Hour

// Gate secures the connections between nodes. The zero Gate, that of a node without a trust directory,
// leaves them plain.
type Gate struct {
	Dir *Dir
	// Plain reports whether nodes without TLS are still accepted. If it is nil, they are not.
	Plain func() bool
	// Lifetime replaces the constant of that name, for tests.
	Lifetime time.Duration
}

// AcceptsPlain reports whether nodes without TLS are accepted now.
func (g Gate) AcceptsPlain() bool { return g.Dir == nil || g.Plain != nil && g.Plain() }

var (
	// ErrPlain refuses a caller without TLS. Its text is sent to the caller.
	ErrPlain = errors.New("this cluster requires TLS: start the node with --trust (see docs/SECURITY.md)")
	// ErrNoTLS means that a dialled node hung up on the TLS handshake. An overloaded or stopping node does that too.
	ErrNoTLS = errors.New("the node hung up on the TLS handshake; if it does not speak TLS, start it with --trust, " +
		"or join its cluster with --trust-mode accept")
)

// Accept secures an inbound connection, under the deadline that the caller has set on it. It returns a
// *Conn, or a plain connection. With ErrPlain it returns the plain connection too, so that the caller can
// tell the other end why it is refused.
func (g Gate) Accept(raw net.Conn) (net.Conn, error) {
	if g.Dir == nil {
		return raw, nil
	}
	c, err := Detect(raw, betweenNodes(g.Dir.PeerConfig()))
	if err != nil {
		return nil, err
	}
	if secure, ok := c.(*tls.Conn); ok {
		return g.handshake(context.Background(), secure)
	}
	if !g.AcceptsPlain() {
		return c, ErrPlain
	}
	return c, nil
}

// Dial connects to a node and returns a *Conn. If the node does not speak TLS and plain nodes are accepted,
// it connects again and returns that plain connection. A certificate that fails is never a reason to.
func (g Gate) Dial(ctx context.Context, dial func() (net.Conn, error)) (net.Conn, error) {
	raw, err := dial()
	if err != nil || g.Dir == nil {
		return raw, err
	}
	c, err := g.handshake(ctx, tls.Client(raw, betweenNodes(g.Dir.ClientConfig())))
	if err == nil {
		return c, nil
	}
	_ = raw.Close()
	switch {
	case ctx.Err() != nil || !hungUp(err):
		return nil, err
	case g.AcceptsPlain():
		return dial()
	}
	return nil, fmt.Errorf("%w (%w)", ErrNoTLS, err)
}

// hungUp reports whether a handshake failed because the other end closed the connection without an alert.
func hungUp(err error) bool {
	var op *net.OpError
	duringIO := errors.As(err, &op) && (op.Op == "read" || op.Op == "write")
	return errors.Is(err, io.EOF) || duringIO && !op.Timeout()
}

func betweenNodes(c *tls.Config) *tls.Config {
	c.DynamicRecordSizingDisabled = true // small records help browsers, and cost a system call each
	return c
}

func (g Gate) handshake(ctx context.Context, secure *tls.Conn) (net.Conn, error) {
	files := g.Dir.Files() // before the handshake, so that a reload during it is noticed
	if err := secure.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	life := g.Lifetime
	if life == 0 {
		life = Lifetime
	}
	state := secure.ConnectionState()
	id, _ := Holder(state) // both configurations require a node's certificate
	c := &Conn{
		Conn:    secure,
		Node:    id.Name,
		dir:     g.Dir,
		files:   files,
		expires: state.PeerCertificates[0].NotAfter,
		renew:   time.Now().Add(life*3/4 + rand.N(life/6)),
		end:     time.Now().Add(life),
	}
	c.verified.Store(files)
	return c, nil
}

// Conn is a connection to another node whose certificate has been verified.
type Conn struct {
	*tls.Conn
	Node string // the name in its certificate

	dir                 *Dir
	files               *Files                // at the handshake
	verified            atomic.Pointer[Files] // at the last verification
	renew, end, expires time.Time
}

// Close closes the connection at once. The closing alert of TLS would wait for a peer that has stopped
// reading, and the protocols between nodes notice truncation themselves.
func (c *Conn) Close() error { return c.NetConn().Close() }

// Stale reports whether the dialler should replace the connection: it is near the end of its lifetime, the
// other node's certificate has expired, or this node's files have changed.
func (c *Conn) Stale() bool {
	now := time.Now()
	return c.dir.Files() != c.files || now.After(c.renew) || now.After(c.expires)
}

var errOld = errors.New("the connection has reached the end of its lifetime")

// Check returns an error if the connection must be closed: its lifetime is over, or the other node's
// certificate would no longer be accepted. It is cheap unless the files have changed.
func (c *Conn) Check() error {
	now, files := time.Now(), c.dir.Files()
	if now.After(c.end) {
		return errOld
	}
	if files == c.verified.Load() && !now.After(c.expires) {
		return nil
	}
	_, _, err := files.verify(c.ConnectionState().PeerCertificates)
	if err == nil {
		c.verified.Store(files)
	}
	return err
}

// Check returns an error if a connection that Accept or Dial returned must be closed now.
func (g Gate) Check(c net.Conn) error {
	if secure, ok := c.(*Conn); ok {
		return secure.Check()
	}
	if !g.AcceptsPlain() {
		return ErrPlain
	}
	return nil
}

// Seal prepares a gossip packet for sending. Packets stay plain while some nodes may be unable to open them.
func (g Gate) Seal(packet []byte) []byte {
	if g.AcceptsPlain() {
		return packet
	}
	return g.Dir.Files().Gossip.Seal(packet)
}

// Open returns the content of a gossip packet, or ErrNotSealed if it must be dropped.
func (g Gate) Open(packet []byte) ([]byte, error) {
	plain := len(packet) == 0 || packet[0] != sealedMark
	if g.Dir == nil || plain && g.AcceptsPlain() {
		return packet, nil
	}
	return g.Dir.Files().Gossip.Open(packet)
}
