package frames

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

type modeName = hashring.Mode

// reader decodes a connection's input into requests. Only the reader goroutine uses it.
type reader struct {
	c     *conn
	large framing.Assembly
	texts protocol.TextCache
	in    protocol.Request
	batch []*step.Request
	ring  *hashring.Ring
	now   time.Time
}

// read is the reader goroutine. It ends when the connection does.
func (c *conn) read() {
	r := reader{c: c}
	r.large = framing.Assembly{Limit: protocol.MaxEncodedRequest, Open: r.openLarge}
	defer r.large.Close()
	in := framing.NewReader(framing.Client)
	for c.awaitBacklog() {
		n, err := in.Fill(c.nc)
		c.reads.Add(1)
		c.s.count.reads.Add(1)
		c.s.count.bytesIn.Add(uint64(n))
		if bad := r.frames(in); bad != nil {
			c.cutOff(bad)
			return
		}
		if errors.Is(err, os.ErrDeadlineExceeded) { // see openLarge
			_ = c.nc.SetReadDeadline(time.Time{})
			r.large.DropEnded()
			err = nil
		}
		if err != nil {
			c.fail(fmt.Errorf("read: %w", err))
			return
		}
	}
}

// awaitBacklog blocks until the client has read enough of its replies. It returns false if the connection ends.
func (c *conn) awaitBacklog() bool {
	if c.unsent.Load() <= pauseUnsent {
		return true
	}
	c.pace.Pause(time.Since(c.born))
	defer func() { c.pace.Resume(time.Since(c.born)) }()
	for c.unsent.Load() > pauseUnsent {
		select {
		case <-c.drained:
		case <-c.dead:
			return false
		}
	}
	return true
}

// openLarge opens the memory account of a large request. If the budget evicts it, a read deadline wakes
// the reader, which discards the partial request. Only that request is refused.
func (r *reader) openLarge() framing.Account {
	return r.c.s.Requests.Open(func() { _ = r.c.nc.SetReadDeadline(longAgo) })
}

var longAgo = time.Unix(1, 0)

// frames handles all buffered frames and submits their requests as one batch.
func (r *reader) frames(in *framing.Reader) error {
	r.ring, r.now = r.c.s.Backend.Ring(), time.Now()
	defer r.submit()
	for {
		f, ok, err := in.Next()
		if !ok {
			return err
		}
		switch f.Kind {
		case framing.KindMessage:
			r.request(f.ID, in.Keep(f.Payload), nil)
		case framing.KindFirst, framing.KindNext:
			if err := r.chunk(&f); err != nil {
				return err
			}
		case framing.KindPing:
			r.c.sendControl(framing.KindPong, f.ID, "")
		default:
			return fmt.Errorf("%w: type %d from a client", framing.ErrBroken, f.Kind)
		}
	}
}

func (r *reader) chunk(f *framing.Frame) error {
	c := r.c
	if r.large.Len() == 0 {
		c.pace.Begin(time.Since(c.born))
	}
	m, err := r.large.Add(f)
	if err != nil {
		return err
	}
	c.pace.Moved(len(f.Payload))
	if r.large.Len() == 0 {
		c.pace.End()
	}
	switch {
	case m == nil:
	case m.Total > r.large.Limit:
		r.refuse(f.ID, render.TooLarge(-1, c.s.MaxValue))
	case m.Dropped:
		c.s.count.shed.Add(1)
		r.refuse(f.ID, render.Refuse(protocol.Overloaded, "the memory limit for requests has been reached"))
	default:
		r.request(f.ID, m.Buf, m.Account.(*intake.Account))
	}
	return nil
}

func (r *reader) submit() {
	if len(r.batch) > 0 {
		r.c.s.Backend.Submit(r.ring, r.batch)
		clear(r.batch)
		r.batch = r.batch[:0]
	}
}

// open counts a new request and reports whether it is within the in-flight limits.
func (r *reader) open(id uint32, held *intake.Account) (p *pending, admitted bool) {
	c := r.c
	c.s.count.requests.Add(1)
	c.requests.Add(1)
	p = &pending{c: c, id: id, began: r.now, held: held}
	mine, all := c.inFlight.Add(1), c.s.inFlight.Add(1)
	return p, mine <= int64(c.s.MaxInFlight) && all <= int64(c.s.MaxTotal)
}

// refuse rejects a request without decoding it.
func (r *reader) refuse(id uint32, f *render.Fault) {
	p, _ := r.open(id, nil)
	r.c.refuse(p, f)
}

// request handles one encoded request and takes ownership of b. held is b's account if b is large.
func (r *reader) request(id uint32, b []byte, held *intake.Account) {
	c := r.c
	p, admitted := r.open(id, held)
	if !admitted {
		c.s.count.shed.Add(1)
		c.refuse(p, render.Refuse(protocol.Overloaded, "the limit of concurrent requests has been reached"))
		return
	}
	if err := protocol.DecodeRequest(b, &r.in, &r.texts); err != nil {
		c.s.count.malformed.Add(1)
		c.refuse(p, render.Refuse(protocol.InvalidArgument, "the request cannot be decoded"))
		return
	}
	q := &r.in
	p.op, p.newest, p.noneMatch, p.in = q.Op, q.Newest, q.IfNoneMatch, len(q.Value)
	if c.visitor.who != nil {
		if f := c.authorize(q, len(b), r.now); f != nil {
			c.refuse(p, f)
			return
		}
	}
	if r.behind(q.RingVersion) { // the client has seen a newer ring
		c.s.fetch.add(p, q)
		return
	}
	if retry, f := c.s.prepare(p, q, r.ring); f == nil {
		r.batch = append(r.batch, &p.req)
	} else if retry {
		c.s.fetch.add(p, q)
	} else if f != served {
		c.refuse(p, f)
	}
}

func (r *reader) behind(seen uint64) bool {
	return seen != 0 && (r.ring == nil || r.ring.Version < seen)
}

// served is a sentinel: the request has already been answered.
var served = &render.Fault{}

// prepare builds the core request from the client's. retry is set if a newer ring might help.
func (s *Server) prepare(p *pending, q *protocol.Request, ring *hashring.Ring) (retry bool, f *render.Fault) {
	if q.Op == protocol.OpRing {
		return false, s.showRing(p, q, ring)
	}
	params := Params(q)
	if f = params.Request(&p.req, randomID()); f != nil {
		return false, f
	}
	b, retry, f := render.Bucket(ring, params.Bucket)
	if b != nil {
		p.mode = b.Mode
	}
	if f != nil {
		return retry, f
	}
	if f = params.For(&p.req, b, ring); f != nil {
		return false, f
	}
	p.match = q.IfMatch
	switch p.req.Op {
	case protocol.OpPut:
		f = render.PutValue(&p.req, q.Value, q.ContentType, q.IdempotencyKey, s.MaxValue)
	case protocol.OpDelete:
		render.BindID(&p.req, q.IdempotencyKey)
	}
	p.req.Waiter, p.req.Client = p, p.c.client
	return false, f
}

// showRing answers with the ring.
func (s *Server) showRing(p *pending, q *protocol.Request, ring *hashring.Ring) *render.Fault {
	status, body, f := p.c.self.PresentRing(ring, q.IfNoneMatch)
	if f != nil {
		return f
	}
	if status != 200 {
		body = nil
	}
	p.req.ID = randomID()
	p.c.complete(answer{p: p, body: body, size: int64(len(body)) + 256})
	return served
}

// Params converts a client request to the form that node/api validates.
func Params(q *protocol.Request) render.Params {
	return render.Params{Op: coreOp(q.Op), Bucket: q.Bucket, Key: q.Key, Value: q.Value, ContentType: q.ContentType, Context: q.ContextToken, ReadAfter: q.AfterToken,
		Consistency: q.Consistency, R: uint32(q.R), W: uint32(q.W), PW: uint32(q.PW), Sloppy: q.Sloppy, TTL: q.TTL, Timeout: q.Timeout, OwnerOnly: q.OwnerOnly,
		Newest: q.Newest, Delta: q.Delta, Stripes: q.Stripes, IfMatch: q.IfMatch, IfNoneMatch: q.IfNoneMatch, IdempotencyKey: q.IdempotencyKey, RingVersion: q.RingVersion}
}

// coreOp returns the shard's operation for a client's.
func coreOp(op protocol.Op) protocol.Op {
	if op == protocol.OpHead {
		return protocol.OpGet
	}
	return op
}

// randomID returns a request id. It must be unique but need not be secret.
func randomID() (id version.RequestID) {
	binary.NativeEndian.PutUint64(id[:8], rand.Uint64())
	binary.NativeEndian.PutUint64(id[8:], rand.Uint64())
	return id
}
