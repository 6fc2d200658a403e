package frames

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// reader decodes a connection's input into requests. Only the reader goroutine uses it.
type reader struct {
	c     *conn
	large framing.Assembly
	texts protocol.TextCache

	// What belongs to one read system call.
	ring  *hashring.Ring
	now   time.Time
	ready []*step.Request
	stale []*pending // they need a newer ring
}

// read is the reader goroutine. It ends when the connection does.
func (c *conn) read() {
	r := reader{c: c}
	r.large = framing.Assembly{Limit: protocol.MaxEncodedRequest, Open: r.openLarge}
	defer r.large.Close()
	in := framing.NewReader(framing.Client)
	for c.awaitBacklog() {
		_, err := in.Fill(c.stream)
		c.progress.reads.Add(1)
		c.s.reads.Add(1)
		if broken := r.frames(in); broken != nil {
			c.cutOff(broken)
			return
		}
		if errors.Is(err, os.ErrDeadlineExceeded) { // see openLarge
			_ = c.stream.SetReadDeadline(time.Time{})
			r.large.DropEnded()
			continue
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
	return r.c.s.Gate.Memory().Open(func() { _ = r.c.stream.SetReadDeadline(longAgo) })
}

// frames handles all buffered frames and submits their requests together.
func (r *reader) frames(in *framing.Reader) error {
	r.ring = r.c.s.Gate.Ring()
	r.now = time.Now()
	defer r.submit()
	for {
		f, ok, err := in.Next()
		if !ok {
			return err
		}
		switch f.Kind {
		case framing.KindMessage:
			r.request(r.begin(f.ID), in.Keep(f.Payload))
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

// chunk handles a part of a large request, and after the last one the request.
func (r *reader) chunk(f *framing.Frame) error {
	c := r.c
	if r.large.Len() == 0 {
		c.pace.Begin(time.Since(c.born))
	}
	whole, err := r.large.Add(f)
	if err != nil {
		return err
	}
	c.pace.Moved(len(f.Payload))
	if r.large.Len() == 0 {
		c.pace.End()
	}
	if whole == nil {
		return nil
	}

	p := r.begin(f.ID)
	switch {
	case whole.Total > r.large.Limit:
		p.refuse(validate.ValueTooLarge(-1, c.s.Gate.MaxValue()))
	case whole.Dropped:
		p.refuse(c.s.port.Shed("the memory limit for requests has been reached"))
	default:
		p.held = whole.Account.(*intake.Account)
		r.request(p, whole.Buf)
	}
	return nil
}

// begin counts a new request, which must then be answered.
func (r *reader) begin(id uint32) *pending {
	c := r.c
	c.progress.requests.Add(1)
	c.inFlight.Add(1)
	p := &pending{c: c, id: id, began: r.now}
	p.req.ID = gate.RandomID()
	p.visit = c.s.port.Visit(c.client, p)
	return p
}

// request handles one encoded request, and keeps its bytes.
func (r *reader) request(p *pending, encoded []byte) {
	if fault := r.decode(p, encoded); fault != nil {
		p.refuse(fault)
		return
	}
	if fault := p.admit(len(encoded)); fault != nil {
		p.refuse(fault)
		return
	}
	switch p.resolve(r.ring, false) {
	case toShard:
		r.ready = append(r.ready, &p.req)
	case needsRing:
		r.stale = append(r.stale, p)
	}
}

func (r *reader) decode(p *pending, encoded []byte) *render.Fault {
	c := r.c
	if c.inFlight.Load() > int64(c.s.MaxInFlight) {
		return c.s.port.Shed("the connection's limit of concurrent requests has been reached")
	}
	if err := protocol.DecodeRequest(encoded, &p.req.Request, &r.texts); err != nil {
		return render.Refuse(protocol.InvalidArgument, "the request cannot be decoded")
	}
	p.op = p.req.Op
	return nil
}

func (r *reader) submit() {
	c := r.c
	if len(r.ready) > 0 {
		c.s.Backend.Submit(r.ring, r.ready)
		clear(r.ready)
		r.ready = r.ready[:0]
	}
	if stale := r.stale; len(stale) > 0 {
		r.stale = nil
		c.helpers.Go(func() { c.s.submitAfterCatchUp(stale) }) // their slots bound the number of such goroutines
	}
}

// submitAfterCatchUp serves requests that need a newer ring, so that the connection's others need not wait for it.
func (s *Server) submitAfterCatchUp(stale []*pending) {
	s.Gate.CatchUp(s.Gate.Context())
	ring := s.Gate.Ring()
	var ready []*step.Request
	for _, p := range stale {
		if p.resolve(ring, true) == toShard {
			ready = append(ready, &p.req)
		}
	}
	if len(ready) > 0 {
		s.Backend.Submit(ring, ready)
	}
}
