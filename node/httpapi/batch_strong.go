package httpapi

import (
	"net/http"

	"github.com/quoratedb/quorate/node/api"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// strongParams returns the conditions of an operation on a strong bucket.
func (o *batchOperation) strongParams() (a api.StrongParams, f *api.Fault) {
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
			return a, api.Refuse(api.InvalidArgument, "if_match and if_none_match must be * or quoted ETags")
		}
	}
	return a, nil
}

// strong sets the conditions and the id of an operation on a strong bucket.
func (b *batchRun) strong(i int, req *step.Request, o *batchOperation) *api.Fault {
	a, f := o.strongParams()
	if f != nil {
		return f
	}
	if a.IdempotencyKey = b.key(i, o); o.IdempotencyKey != "" && !api.ValidIdempotencyKey(o.IdempotencyKey) {
		return api.Refuse(api.InvalidArgument, "idempotency_key must be a UUIDv7 or UNIX_MS-RANDOM, at most 256 characters")
	}
	req.ID = randomID()
	return a.Fill(req)
}

// showStrong records the result of a request to a strong bucket.
func (b *batchRun) showStrong(res *batchResult, req *step.Request, rep *step.Reply) {
	if req.Op != protocol.OpGet {
		if res.Status = http.StatusNoContent; api.Created(req) {
			res.Status = http.StatusCreated
		}
		if rep.Strong != nil {
			res.ETag = api.VersionETag(rep.Strong.Version)
		}
		return
	}
	if s := rep.Strong; s != nil {
		res.TTLMS = s.TTL.Milliseconds()
		if res.Consistency = api.LevelName(s.Level); s.Level == protocol.LevelStale {
			res.Stale = string(api.AppendStale(nil, s))
		}
	}
	v, f := b.c.presentStrong(rep)
	if f != nil {
		b.fail(res, f)
		return
	}
	res.Status, res.ETag, res.ContentType, res.Value = http.StatusOK, api.VersionETag(v.Version), api.StrongContentType(v.Value), v.Value.Data
	if res.Value == nil {
		res.Value = []byte{}
	}
}
