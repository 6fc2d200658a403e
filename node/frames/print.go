package frames

import (
	"cmp"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// printer converts the replies of shards to client replies. Each result is valid until the next call.
type printer struct {
	self    *render.Self
	rep     protocol.Reply
	token   []byte
	scratch render.Scratch
	values  []protocol.Sibling
	failed  []protocol.Failure
}

// print returns the reply to a request, and its code for the metrics.
func (x *printer) print(a *answer, ring *hashring.Ring) (*protocol.Reply, protocol.Code) {
	p := a.p
	x.rep = protocol.Reply{RequestID: p.req.ID}
	fault := a.fault
	switch {
	case fault != nil:
	case a.reply == nil:
		x.ring(a, ring)
	case p.op.Writes():
		fault = x.write(a, ring)
	case isStrong(a):
		fault = x.strongRead(a, ring)
	default:
		fault = x.read(a, ring)
	}
	if fault == nil {
		return &x.rep, protocol.OK
	}
	if fault.Code != protocol.Siblings { // read has printed them
		x.fault(fault, p, ring)
	}
	return &x.rep, fault.Code
}

func (x *printer) write(a *answer, ring *hashring.Ring) *render.Fault {
	if fault := render.FromReply(a.reply); fault != nil {
		return fault
	}
	x.rep.Status = 204
	x.rep.Outcome = a.reply.Outcome
	if isStrong(a) {
		x.strongWrite(a)
	} else {
		x.eventualWrite(a)
	}
	x.common(a.reply, ring)
	return nil
}

func (x *printer) eventualWrite(a *answer) {
	x.rep.HasETag = true
	x.rep.ETag = a.reply.Object.Hash()
	if a.p.op == protocol.OpIncrement {
		x.rep.Status = 200
		x.count(a.reply)
	}
}

func (x *printer) read(a *answer, ring *hashring.Ring) *render.Fault {
	p := a.p
	v, fault := render.Present(a.reply, a.reply.AtMS, p.req.IfNoneMatch, p.req.Newest, &x.scratch)
	if fault != nil && fault.Code != protocol.Siblings {
		return fault
	}
	r := &x.rep
	r.Status = uint16(v.Status)
	r.HasETag = true
	r.ETag = v.Hash
	if v.Siblings > 1 {
		r.Siblings = uint32(v.Siblings)
	}
	if fault != nil {
		// Frames report siblings as status 300 without an error code, not as HTTP's 409.
		r.Status = 300
		x.siblings(fault.Siblings)
	} else if s := v.Value; s != nil {
		r.ContentType = render.ContentTypeOf(s)
		r.Size = uint64(len(s.Value))
		r.Value = s.Value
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
		x.values = append(x.values, protocol.Sibling{
			Actor:       uint64(s.Dot.Actor),
			Counter:     s.Dot.Counter,
			HLC:         uint64(s.HLC),
			ContentType: s.ContentType,
			Value:       s.Value,
		})
	}
	x.rep.Values = x.values
}

func (x *printer) ring(a *answer, ring *hashring.Ring) {
	r := &x.rep
	r.Status = 304
	if a.body != nil {
		r.Status = 200
		r.ContentType = "application/json"
		r.Size = uint64(len(a.body))
		r.Value = a.body
	}
	x.local(ring)
}

// fault sets the fields that correspond to an HTTP problem document.
func (x *printer) fault(f *render.Fault, p *pending, ring *hashring.Ring) {
	row := f.Code.Info()
	r := &x.rep
	*r = protocol.Reply{
		RequestID:  p.req.ID,
		Status:     uint16(row.Status),
		Outcome:    f.Outcome(p.op.Writes()),
		Retryable:  row.Retryable,
		Code:       row.Name,
		Detail:     f.Detail,
		RetryAfter: f.RetryAfter(),
		Quorum:     f.HasQuorum(),
	}
	if f.Code == protocol.PreconditionFailed { // the client may have read its ETag through a proxy
		r.Detail = cmp.Or(render.RewrittenETag(p.req.IfMatch), r.Detail)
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

// common sets the fields that every reply of a shard has.
func (x *printer) common(rep *step.Reply, ring *hashring.Ring) {
	r := &x.rep
	if !rep.Context.IsZero() {
		x.token = rep.Context.AppendToken(x.token[:0])
		r.ContextBuffer = x.token
	}
	r.Receipt = rep.Receipt
	if rep.RingVersion == 0 {
		x.local(ring)
		return
	}
	r.RingVersion = rep.RingVersion
	r.HasPlace = true
	r.Epoch = rep.Epoch
	r.Partition = rep.Partition
	r.ServedBy = x.self.NodeName(ring, rep.ServedBy)
}

// local sets the fields of a reply that this node produced by itself.
func (x *printer) local(ring *hashring.Ring) {
	if ring != nil {
		x.rep.RingVersion = ring.Version
	}
	x.rep.ServedBy = x.self.Node
}

// Printer converts the replies of shards to client replies without a connection. The simulator uses it.
type Printer struct {
	x printer
	p pending
}

// Print returns the reply that a client of self would get for op on a bucket of the given mode. It is
// valid until the next call.
func (p *Printer) Print(op protocol.Op, mode hashring.Mode, rep *step.Reply, self *render.Self, ring *hashring.Ring) *protocol.Reply {
	p.x.self = self
	p.p.op = op
	p.p.mode = mode
	out, _ := p.x.print(&answer{p: &p.p, reply: rep}, ring)
	return out
}
