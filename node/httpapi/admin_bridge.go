package httpapi

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/gorilla/mux"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/httpapi/internal/adminapi"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// maxControlBody bounds the JSON of a control request.
const maxControlBody = 64 << 10

func (a *apiHandler) adminRoutes(m *mux.Router) {
	for _, r := range adminapi.Routes(a.Admin) {
		m.Handle(r.Path, a.endpoint(endpoint{get: bridge(r.Get), post: bridge(r.Post), patch: bridge(r.Patch), delete: bridge(r.Delete)}))
	}
}

func (c *call) bucketName() (string, *render.Fault) { return parseBucket(mux.Vars(c.r)["bucket"]) }

func bridge(w *web.Operation) *operation {
	if w == nil {
		return nil
	}
	needs := map[web.Need]need{web.NeedAnyVerb: needAnyVerb, web.NeedBucketAdmin: needBucketAdmin, web.NeedAdmin: needAdmin,
		web.NeedMetrics: needMetrics, web.NeedRead: needRead}
	o := &operation{name: op(slices.Index(opNames[:], string(w.Label))), needs: needs[w.Needs], hasBody: w.HasBody}
	for _, name := range w.Params {
		p, _ := findParam(string(name))
		o.params |= paramSet(p)
	}
	o.run = func(c *call) {
		if f := w.Run(&web.Call{Exchange: bridged{c}, Query: bridged{c}}); f != nil {
			c.fail(f)
		}
	}
	return o
}

type bridged struct{ c *call }

func (b bridged) Context() context.Context               { return b.c.ctx }
func (b bridged) Started() time.Time                     { return b.c.start }
func (b bridged) Var(name string) string                 { return mux.Vars(b.c.r)[name] }
func (b bridged) Bucket() (string, *render.Fault)        { return parseBucket(b.Var("bucket")) }
func (b bridged) HasHeader(name string) bool             { return len(b.c.h.Values(name)) > 0 }
func (b bridged) HasBody() bool                          { return b.c.length != 0 }
func (b bridged) Decode(v any) *render.Fault             { return b.c.decode(v, maxControlBody) }
func (b bridged) DecodeOptional(v any) *render.Fault     { return b.c.decodeOptional(v, maxControlBody) }
func (b bridged) SetHeader(name, value string)           { b.c.w.Header()[name] = []string{value} }
func (b bridged) NoStore()                               { b.c.w.Header()[hdrCacheControl] = valNoStore }
func (b bridged) PartlyApplied()                         { b.c.changed = true }
func (b bridged) PermitBucket(name string) *render.Fault { return b.c.permitBucket(name) }
func (b bridged) MayUse(name string) bool                { return b.c.mayUse(name) }
func (b bridged) Permit(req *step.Request) *render.Fault { return b.c.permit(req) }
func (b bridged) AuditTarget(name string)                { b.c.action.Target = name }
func (b bridged) Key() ([]byte, *render.Fault)           { return b.c.queryKey() }

func (b bridged) SingleHeader(name string) (string, bool, *render.Fault) { return one(b.c.h, name) }

func (b bridged) Find(name string) (*hashring.Bucket, *hashring.Ring, *render.Fault) {
	return b.c.find(name)
}

func (b bridged) Get(name web.Param) (string, bool) {
	p, _ := findParam(string(name))
	return b.c.q.get(p)
}

func (b bridged) Timeout() (time.Duration, *render.Fault) {
	v, given, f := one(b.c.h, hdrTimeout)
	if f != nil || !given {
		return 0, f
	}
	return parseTimeout(v)
}

func (b bridged) JSON(status int, v any) *render.Fault {
	b.c.json(status, v)
	return nil
}

func (b bridged) NoContent() *render.Fault {
	h := b.c.headers()
	b.c.localHeaders(h)
	b.c.send(http.StatusNoContent, h, nil)
	return nil
}

func (b bridged) RequireCredentials() *render.Fault {
	switch {
	case b.c.who == nil:
		return render.Refuse(protocol.NotSupported, "tokens need a node that was started with --trust")
	case b.c.who.Anonymous():
		return b.c.refuse(&access.Refusal{Reason: access.Unauthenticated, Detail: "tokens are managed only over TLS, with an admin certificate or token"})
	}
	return nil
}
