package client

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

const (
	// minFramesBackoff and maxFramesBackoff bound the delay before an unreachable frames port is dialed
	// again. Until then, requests fail with the last dial error.
	minFramesBackoff = 20 * time.Millisecond
	maxFramesBackoff = time.Second
)

// framesTransport multiplexes requests over one frames connection per node. It uses HTTP for nodes without
// a frames port, and for the endpoints until the ring is known.
type framesTransport struct {
	cfg  *Config
	dial FramesConfig
	http *httpTransport

	ctx  context.Context // canceled by close
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu     sync.Mutex
	links  map[*target]*framesLink
	closed bool
}

// framesLink is the connection state for one node.
type framesLink struct {
	conn     *FramesConn   // nil if not connected
	bearer   string        // the token that conn was opened with
	dialing  chan struct{} // closed when the current dial ends; nil if not dialing
	err      error         // from the last dial
	backoff  time.Duration
	nextDial time.Time // earliest time for the next dial
}

func newFramesTransport(cfg *Config) *framesTransport {
	t := &framesTransport{cfg: cfg, http: newHTTPTransport(cfg), links: map[*target]*framesLink{}}
	t.dial = FramesConfig{Name: "go client", Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		return cfg.Dial(ctx, "tcp", addr)
	}}
	t.ctx, t.stop = context.WithCancel(context.Background())
	return t
}

func (t *framesTransport) roundTrip(ctx context.Context, to *target, q *protocol.Request, p *response) error {
	if to.frames == "" {
		return t.http.roundTrip(ctx, to, q, p)
	}
	conn, err := t.connect(ctx, to, false)
	refused, _ := errors.AsType[*protocol.RefusedError](err)
	if refused != nil && refused.Code == protocol.RefusedToken && to.tls {
		p.refuse(protocol.Unauthenticated, refused.Reason)
		return nil
	}
	if err != nil {
		return &netError{err: cause(ctx, err)}
	}
	err = conn.Do(ctx, asFrames(q), &p.Reply)
	switch {
	case err == nil:
		p.deriveFromFrames(q.Op)
	case errors.Is(err, protocol.ErrTooLarge):
		p.refuse(tooLargeCode(q), protocol.CheckEncodable(q).Error())
	default:
		return &netError{sent: !errors.Is(err, ErrNotSent), stale: errors.Is(err, ErrGoAway), err: cause(ctx, err)}
	}
	return nil
}

// asFrames returns q with an operation that frames carry. They read a counter with a plain get.
func asFrames(q *protocol.Request) *protocol.Request {
	if q.Op != protocol.OpCount {
		return q
	}
	get := *q
	get.Op = protocol.OpGet
	get.Newest = true // a value that was written concurrently does not hide the counter
	return &get
}

// tooLargeCode returns the code that a node would give for a request that is too large to be sent.
func tooLargeCode(q *protocol.Request) protocol.Code {
	switch {
	case len(q.Key) > protocol.MaxKey:
		return protocol.KeyTooLong
	case len(q.Value) > protocol.MaxValue:
		return protocol.ValueTooLarge
	}
	return protocol.InvalidArgument
}

// refuse makes p the response that a node would give with code.
func (p *response) refuse(code protocol.Code, detail string) {
	p.fault = refusal(code, detail)
	p.Status = uint16(p.fault.Status)
}

// connect returns the connection to a node. Concurrent callers share one dial, which continues if they are
// canceled. force ignores the backoff.
func (t *framesTransport) connect(ctx context.Context, to *target, force bool) (*FramesConn, error) {
	for {
		t.mu.Lock()
		if t.closed {
			t.mu.Unlock()
			return nil, ErrClosed
		}
		l := t.links[to]
		if l == nil {
			l = &framesLink{}
			t.links[to] = l
		}
		if l.conn != nil && l.conn.Usable() && l.bearer == t.cfg.creds.bearer() {
			c := l.conn
			t.mu.Unlock()
			return c, nil
		}
		if l.dialing == nil {
			if !force && l.err != nil && l.bearer == t.cfg.creds.bearer() && time.Now().Before(l.nextDial) {
				err := l.err
				t.mu.Unlock()
				return nil, err
			}
			l.dialing = make(chan struct{})
			t.wg.Go(func() { t.redial(to, l) })
		}
		done := l.dialing
		t.mu.Unlock()
		select {
		case <-done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		t.mu.Lock()
		c := l.conn
		err := l.err
		bearer := l.bearer
		t.mu.Unlock()
		if bearer != t.cfg.creds.bearer() {
			continue // the token was replaced during the dial
		}
		if err != nil {
			return nil, err
		}
		if c != nil && c.Usable() {
			return c, nil
		}
		force = false // the connection closed at once, so respect the backoff
	}
}

// redial makes one attempt to connect.
func (t *framesTransport) redial(to *target, l *framesLink) {
	ctx, cancel := context.WithTimeout(t.ctx, openTimeout)
	dial := t.dial
	dial.Bearer = t.cfg.creds.bearer()
	if to.tls {
		dial.TLS = tlsConfig(t.cfg.TLS, to.frames)
		dial.TLS.NextProtos = nil
	}
	c, err := DialFrames(ctx, to.frames, dial)
	cancel()
	t.mu.Lock()
	closed := t.closed || t.links[to] != l
	if err == nil && closed {
		err = ErrClosed
	}
	old := l.conn
	l.conn = c
	l.err = err
	l.bearer = dial.Bearer
	if err == nil {
		l.backoff = 0
	} else {
		l.conn = nil
		l.backoff = min(max(2*l.backoff, minFramesBackoff), maxFramesBackoff)
		l.nextDial = time.Now().Add(jitter(l.backoff))
	}
	close(l.dialing)
	l.dialing = nil
	t.mu.Unlock()
	if c != nil && closed {
		_ = c.Close()
	}
	if old != nil {
		old.Retire()
	}
}

// probe checks that the node accepts frames and knows the ring.
func (t *framesTransport) probe(ctx context.Context, to *target) error {
	if to.frames == "" {
		return t.http.probe(ctx, to)
	}
	c, err := t.connect(ctx, to, true)
	if err != nil {
		return err
	}
	var r protocol.Reply
	if err := c.Do(ctx, &protocol.Request{Op: protocol.OpRing, IfNoneMatch: "*"}, &r); err != nil {
		return err
	}
	if r.Status >= 400 {
		return fmt.Errorf("not ready: %s", r.Code)
	}
	return nil
}

func (t *framesTransport) forget(to *target) {
	t.http.forget(to)
	t.mu.Lock()
	l := t.links[to]
	delete(t.links, to)
	var c *FramesConn
	if l != nil {
		c = l.conn
	}
	t.mu.Unlock()
	if c != nil {
		c.Retire()
	}
}

// reap closes idle HTTP connections. The one frames connection per node stays open.
func (t *framesTransport) reap(now time.Time) { t.http.reap(now) }

func (t *framesTransport) close() {
	t.mu.Lock()
	t.closed = true
	var open []*FramesConn
	for _, l := range t.links {
		if l.conn != nil {
			open = append(open, l.conn)
		}
	}
	t.mu.Unlock()
	t.stop()
	for _, c := range open {
		_ = c.Close()
	}
	t.wg.Wait()
	t.http.close()
}

// deriveFromFrames completes p once its Reply to op has been decoded.
func (p *response) deriveFromFrames(op protocol.Op) {
	if p.HasETag {
		p.etag = ETag(protocol.ETag(p.ETag))
	}
	if !p.Strong.Version.IsZero() {
		p.etag = ETag(p.Strong.Version.ETag())
	}
	switch {
	case p.Status == 300: // where HTTP says 409
		p.siblings = framesSiblings(p.Values)
	case p.Status >= 400:
		p.requestID = hex.EncodeToString(p.RequestID[:])
		p.fault = p.framesError()
	case p.Status == 200 && op == protocol.OpCount && !p.Strong.Counted:
		p.refuse(protocol.Conflict, "the key holds a value that is not a counter")
		p.fault.Ring = p.RingVersion
		p.fault.Epoch = p.Epoch
		p.fault.Partition = p.Partition
	case p.Status == 200 && op == protocol.OpGet && p.Value == nil:
		p.Value = []byte{}
	}
}

func (p *response) framesError() *Error {
	f := &Error{
		Status:     int(p.Status),
		Code:       p.Code,
		Outcome:    Outcome(p.Outcome),
		Retryable:  p.Retryable,
		RetryAfter: p.RetryAfter,
		Detail:     clipDetail(p.Detail),
		Ring:       p.RingVersion,
		Epoch:      p.Epoch,
		Partition:  p.Partition,
		Owners:     p.Owners,
		ETag:       p.etag,
		RequestID:  p.requestID,
	}
	if p.Quorum {
		r := &p.Receipt
		f.Quorum = &QuorumReport{N: r.N, Need: r.Need, Acks: r.Acks, Owners: r.Owners, Fallbacks: r.Fallbacks}
		for _, failure := range p.Failed {
			f.Quorum.Failed = append(f.Quorum.Failed, Failure(failure))
		}
	}
	return f
}

func framesSiblings(from []protocol.Sibling) []Sibling {
	out := make([]Sibling, len(from))
	for i, s := range from {
		out[i] = Sibling{
			Data:        notNil(s.Value),
			ContentType: s.ContentType,
			ETag:        ETag(protocol.SiblingETag(s.Actor, s.Counter)),
			Stamp:       s.HLC,
		}
	}
	return newestFirst(out)
}
