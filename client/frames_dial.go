package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// FramesConfig configures DialFrames. The zero value is valid.
type FramesConfig struct {
	// Cluster is the id of the expected cluster. Zero accepts any.
	Cluster [16]byte
	// Name appears in the node's log, cut to 255 bytes.
	Name string
	// Dial opens the connection. The default is TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// TLS, if set, secures the connection. It must verify the node.
	TLS *tls.Config
	// Bearer is the secret of a token. It is sent only with TLS.
	Bearer string
	// MaxInFlight limits the requests in flight. The node's limit applies if it is lower or this is 0.
	MaxInFlight int
}

// maxSlots bounds what a node can make a client allocate.
const maxSlots = 1 << 16

// DialFrames opens a connection to the frames port at addr, within three seconds. It is for tools that must speak to
// one node; applications set Config.Transport instead. It fails with a *protocol.RefusedError or a network error.
func DialFrames(ctx context.Context, addr string, cfg FramesConfig) (*FramesConn, error) {
	ctx, cancel := context.WithTimeout(ctx, protocol.HelloTimeout)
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
	conn, welcome, err := cfg.handshake(ctx, raw)
	if !unwatch() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = raw.Close()
		_, refused := errors.AsType[*protocol.RefusedError](err)
		if ctx.Err() != nil && !refused {
			err = fmt.Errorf("handshake with %s: %w", addr, ctx.Err())
		}
		return nil, err
	}
	slots := int(min(max(welcome.MaxInFlight, 1), maxSlots))
	if cfg.MaxInFlight > 0 {
		slots = min(slots, cfg.MaxInFlight)
	}
	return newFramesConn(conn, welcome, slots), nil
}

func (cfg *FramesConfig) handshake(ctx context.Context, raw net.Conn) (conn net.Conn, welcome protocol.Welcome, err error) {
	deadline, _ := ctx.Deadline()
	_ = raw.SetDeadline(deadline)
	hello := protocol.Hello{
		MinVersion: protocol.FramesVersion,
		MaxVersion: protocol.FramesVersion,
		Cluster:    cfg.Cluster,
		Name:       cfg.Name,
	}
	conn = raw
	if cfg.TLS != nil {
		conn = abruptTLS{tls.Client(raw, cfg.TLS)}
		hello.Bearer = cfg.Bearer
	}
	if _, err := conn.Write(hello.Encode()); err != nil {
		return nil, welcome, err
	}
	welcome, err = protocol.ReadWelcome(conn)
	if err != nil {
		return nil, welcome, fmt.Errorf("handshake: %w", err)
	}
	_ = conn.SetDeadline(time.Time{})
	return conn, welcome, cfg.checkWelcome(&welcome)
}

// checkWelcome returns a *protocol.RefusedError if the node has refused the client, or the client must refuse the node.
func (cfg *FramesConfig) checkWelcome(w *protocol.Welcome) error {
	refused := &protocol.RefusedError{Code: w.Refusal, Reason: w.Reason, Node: w.Node}
	switch {
	case w.Refusal != protocol.NotRefused:
	case w.Version != protocol.FramesVersion:
		refused.Code = protocol.RefusedVersion
		refused.Reason = fmt.Sprintf("%s chose version %d; this client speaks %d", w.Node, w.Version, protocol.FramesVersion)
	case cfg.Cluster != [16]byte{} && w.Cluster != cfg.Cluster:
		refused.Code = protocol.RefusedCluster
		refused.Reason = fmt.Sprintf("%s is in cluster %x, expected %x", w.Node, w.Cluster, cfg.Cluster)
	default:
		return nil
	}
	return refused
}

// abruptTLS closes without a TLS alert, whose write could block for seconds. Frames delimit themselves.
type abruptTLS struct{ *tls.Conn }

func (c abruptTLS) Close() error { return c.NetConn().Close() }
