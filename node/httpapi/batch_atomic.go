package httpapi

import (
	"net/http"
	"strconv"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// atomic runs a batch as one request. It has a result for each operation if it succeeds, and otherwise one
// problem.
func (b *batchRun) atomic(ops []batchOperation) {
	c, req := b.c, b.base
	if !c.strong() {
		c.fail(render.Refuse(protocol.AtomicNeedsTag, "an atomic batch needs a strong bucket that was created with tags"))
		return
	}
	b.begin(len(ops))
	steps := make([]step.Request, len(ops))
	for i := range ops {
		b.results[i].Key, b.results[i].Key64 = ops[i].Key, ops[i].Key64
		if f := b.step(&steps[i], &ops[i]); f != nil {
			f.Detail = "operation " + strconv.Itoa(i) + ": " + f.Detail
			c.failAt(f, ops, i)
			return
		}
	}
	req.Atomic(steps)
	if c.write = req.IsWrite(); !c.write {
		req.StrongID = strong.RequestID{}
	}
	switch rep := c.do(c.ctx, &req); {
	case rep.Code == protocol.OK:
		for i := range steps {
			b.showStep(i, &steps[i], rep)
		}
		c.json(http.StatusOK, batchReply{b.results})
	case rep.Strong != nil:
		c.failAt(render.FromReply(rep), ops, int(rep.Strong.Count))
	default:
		c.fail(render.FromReply(rep))
	}
}

// step validates one operation of an atomic batch and fills in its step.
func (b *batchRun) step(req *step.Request, o *batchOperation) (f *render.Fault) {
	*req = step.Request{Op: protocol.OpPut, Bucket: b.base.Bucket}
	if req.Key, f = jsonKey(o.Key, o.Key64); f != nil {
		return f
	}
	switch o.Op {
	case "put", "delete":
		f = b.fill(req, o)
	case "get", "check":
		if req.Op = protocol.OpGet; o.Op == "check" {
			req.Op = protocol.OpCheck
		}
		if o.Value != nil || o.ContentType != "" || o.expires() {
			f = render.Refuse(protocol.InvalidArgument, "a "+o.Op+" must not have a value, content_type or ttl_ms")
		}
	default:
		f = render.Refuse(protocol.InvalidArgument, "op must be put, delete, get or check")
	}
	if f != nil {
		return f
	}
	a, f := o.strongParams()
	switch {
	case f != nil:
		return f
	case o.IdempotencyKey != "":
		return render.Refuse(protocol.InvalidArgument, "an atomic batch has one idempotency key, in the Idempotency-Key header")
	case o.Op == "check" && a.IfMatch == "" && a.IfNoneMatch == "":
		return render.Refuse(protocol.InvalidArgument, "a check needs if_match or if_none_match")
	}
	if f = a.FillStep(req); f != nil {
		return f
	}
	return b.c.permit(req)
}

// showStep records the result of step i of a batch that has succeeded.
func (b *batchRun) showStep(i int, req *step.Request, rep *step.Reply) {
	res, s := &b.results[i], rep.Strong
	switch {
	case req.Op == protocol.OpCheck:
		res.Status = http.StatusNoContent
	case req.Op != protocol.OpGet:
		b.showStrong(res, req, rep)
	case s.Again && s.Values[i] == nil:
		b.fail(res, render.Refuse(protocol.Conflict, "an earlier attempt has applied the batch, and what it read of this key is no longer known"))
	default:
		b.showStrong(res, req, &step.Reply{Strong: &step.StrongReply{Value: s.Values[i], TTL: step.Remaining(s.Values[i].Expiry(), rep.LatestMS)}})
	}
	if res.Problem != nil {
		res.Problem.Outcome = "" // the batch has been applied
		return
	}
	res.Receipt = rep.Receipt.String()
}

// failAt answers with a problem that names the operation which caused it.
func (c *call) failAt(f *render.Fault, ops []batchOperation, operation int) {
	p := c.problem(f)
	if operation >= 0 && operation < len(ops) {
		p.nameRewrittenETag(ops[operation].ifMatch())
	}
	p.Operation = &operation
	c.failWith(f, p)
}

// gets returns the keys as the operations of a batch.
func (m *multiGetBody) gets() (ops []batchOperation) {
	for i := range m.Keys {
		ops = append(ops, batchOperation{Op: "get", Key: &m.Keys[i]})
	}
	for _, key := range m.Keys64 {
		ops = append(ops, batchOperation{Op: "get", Key64: key})
	}
	return ops
}
