package frames

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/wire"
)

// DialConfig configures Dial. The zero value is valid.
type DialConfig struct {
	// Token is the secret that both sides must prove they know. If nil, the server must not require one.
	Token Token
	// Cluster is the expected cluster. Zero accepts any.
	Cluster hashring.ClusterID
	Name    string // for the server's logs, at most 255 bytes
	// Dial opens the connection. The default is TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// TLS, if set, secures the connection. It must verify the server.
	TLS *tls.Config
	// Bearer is the secret of a token. It is sent only with TLS.
	Bearer string
	// MaxInFlight limits the requests in flight. The server's limit applies if it is lower or this is 0.
	MaxInFlight int
}

// Info is what the server reported in the handshake.
type Info struct {
	Version     uint16 // message version
	Cluster     hashring.ClusterID
	SID         hashring.SID
	Node        string
	MaxInFlight int // per connection
	MaxValue    int // bytes
}

// maxSlots bounds what a server can make a client allocate.
const maxSlots = 1 << 16

// Dial connects to the frames port at addr and performs the handshake, which may take three seconds at
// most. It returns a *RefusedError or a network error on failure.
func Dial(ctx context.Context, addr string, cfg DialConfig) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	if cfg.Dial == nil {
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	raw, err := cfg.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	unwatch := context.AfterFunc(ctx, func() { _ = raw.Close() }) // cancellation aborts the handshake
	nc, info, err := cfg.handshake(ctx, raw)
	if !unwatch() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = raw.Close()
		var no *RefusedError
		if ctx.Err() != nil && !errors.As(err, &no) {
			err = fmt.Errorf("handshake with %s: %w", addr, ctx.Err())
		}
		return nil, err
	}
	return newClientConn(nc, info, cfg.MaxInFlight), nil
}

func (cfg *DialConfig) handshake(ctx context.Context, raw net.Conn) (net.Conn, Info, error) {
	deadline, _ := ctx.Deadline()
	_ = raw.SetDeadline(deadline)
	nc := raw
	h := hello{min: wire.ClientMin, max: wire.ClientMax, cluster: cfg.Cluster, name: cfg.Name}
	if cfg.TLS != nil {
		nc, h.bearer = abrupt{tls.Client(raw, cfg.TLS)}, cfg.Bearer
	}
	if _, err := rand.Read(h.nonce[:]); err != nil {
		return nil, Info{}, err
	}
	sent := h.append(nil)
	if _, err := nc.Write(sent); err != nil {
		return nil, Info{}, err
	}
	code, body, answer, err := readPreface(nc)
	if err != nil {
		return nil, Info{}, fmt.Errorf("handshake: %w", err)
	}
	c, err := parseChallenge(code, body)
	if err != nil {
		return nil, Info{}, err
	}
	if no := cfg.checkChallenge(&c); no != nil {
		return nil, Info{}, no
	}
	if c.needsProof {
		if err := cfg.authenticate(nc, &c, sent, answer); err != nil {
			return nil, Info{}, err
		}
	}
	_ = nc.SetDeadline(time.Time{})
	return nc, Info{Version: c.version, Cluster: c.cluster, SID: c.sid, Node: c.node,
		MaxInFlight: int(min(max(c.maxInFlight, 1), maxSlots)), MaxValue: int(min(c.maxValue, wire.MaxClientValue))}, nil
}

// abrupt closes without a TLS alert, whose write could block for seconds. Frames delimit themselves.
type abrupt struct{ *tls.Conn }

func (c abrupt) Close() error { return c.NetConn().Close() }

// checkChallenge validates the server's challenge. A client with a token rejects a server that requires none,
// because it cannot authenticate that server, unless TLS has.
func (cfg *DialConfig) checkChallenge(c *challenge) *RefusedError {
	no := func(code Refusal, reason string) *RefusedError {
		return &RefusedError{Code: code, Reason: reason, Node: c.node}
	}
	switch {
	case c.code != accepted:
		return no(c.code, c.reason)
	case c.version < wire.ClientMin || c.version > wire.ClientMax:
		return no(RefusedVersion, fmt.Sprintf("%s chose version %d; supported versions are %d to %d", c.node, c.version, wire.ClientMin, wire.ClientMax))
	case !cfg.Cluster.IsZero() && c.cluster != cfg.Cluster:
		return no(RefusedCluster, fmt.Sprintf("%s is in cluster %s, expected %s", c.node, c.cluster, cfg.Cluster))
	case c.needsProof && len(cfg.Token) == 0:
		return no(RefusedToken, c.node+" requires a token, but none is configured")
	case !c.needsProof && len(cfg.Token) > 0 && cfg.TLS == nil:
		return no(RefusedToken, c.node+" has no token configured, so it cannot be authenticated")
	}
	return nil
}

func (cfg *DialConfig) authenticate(nc net.Conn, c *challenge, sent, answer []byte) error {
	mine := proof{code: codeProof, mac: cfg.Token.prove("client", sent, answer)}
	whole := mine.append(nil)
	if _, err := nc.Write(whole); err != nil {
		return err
	}
	code, body, _, err := readPreface(nc)
	if err != nil {
		return fmt.Errorf("handshake: %w", err)
	}
	verdict, err := parseProof(code, body)
	switch {
	case err != nil:
		return err
	case Refusal(code) != accepted:
		return &RefusedError{Code: Refusal(code), Reason: verdict.reason, Node: c.node}
	case !cfg.Token.verify(verdict.mac, "server", sent, answer, whole):
		return &RefusedError{Code: RefusedToken, Reason: c.node + " does not know the token", Node: c.node}
	}
	return nil
}
