package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"slices"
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

func (t *framesTransport) roundTrip(ctx context.Context, to *target, q *request, p *response) error {
	if to.frames == "" {
		return t.http.roundTrip(ctx, to, q, p)
	}
	c, err := t.connect(ctx, to, false)
	if no, ok := errors.AsType[*protocol.RefusedError](err); ok && no.Code == protocol.RefusedToken && to.tls {
		p.status, p.fault = 401, &Error{Status: 401, Code: protocol.Unauthenticated.String(), Outcome: NotApplied, Detail: no.Reason}
		return nil
	}
	if err != nil {
		return &netError{err: cause(ctx, err)}
	}
	m := framesRequest(q)
	if p.fault = tooLarge(&m); p.fault != nil {
		p.status = p.fault.Status
		return nil
	}
	var r protocol.Reply
	if err := c.Do(ctx, &m, &r); err != nil {
		notSent := errors.Is(err, ErrNotSent)
		return &netError{sent: !notSent, stale: errors.Is(err, ErrGoAway), err: cause(ctx, err)}
	}
	p.fill(q, &r)
	return nil
}

// tooLarge returns the error a node would give for a request that is too large to decode.
func tooLarge(m *protocol.Request) *Error {
	err := protocol.CheckEncodable(m)
	switch {
	case err == nil:
		return nil
	case len(m.Key) > protocol.MaxKey:
		return &Error{Status: 414, Code: "key_too_long", Outcome: NotApplied, Detail: err.Error()}
	case len(m.Value) > protocol.MaxValue:
		return &Error{Status: 413, Code: "value_too_large", Outcome: NotApplied, Detail: err.Error()}
	}
	return &Error{Status: 400, Code: "invalid_argument", Outcome: NotApplied, Detail: err.Error()}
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
		c, err, bearer := l.conn, l.err, l.bearer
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
	if dial.Bearer = t.cfg.creds.bearer(); to.tls {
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
	l.conn, l.err, l.bearer = c, err, dial.Bearer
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

// framesRequest converts q to its wire form.
func framesRequest(q *request) protocol.Request {
	m := protocol.Request{IfMatch: string(q.match), IfNoneMatch: string(q.noneMatch), Bucket: q.bucket, Key: []byte(q.key), Consistency: levelNames[q.level], R: protocol.Count(q.r), W: protocol.Count(q.w), PW: protocol.Count(q.pw),
		Sloppy: protocol.Tri(q.sloppy), TTL: q.ttl, Timeout: q.timeout, OwnerOnly: q.ownerOnly, Newest: q.newest, RingVersion: q.ring}
	switch q.op {
	case opPut:
		m.Op, m.Value, m.ContentType, m.ContextToken, m.IdempotencyKey = protocol.OpPut, q.value, q.contentType, string(q.context), q.idempotency
	case opIncrement:
		m.Op, m.Delta, m.Stripes, m.IdempotencyKey = protocol.OpIncrement, q.delta, q.stripes, q.idempotency
	case opExpire:
		m.Op, m.IdempotencyKey = protocol.OpExpire, q.idempotency
	case opDelete:
		m.Op, m.ContextToken, m.IdempotencyKey = protocol.OpDelete, string(q.context), q.idempotency
	case opCount: // a value that was written concurrently does not hide the counter
		m.Op, m.AfterToken, m.Newest = protocol.OpGet, string(q.after), true
	case opHead:
		m.Op, m.AfterToken = protocol.OpHead, string(q.after)
	default:
		m.Op, m.AfterToken = protocol.OpGet, string(q.after)
	}
	return m
}

// fill populates p from a reply.
func (p *response) fill(q *request, r *protocol.Reply) {
	p.status, p.context, p.contentType, p.servedBy = int(r.Status), Context(r.Context), r.ContentType, r.ServedBy
	p.ring, p.epoch, p.partition, p.hasPartition = r.RingVersion, r.Epoch, r.Partition, r.HasPlace
	p.receipt = framesReceipt(&r.Receipt)
	p.receipt.Age, p.hot = msDuration(int64(r.Receipt.AgeMS)), r.Strong.Hot
	p.count, p.size = int(r.Siblings), int64(r.Size)
	if r.HasETag {
		p.etag = ETag(protocol.ETag(r.ETag))
	}
	if s := &r.Strong; !s.Version.IsZero() {
		p.etag = ETag(s.Version.ETag())
	}
	p.stale, p.applied, p.ttl = r.Strong.Stale, r.Strong.Applied, r.Strong.TTL
	if r.Strong.Level != protocol.LevelDefault {
		p.level = r.Strong.Level.String()
	}
	if q.op.counter() {
		p.counted = r.Strong.Count
	}
	switch {
	case r.Status == 300 || r.Status == 409 && r.Siblings > 1 && !q.op.write(): // frames use 300 where HTTP uses 409
		p.siblings = framesSiblings(r.Values)
	case r.Status >= 400:
		p.requestID = hex.EncodeToString(r.RequestID[:])
		p.fault = framesFault(r, p)
	case r.Status == 200 && q.op == opCount && !r.Strong.Counted: // frames read a counter with a plain GET
		p.status = 409
		p.fault = &Error{Status: 409, Code: protocol.Conflict.String(), Detail: "the key holds a value that is not a counter", Ring: p.ring, Epoch: p.epoch, Partition: p.partition}
	case r.Status == 200 && q.op != opHead && !q.op.counter():
		if p.value = r.Value; p.value == nil {
			p.value = []byte{}
		}
	}
}

func framesReceipt(r *protocol.Receipt) Receipt {
	return Receipt{N: r.N, Need: r.Need, Acks: r.Acks, Owners: r.Owners, Fallbacks: r.Fallbacks, Synced: r.Synced}
}

func framesFault(r *protocol.Reply, p *response) *Error {
	f := &Error{Status: int(r.Status), Code: r.Code, Outcome: Outcome(r.Outcome), Retryable: r.Retryable, RetryAfter: r.RetryAfter, Detail: r.Detail,
		Ring: r.RingVersion, Epoch: r.Epoch, Partition: r.Partition, Owners: r.Owners, ETag: p.etag, RequestID: p.requestID}
	if len(f.Detail) > detailMax {
		f.Detail = f.Detail[:detailMax]
	}
	if r.Quorum {
		f.Quorum = &QuorumReport{N: p.receipt.N, Need: p.receipt.Need, Acks: p.receipt.Acks, Owners: p.receipt.Owners, Fallbacks: p.receipt.Fallbacks}
		for _, x := range r.Failed {
			f.Quorum.Failed = append(f.Quorum.Failed, Failure{x.Node, x.Reason})
		}
	}
	return f
}

func framesSiblings(from []protocol.Sibling) []Sibling {
	out := make([]Sibling, len(from))
	for i := range from {
		s := &from[i]
		out[i] = Sibling{Data: s.Value, ContentType: s.ContentType, ETag: ETag(protocol.SiblingETag(s.Actor, s.Counter)), Stamp: s.HLC}
		if out[i].Data == nil {
			out[i].Data = []byte{}
		}
	}
	slices.SortStableFunc(out, func(a, b Sibling) int { return cmp.Compare(b.Stamp, a.Stamp) })
	return out
}
