package httpapi

import (
	"net/http"

	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// clearResult leaves only its key in the result of operation i.
func (b *batchCall) clearResult(i int) {
	b.results[i] = protocol.BatchResult{Key: b.ops[i].Key, Key64: b.ops[i].Key64}
}

// Answered implements batch.Operations.
func (b *batchCall) Answered(i int, req *step.Request, rep *step.Reply) (valueBytes int, served bool) {
	result := &b.results[i]
	if fault := b.show(result, req, rep); fault != nil {
		b.Refused(i, fault)
	}
	valueBytes = render.ValueBytes(result.Value, result.Siblings)
	if valueBytes == 0 {
		return 0, result.Status < http.StatusInternalServerError
	}
	if fault := b.call.Answer.Charge(valueBytes); fault != nil {
		b.clearResult(i)
		b.Refused(i, fault)
		return 0, false
	}
	return valueBytes, true
}

// Refused implements batch.Operations. It also records a fault in the reply to an operation.
func (b *batchCall) Refused(i int, fault *render.Fault) {
	problem := b.problem(i, fault)
	result := &b.results[i]
	result.Status = problem.Status
	result.Problem = problem
	result.ETag = fault.ETag
	result.Context = problem.Context
	if len(fault.Siblings) > 0 {
		result.Count = len(fault.Siblings)
		result.Receipt = fault.Reply.Receipt.String()
		result.Siblings = problem.Siblings
		problem.Siblings = nil
	}
}

// problem returns the document for a fault of operation i.
func (b *batchCall) problem(i int, fault *render.Fault) *protocol.Problem {
	problem := b.call.Problem(fault)
	web.BlameProxy(problem, etagMember(b.ops[i].IfMatch))
	return problem
}

// show fills in a result from a reply, or returns the fault that belongs there.
func (b *batchCall) show(result *protocol.BatchResult, req *step.Request, rep *step.Reply) *render.Fault {
	if fault := render.FromReply(rep); fault != nil {
		return fault
	}
	if b.call.Strong() {
		result.Receipt = rep.Receipt.String()
		return showStrongResult(result, req, rep)
	}
	if req.Op.Writes() {
		result.Status = http.StatusNoContent
	} else if fault := showEventualValue(result, req, rep); fault != nil {
		return fault
	}
	result.ETag = protocol.ETag(rep.Object.Hash())
	result.Context = rep.Context.Token()
	result.Receipt = rep.Receipt.String()
	return nil
}

func showEventualValue(result *protocol.BatchResult, req *step.Request, rep *step.Reply) *render.Fault {
	var scratch render.Scratch
	view, fault := render.Present(rep, rep.AtMS, "", req.Newest, &scratch)
	if fault != nil {
		return fault
	}
	result.Status = http.StatusOK
	result.ContentType = render.ContentTypeOf(view.Value)
	result.Value = render.PresentValue(view.Value.Value)
	if view.Siblings > 1 {
		result.Count = view.Siblings
	}
	return nil
}

func showStrongResult(result *protocol.BatchResult, req *step.Request, rep *step.Reply) *render.Fault {
	if req.Op.Writes() {
		result.Status = writeStatus(req)
		if rep.Strong != nil {
			result.ETag = render.VersionETag(rep.Strong.Version)
		}
		return nil
	}
	if read := rep.Strong; read != nil {
		result.TTLMS = read.TTL.Milliseconds()
		result.Consistency = read.Level.String()
		if read.Level == protocol.LevelStale {
			result.Stale = string(render.AppendStale(nil, read))
		}
	}
	view, fault := render.PresentStrong(rep, "", "")
	if fault != nil {
		return fault
	}
	result.Status = http.StatusOK
	result.ETag = render.VersionETag(view.Version)
	result.ContentType = render.StrongContentType(view.Value)
	result.Value = render.PresentValue(view.Value.Data)
	return nil
}
