package httpapi

import (
	"net/http"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// strongParams returns the conditions of an operation on a strong bucket.
func (o *batchOperation) strongParams() (a render.StrongParams, f *render.Fault) {
	if o.Context != nil {
		a.Token = "context"
	}
	for _, tag := range []struct {
		from *string
		to   *string
	}{{o.IfMatch, &a.IfMatch}, {o.IfNoneMatch, &a.IfNoneMatch}} {
		if tag.from == nil {
			continue
		}
		if *tag.to = *tag.from; *tag.to == "" {
			return a, render.Refuse(protocol.InvalidArgument, "if_match and if_none_match must be * or quoted ETags")
		}
	}
	return a, nil
}

// strong sets the conditions and the id of an operation on a strong bucket.
func (b *batchRun) strong(i int, req *step.Request, o *batchOperation) *render.Fault {
	a, f := o.strongParams()
	if f != nil {
		return f
	}
	if a.IdempotencyKey = b.key(i, o); o.IdempotencyKey != "" && !protocol.ValidIdempotencyKey(o.IdempotencyKey) {
		return render.Refuse(protocol.InvalidArgument, "idempotency_key must be a UUIDv7 or UNIX_MS-RANDOM, at most 256 characters")
	}
	req.ID = randomID()
	return a.Fill(req)
}

// showStrong records the result of a request to a strong bucket.
func (b *batchRun) showStrong(res *batchResult, req *step.Request, rep *step.Reply) {
	if req.Op != protocol.OpGet {
		if res.Status = http.StatusNoContent; render.Created(req) {
			res.Status = http.StatusCreated
		}
		if rep.Strong != nil {
			res.ETag = render.VersionETag(rep.Strong.Version)
		}
		return
	}
	if s := rep.Strong; s != nil {
		res.TTLMS = s.TTL.Milliseconds()
		if res.Consistency = s.Level.String(); s.Level == protocol.LevelStale {
			res.Stale = string(render.AppendStale(nil, s))
		}
	}
	v, f := b.c.presentStrong(rep)
	if f != nil {
		b.fail(res, f)
		return
	}
	res.Status, res.ETag, res.ContentType, res.Value = http.StatusOK, render.VersionETag(v.Version), render.StrongContentType(v.Value), v.Value.Data
	if res.Value == nil {
		res.Value = []byte{}
	}
}
