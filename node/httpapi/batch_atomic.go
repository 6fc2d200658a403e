package httpapi

import (
	"net/http"
	"strconv"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// runAtomic runs a batch as one request. It has a result for each operation if it succeeds, and otherwise one problem.
func (b *batchCall) runAtomic() *render.Fault {
	c := b.call
	if !c.Strong() {
		return render.Refuse(protocol.AtomicNeedsTag, "an atomic batch needs a strong bucket that was created with tags")
	}
	steps := make([]step.Request, len(b.ops))
	for i := range steps {
		if fault := b.parseStep(&b.ops[i], &steps[i]); fault != nil {
			fault.Detail = "operation " + strconv.Itoa(i) + ": " + fault.Detail
			return b.failAt(i, fault)
		}
	}
	req := b.shared
	if fault := c.Visit.Bind(req, b.bucket, b.ring); fault != nil {
		return fault
	}
	req.Atomic(steps)
	c.SetWrite(req.IsWrite())
	if !req.IsWrite() {
		req.StrongID = strong.RequestID{}
	}

	rep := c.Do(req)
	if fault := render.FromReply(rep); fault != nil {
		if rep.Strong == nil {
			return fault
		}
		return b.failAt(int(rep.Strong.Count), fault)
	}
	for i := range steps {
		b.showStep(i, &steps[i], rep)
	}
	return c.JSON(http.StatusOK, protocol.BatchReply{Results: b.results})
}

// parseStep fills in a step from an operation, and has the gate validate it.
func (b *batchCall) parseStep(op *protocol.BatchOperation, req *step.Request) *render.Fault {
	req.Bucket = b.bucket.Name
	if fault := parseOperation(op, req); fault != nil {
		return fault
	}
	if op.IdempotencyKey != "" {
		return invalid("an atomic batch has one idempotency key, in the Idempotency-Key header")
	}
	if req.Op == protocol.OpCheck && req.IfMatch == "" && req.IfNoneMatch == "" {
		return invalid("a check needs if_match or if_none_match")
	}
	if fault := b.call.Visit.Check(req); fault != nil {
		return fault
	}
	if fault := validate.Step(req); fault != nil {
		return fault
	}
	return b.complete(req)
}

// showStep records the result of step i of a batch that has succeeded.
func (b *batchCall) showStep(i int, req *step.Request, rep *step.Reply) {
	result := &b.results[i]
	var fault *render.Fault
	switch {
	case req.Op == protocol.OpCheck:
		result.Status = http.StatusNoContent
	case req.Op.Writes():
		fault = showStrongResult(result, req, rep)
	case rep.Strong.Again && rep.Strong.Values[i] == nil:
		fault = render.Refuse(protocol.Conflict,
			"an earlier attempt has applied the batch, and what it read of this key is no longer known")
	default:
		value := rep.Strong.Values[i]
		read := &step.StrongReply{Value: value, TTL: step.Remaining(value.Expiry(), rep.LatestMS)}
		fault = showStrongResult(result, req, &step.Reply{Strong: read})
	}
	if fault != nil {
		b.Refused(i, fault)
		result.Problem.Outcome = "" // the batch has been applied
		return
	}
	result.Receipt = rep.Receipt.String()
}

// failAt responds with a problem that names the operation which caused it.
func (b *batchCall) failAt(i int, fault *render.Fault) *render.Fault {
	if i < 0 || i >= len(b.ops) { // the number has come from another node
		return fault
	}
	problem := b.problem(i, fault)
	problem.Operation = &i
	return b.call.FailWith(fault, problem)
}
