package frames

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	// pieceBytes is the maximum size of one write.
	pieceBytes = 256 << 10
	// keepBytes is the largest buffer that is kept for the next round.
	keepBytes = 512 << 10
)

// writer encodes and writes replies. Only the writer goroutine uses it.
type writer struct {
	c     *conn
	out   []byte
	large framing.Chunker
	ring  *hashring.Ring
	now   time.Time
	p     printer
}

// write is the writer goroutine. It ends when the connection does.
func (c *conn) write() {
	w := writer{c: c, p: printer{self: &c.self}}
	var todo []answer
	for {
		if w.large.Len() == 0 {
			select {
			case <-c.signal:
			case <-c.dead:
				return
			}
		}
		// Yield so that runnable shards can add their replies to this write.
		runtime.Gosched()
		var control []byte
		c.mu.Lock()
		todo, c.done = c.done, todo[:0]
		control, c.control = c.control, nil
		c.mu.Unlock()
		if !w.round(todo, control) {
			return
		}
		clear(todo)
	}
}

// round writes the given answers and the next chunks of large ones. It returns false if a write fails.
func (w *writer) round(todo []answer, control []byte) bool {
	c := w.c
	w.ring, w.now = c.s.Backend.Ring(), time.Now()
	w.out = append(w.out[:0], control...)
	before := w.large.Left()
	taken := int64(0)
	for i := range todo {
		a := &todo[i]
		taken += a.size
		w.add(a)
		c.inFlight.Add(-1)
		if len(w.out) >= pieceBytes && !w.flush() {
			c.inFlight.Add(-int64(len(todo) - i - 1))
			return false
		}
	}
	w.out = w.large.AppendRound(w.out)
	ok := w.flush()
	if unsent := c.unsent.Add(w.large.Left() - before - taken); unsent <= pauseUnsent {
		wake(c.drained)
	}
	c.wrote(0)
	if cap(w.out) > keepBytes {
		w.out = nil
	}
	return ok
}

func (w *writer) flush() bool {
	c := w.c
	for rest := w.out; len(rest) > 0; {
		piece := rest[:min(len(rest), pieceBytes)]
		c.writes.Add(1)
		n, err := c.nc.Write(piece)
		c.writes.Add(1)
		c.s.count.writes.Add(1)
		c.s.count.bytesOut.Add(uint64(n))
		if errors.Is(err, os.ErrDeadlineExceeded) { // see chargeUnsent
			c.cutOff(fmt.Errorf("%w, and other clients need the memory", errSlow))
			return false
		}
		if err != nil {
			c.fail(fmt.Errorf("write: %w", err))
			return false
		}
		c.wrote(n)
		rest = rest[len(piece):]
	}
	w.out = w.out[:0]
	return true
}

// add encodes one answer.
func (w *writer) add(a *answer) {
	p := a.p
	if who := w.c.visitor.who; who != nil && a.reply != nil {
		a.reply = render.Withhold(who.Rules(), &p.req, a.reply)
	}
	rep, code := w.p.print(a, w.ring)
	if code == protocol.Internal && a.fault == nil && a.reply.Code == protocol.OK {
		w.c.s.Log.Error("value failed its checksum while being served", "request", p.req.ID, "partition", a.reply.Partition)
	}
	switch size := protocol.ReplySize(rep); {
	case size > framing.MaxPayload && a.size <= int64(size+framing.MaxPayload):
		w.large.Add(p.id, protocol.ReplyParts(rep)...)
	case size > framing.MaxPayload: // one sibling of several: sharing it would keep the others in memory, uncounted
		w.large.Add(p.id, protocol.AppendReply(make([]byte, 0, size), rep))
	default:
		at := len(w.out)
		w.out = protocol.AppendReply(framing.Client.Begin(w.out, p.id), rep)
		framing.Client.Seal(w.out[at:], framing.KindMessage, nil)
	}
	if who := w.c.visitor.who; who != nil && code != protocol.RateLimited {
		who.Charge(0, protocol.ReplySize(rep))
	}
	w.c.s.Observe(&Served{Op: p.op, Code: code, Mode: p.mode, Took: w.now.Sub(p.began), In: p.in, Out: len(rep.Value)})
}

// printer converts core replies to client replies. Each result is valid until the next call.
type printer struct {
	self    *render.Self
	rep     protocol.Reply
	token   []byte
	scratch render.Scratch
	values  []protocol.Sibling
	failed  []protocol.Failure
}

func (x *printer) print(a *answer, ring *hashring.Ring) (*protocol.Reply, protocol.Code) {
	p := a.p
	x.rep = protocol.Reply{RequestID: p.req.ID}
	fault := a.fault
	switch {
	case fault != nil:
	case a.reply == nil:
		x.ring(a, ring)
		return &x.rep, protocol.OK
	case p.op.Writes():
		if fault = render.FromReply(a.reply); fault == nil {
			x.rep.Status, x.rep.Outcome = 204, a.reply.Outcome
			if isStrong(a) {
				x.strongWrite(a)
			} else {
				x.rep.HasETag, x.rep.ETag = true, a.reply.Object.Hash()
				if p.op == protocol.OpIncrement {
					x.rep.Status = 200
					x.count(a.reply)
				}
			}
			x.common(a.reply, ring)
		}
	case isStrong(a):
		fault = x.strongRead(a, ring)
	default:
		fault = x.read(a, ring)
	}
	if fault == nil {
		return &x.rep, protocol.OK
	}
	if fault.Code != protocol.Siblings {
		x.fault(fault, p, ring)
	}
	return &x.rep, fault.Code
}

func (x *printer) read(a *answer, ring *hashring.Ring) *render.Fault {
	p := a.p
	v, fault := render.Present(a.reply, a.reply.AtMS, p.noneMatch, p.newest, &x.scratch)
	if fault != nil && fault.Code != protocol.Siblings {
		return fault
	}
	r := &x.rep
	r.Status, r.HasETag, r.ETag = uint16(v.Status), true, v.Hash
	if v.Siblings > 1 {
		r.Siblings = uint32(v.Siblings)
	}
	if fault != nil {
		// Frames report siblings as status 300 without an error code, not as HTTP's 409.
		r.Status = 300
		x.siblings(fault.Siblings)
	} else if s := v.Value; s != nil {
		r.ContentType, r.Size, r.Value = render.ContentTypeOf(s), uint64(len(s.Value)), s.Value
	}
	if a.reply.Object.Counter().Exists() {
		x.count(a.reply)
	}
	if p.op == protocol.OpHead {
		r.Value, r.Values = nil, nil
	}
	x.common(a.reply, ring)
	return fault
}

// count adds the value of a counter in an eventual bucket as a number.
func (x *printer) count(rep *step.Reply) {
	n, fault := render.CounterOf(rep)
	x.rep.Strong.Count, x.rep.Strong.Counted = n, fault == nil
}

func (x *printer) siblings(seen []*version.Sibling) {
	x.values = x.values[:0]
	for _, s := range seen {
		x.values = append(x.values, protocol.Sibling{Actor: uint64(s.Dot.Actor), Counter: s.Dot.Counter, HLC: uint64(s.HLC),
			ContentType: s.ContentType, Value: s.Value})
	}
	x.rep.Values = x.values
}

func (x *printer) ring(a *answer, ring *hashring.Ring) {
	r := &x.rep
	r.Status = 304
	if a.body != nil {
		r.Status, r.ContentType, r.Size, r.Value = 200, "application/json", uint64(len(a.body)), a.body
	}
	x.local(ring)
}

// fault sets the fields that correspond to an HTTP problem document.
func (x *printer) fault(f *render.Fault, p *pending, ring *hashring.Ring) {
	row := f.Code.Info()
	r := &x.rep
	*r = protocol.Reply{RequestID: p.req.ID, Status: uint16(row.Status), Outcome: f.Outcome(p.op.Writes()), Retryable: row.Retryable,
		Code: row.Name, Detail: f.Detail, RetryAfter: f.RetryAfter(), Quorum: f.HasQuorum()}
	if f.Code == protocol.PreconditionFailed { // the client may have read its ETag through a proxy
		r.Detail = cmp.Or(render.RewrittenETag(p.match), r.Detail)
	}
	if f.Reply == nil {
		x.local(ring)
		return
	}
	x.failed = x.failed[:0]
	for _, fail := range f.Reply.Failed {
		x.failed = append(x.failed, protocol.Failure{Node: x.self.NodeName(ring, fail.Store), Reason: fail.Reason.String()})
	}
	r.Failed = x.failed
	if f.ETag != "" {
		current, _ := render.ParseVersionETag(f.ETag)
		r.Strong.Version = protocol.Version(current)
	}
	if !p.op.Writes() {
		x.label(f.Reply)
	}
	if len(f.Reply.Owners) > 0 {
		r.Owners = x.self.Names(ring, f.Reply.Owners)
	}
	x.common(f.Reply, ring)
}

// common sets the fields that every core reply has.
func (x *printer) common(rep *step.Reply, ring *hashring.Ring) {
	r := &x.rep
	if !rep.Context.IsZero() {
		x.token = rep.Context.AppendToken(x.token[:0])
		r.ContextBuffer = x.token
	}
	r.Receipt = protocol.Receipt(rep.Receipt)
	if rep.RingVersion == 0 {
		x.local(ring)
		return
	}
	r.RingVersion, r.HasPlace, r.Epoch, r.Partition = rep.RingVersion, true, rep.Epoch, rep.Partition
	r.ServedBy = x.self.NodeName(ring, rep.ServedBy)
}

// local sets the fields of a reply that this node produced by itself.
func (x *printer) local(ring *hashring.Ring) {
	if ring != nil {
		x.rep.RingVersion = ring.Version
	}
	x.rep.ServedBy = x.self.Node
}

// Printer converts core replies to client replies without a connection. The simulator uses it.
type Printer struct {
	x printer
	p pending
}

// Print returns the reply that a client of self would get for op on a bucket of the given mode. It is
// valid until the next call.
func (p *Printer) Print(op protocol.Op, mode hashring.Mode, rep *step.Reply, self *render.Self, ring *hashring.Ring) *protocol.Reply {
	p.x.self, p.p.op, p.p.mode = self, op, mode
	out, _ := p.x.print(&answer{p: &p.p, reply: rep}, ring)
	return out
}
