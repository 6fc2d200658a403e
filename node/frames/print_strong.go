package frames

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// isStrong reports whether the reply is for a strong bucket.
func isStrong(a *answer) bool { return a.p.mode == hashring.Strong || a.reply.Strong != nil }

// strongWrite sets the result of a strong write.
func (x *printer) strongWrite(a *answer) {
	r, s := &x.rep, a.reply.Strong
	if render.Created(&a.p.req) {
		r.Status = 201
	}
	if a.p.op == protocol.OpIncrement {
		r.Status = 200
	}
	if s != nil {
		r.Strong.Version, r.Strong.Again = protocol.Version(s.Version), s.Again
	}
	if s != nil && a.p.op == protocol.OpIncrement { // no other write may show the count of a remembered outcome
		r.Strong.Counted, r.Strong.Count = true, s.Count
	}
}

// strongRead sets the result of a strong read. A counter is returned both as text and as a number.
func (x *printer) strongRead(a *answer, ring *hashring.Ring) *render.Fault {
	v, fault := render.PresentStrong(a.reply, a.p.req.IfMatch, a.p.req.IfNoneMatch)
	if fault != nil {
		return fault
	}
	r := &x.rep
	r.Status, r.Strong.Version = uint16(v.Status), protocol.Version(v.Version)
	x.label(a.reply)
	if v.Value != nil {
		r.ContentType, r.Size = render.StrongContentType(v.Value), uint64(len(v.Value.Data))
		r.Strong.Count, r.Strong.Counted = render.Counter(v.Value)
		if a.p.op != protocol.OpHead {
			r.Value = v.Value.Data
		}
	}
	x.common(a.reply, ring)
	return nil
}

// label sets the consistency level at which a strong read was served.
func (x *printer) label(rep *step.Reply) {
	s := rep.Strong
	if s == nil {
		return
	}
	to := &x.rep.Strong
	to.Hot, to.TTL = s.Hot, s.TTL
	to.Level = s.Level
	if s.Level == protocol.LevelDefault {
		to.Level = protocol.LevelLeader
	}
	to.Stale = s.Level == protocol.LevelStale
	if to.Stale {
		to.Applied = s.Applied
	}
}
