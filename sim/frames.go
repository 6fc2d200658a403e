package sim

import (
	"bytes"
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/frames"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// framesClient passes client traffic through the frames protocol, as the Go client does. Each request goes
// through the codec and validation before a node sees it. Each reply is encoded, decoded and compared with
// the original. The ground truth checks use the original, which includes details that clients never see,
// such as tombstones.
type framesClient struct {
	texts   protocol.TextCache
	reply   protocol.Reply
	printer frames.Printer
	self    render.Self
	buf     []byte
}

// byFrames reports whether c uses frames. Requests that frames cannot express and the simulator's own
// reads do not.
func (l *load) byFrames(c *call) bool {
	return c.req.Op.InFrames() && c.req.PW >= 0 && c.client.id < max(1, len(l.clients))
}

// carry returns the request as the node would decode it.
func (l *load) carry(w *World, c *call) *step.Request {
	f, req := &l.frames, c.req
	if !l.byFrames(c) {
		return req
	}
	q := l.asFrame(c)
	b := protocol.AppendRequest(make([]byte, 0, protocol.RequestSize(&q)), &q) // the node keeps it
	out := &step.Request{ID: req.ID}
	if err := protocol.DecodeRequest(b, &out.Request, &f.texts); err != nil {
		w.violate(Violation{Check: "frames", Kind: "CODEC", Detail: fmt.Sprintf("a request does not decode: %v", err)})
		return req
	}
	fault := validate.Request(out)
	if fault == nil {
		fault = validate.ForBucket(out, &hashring.Bucket{Mode: c.mode()}, nil) // the mode is enough to resolve "all"
	}
	if fault == nil && out.Op == protocol.OpPut {
		fault = validate.Value(out, protocol.MaxValue)
	}
	if fault != nil {
		w.violate(Violation{Check: "frames", Kind: "REFUSED", Detail: fmt.Sprintf("op %d is refused: %v", req.Op, fault)})
		return req
	}
	out.Waiter = req.Waiter
	out.Idempotent = req.Idempotent // the simulator gives eventual writes their ids directly
	return out
}

func (c *call) mode() hashring.Mode {
	if c.strong != nil {
		return hashring.Strong
	}
	return hashring.Eventual
}

// asFrame returns the request as a client would encode it.
func (l *load) asFrame(c *call) protocol.Request {
	req := c.req
	q := protocol.Request{
		Op:          req.Op,
		Bucket:      req.Bucket,
		Key:         req.Key,
		Value:       req.Value,
		ContentType: req.ContentType,
		PW:          req.PW,
		Sloppy:      req.Sloppy,
		TTL:         req.TTL,
		Timeout:     req.Timeout,
		OwnerOnly:   req.OwnerOnly,
	}
	if c.strong != nil {
		l.strongFrame(&q, req)
		return q
	}
	n, count := &q.W, req.W
	if req.Op == protocol.OpGet {
		n, count = &q.R, req.R
	}
	if count == protocol.All {
		q.Consistency = "all"
	} else {
		*n = count
	}
	q.Delta, q.IdempotencyKey = req.Delta, l.keyTexts[req.StrongID]
	if req.HasContext {
		q.ContextToken = req.Context.Token()
	}
	if req.HasAfter {
		q.AfterToken = req.After.Token()
	}
	return q
}

// strongFrame fills in the fields for a strong bucket.
func (l *load) strongFrame(q *protocol.Request, req *step.Request) {
	if req.Level != protocol.LevelDefault {
		q.Consistency = req.Level.String()
	}
	q.Delta = req.Delta
	q.IfMatch = render.VersionETag(req.If.IfMatch)
	q.IdempotencyKey = l.keyTexts[req.StrongID]
	if req.If.IfNoneMatch {
		q.IfNoneMatch = "*"
	}
}

// carryBack checks that a reply survives encoding and decoding.
func (l *load) carryBack(w *World, n *node, c *call, r *step.Reply) {
	if !l.byFrames(c) {
		return
	}
	f, op := &l.frames, c.req.Op
	f.self = render.Self{SID: n.sid, Node: n.name}
	f.buf = protocol.AppendReply(f.buf[:0], f.printer.Print(op, c.mode(), r, &f.self, n.ring))
	err := protocol.DecodeReply(f.buf, &f.reply)
	if err == nil {
		err = sameReply(&f.reply, r, r.AtMS)
	}
	if err != nil {
		w.violate(Violation{Check: "frames", Kind: "CODEC", Detail: fmt.Sprintf("the reply to op %d, %v: %v", c.req.Op, r.Code, err)})
	}
}

// sameReply compares a decoded reply with the node's original.
func sameReply(got *protocol.Reply, r *step.Reply, wall int64) error {
	code := r.Code.String()
	switch {
	case r.Code == protocol.OK && got.Code == "", got.Code == code:
	case r.Code == protocol.OK && got.Code == protocol.KeyNotFound.String(): // no sibling is live
	default:
		return fmt.Errorf("the code decodes as %q", got.Code)
	}
	if r.Outcome != protocol.OutcomeNone && got.Outcome != r.Outcome { // refused reads get an outcome only in the frame
		return fmt.Errorf("outcome %v decodes as %v", r.Outcome, got.Outcome)
	}
	// 0: the shard has no ring yet, so the frame carries the node's
	if got.Receipt != r.Receipt || got.RingVersion != r.RingVersion && r.RingVersion != 0 {
		return fmt.Errorf("receipt %v of ring %d decodes as %v of ring %d", r.Receipt, r.RingVersion, got.Receipt, got.RingVersion)
	}
	if r.Strong != nil {
		return sameStrong(got, r)
	}
	if !r.Context.IsZero() || got.Context != "" {
		c, err := version.ParseContext(got.Context)
		if err != nil || c.Bucket != r.Context.Bucket || c.KeyHash != r.Context.KeyHash || c.HLC != r.Context.HLC ||
			!c.Seen.Equal(r.Context.Seen) {
			return fmt.Errorf("context %v decodes as %v (%v)", r.Context, c, err)
		}
	}
	if got.Status != 200 && got.Status != 300 {
		return nil
	}
	if r.Outcome == protocol.Applied { // an increment
		if sum := r.Object.Counter().Sum(); !got.Strong.Counted || got.Strong.Count != sum.Low {
			return fmt.Errorf("count %v decodes as %d", sum, got.Strong.Count)
		}
		return nil
	}
	live := r.Object.Live(wall)
	if got.Status == 200 {
		if len(live) != 1 || !bytes.Equal(got.Value, live[0].Value) {
			return fmt.Errorf("decoded one value of %d bytes, which does not match the %d sent", len(got.Value), len(live))
		}
		return nil
	}
	if len(got.Values) != len(live) {
		return fmt.Errorf("decoded %d values, want %d", len(got.Values), len(live))
	}
	for i, v := range got.Values {
		if dot := live[i].Dot; uint64(dot.Actor) != v.Actor || dot.Counter != v.Counter || !bytes.Equal(v.Value, live[i].Value) {
			return fmt.Errorf("value %d does not match sibling %v", i, dot)
		}
	}
	return nil
}

// sameStrong is sameReply for a strong bucket.
func sameStrong(got *protocol.Reply, r *step.Reply) error {
	want, value := *r.Strong, []byte(nil)
	if r.Outcome == protocol.OutcomeNone { // a read returns the version of the live value
		want.Version = (strong.Version{})
		if want.Value.Live() {
			want.Version, value = want.Value.Version, want.Value.Data
		}
		if want.Level == protocol.LevelDefault {
			want.Level = protocol.LevelLeader
		}
		if r.Code != protocol.OK && r.Code != protocol.KeyNotFound {
			want.Version, value = strong.Version{}, nil
		}
	} else if r.Code != protocol.OK && r.Code != protocol.PreconditionFailed {
		want.Version = strong.Version{}
	}
	s := &got.Strong
	switch {
	case strong.Version(s.Version) != want.Version:
		return fmt.Errorf("version %v decodes as %v", want.Version, s.Version)
	case !bytes.Equal(got.Value, value):
		return fmt.Errorf("a value of %d bytes decodes as a different one of %d", len(value), len(got.Value))
	case r.Outcome == protocol.OutcomeNone &&
		(s.Level != want.Level || s.Hot != want.Hot || s.TTL != want.TTL || s.Stale && s.Applied != want.Applied ||
			s.Stale != (want.Level == protocol.LevelStale)):
		return fmt.Errorf("a read of level %d at index %d decodes as level %d at index %d", want.Level, want.Applied, s.Level, s.Applied)
	case r.Outcome == protocol.Applied && (s.Again != want.Again || s.Counted && s.Count != want.Count):
		return fmt.Errorf("count %d (again: %v) decodes as %d (%v)", want.Count, want.Again, s.Count, s.Again)
	}
	return nil
}
