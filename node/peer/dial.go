package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/trust"
)

var errNoAddress = errors.New("the store's address is unknown")

// dialPeer makes a connection for l.
func (t *Transport) dialPeer(ctx context.Context, gate trust.Gate, l *link) (*conn, error) {
	addr := l.p.address()
	if addr == "" {
		return nil, errNoAddress
	}
	nc, theirs, err := t.dialThrough(ctx, gate, addr, l.kind, l.p.sid)
	if err != nil {
		return nil, err
	}
	return newConn(nc, l, theirs, true), nil
}

// UnreachedError means that no connection could be established, as opposed to a refused hello.
type UnreachedError struct{ error }

func (e *UnreachedError) Unwrap() error { return e.error }

// dial connects to addr and exchanges hellos. ctx must have a deadline. It fails with a *RefusedError or a
// network error.
func (t *Transport) dial(ctx context.Context, addr string, k kind, target hashring.SID) (net.Conn, Hello, error) {
	return t.dialThrough(ctx, t.cfg.Gate, addr, k, target)
}

func (t *Transport) dialThrough(ctx context.Context, gate trust.Gate, addr string, k kind, target hashring.SID) (net.Conn, Hello, error) {
	t.count.dials.Add(1)
	raw, err := gate.Dial(ctx, func() (net.Conn, error) { return t.cfg.Dial(ctx, addr) })
	if err != nil {
		return nil, Hello{}, &UnreachedError{err}
	}
	unwatch := context.AfterFunc(ctx, func() { _ = raw.Close() }) // a cancel ends the handshake
	c, theirs, err := t.handshake(ctx, raw, k, target)
	if !unwatch() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = raw.Close()
		if ctx.Err() != nil {
			err = fmt.Errorf("hello with %s: %w", addr, ctx.Err())
		}
		var refusal *RefusedError
		if errors.As(err, &refusal) {
			t.count.refused.Add(1)
			t.reportForeign(refusal, addr)
			t.log.Warn("refused by "+addr, "peer refused", "addr", addr, "store", refusal.Remote.SID.Short(), "other",
				refusal.Remote.Node, "reason", refusal.Reason)
		}
		return nil, Hello{}, err
	}
	return c, theirs, nil
}

func (t *Transport) handshake(ctx context.Context, c net.Conn, k kind, target hashring.SID) (net.Conn, Hello, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(handshakeTimeout)
	}
	_ = c.SetDeadline(deadline)
	here := c.LocalAddr().String()
	t.dialling.Store(here, nil)
	defer t.dialling.Delete(here)
	mine := t.cfg.Self()
	mine.Node = mine.Node[:min(len(mine.Node), maxNode)]
	opening := preface{code: byte(k), hello: mine, target: target}
	if _, err := c.Write(opening.append(nil)); err != nil {
		return nil, Hello{}, err
	}
	answer, err := readPreface(c)
	if err != nil {
		return nil, Hello{}, fmt.Errorf("hello: %w", err)
	}
	if refusal := t.identify(c, &answer.hello); refusal != nil {
		return nil, Hello{}, refusal
	}
	if answer.code != byte(Accepted) {
		return nil, Hello{}, &RefusedError{Code: Refusal(answer.code), Reason: answer.reason, Remote: answer.hello}
	}
	if refusal := t.checkHello(k, mine, answer.hello); refusal != nil {
		return nil, Hello{}, refusal
	}
	if !target.IsZero() && answer.hello.SID != target && k != kindRaft { // for Raft the remote side checks this; see Config.Voter
		return nil, Hello{}, &RefusedError{
			Code:   RefusedTarget,
			Remote: answer.hello,
			Reason: "store " + target.String() + " was expected, " + answer.hello.Node + " has " + answer.hello.SID.String(),
		}
	}
	_ = c.SetDeadline(time.Time{})
	return c, answer.hello, nil
}
