// Package adminapi is the HTTP syntax of package admin. Each handler parses a request, makes one call, and chooses
// the status of the response. Whatever else is decided here would be missing from any other way to administer a
// cluster.
package adminapi

import (
	"errors"
	"net/http"
	"time"

	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// Routes returns the routes of the administration API.
func Routes(a *admin.Admin) []web.Route {
	h := handlers{a}
	return []web.Route{
		{
			Path: "/v1/buckets",
			Get:  noBody(web.LabelBuckets, web.NeedAnyVerb, h.listBuckets),
			Post: withBody(web.LabelBuckets, web.NeedBucketAdmin, required, h.createBucket),
		},
		{
			Path:   "/v1/buckets/{bucket:[^/]*}",
			Get:    noBody(web.LabelBuckets, web.NeedAnyVerb, h.getBucket),
			Patch:  withBody(web.LabelBuckets, web.NeedBucketAdmin, required, h.updateBucket),
			Delete: noBody(web.LabelBuckets, web.NeedBucketAdmin, h.deleteBucket),
		},
		{
			Path: "/v1/tokens",
			Get:  neverAnonymous(noBody(web.LabelCluster, web.NeedAdmin, h.listTokens)),
			Post: neverAnonymous(change(required, h.createToken)),
		},
		{Path: "/v1/tokens/{id:[^/]+}", Delete: neverAnonymous(noBody(web.LabelCluster, web.NeedAdmin, h.revokeToken))},

		{Path: "/v1/cluster", Get: view(h.cluster)},
		{Path: "/v1/overview", Get: view(h.overview, web.ParamLayout)},
		{Path: "/v1/cluster/safe-to-stop", Get: view(h.safeToStop, web.ParamNodes)},
		{
			Path: "/v1/cluster/locate",
			Get:  noBody(web.LabelLocate, web.NeedRead, h.locate, web.ParamBucket, web.ParamKey, web.ParamKey64),
		},
		{Path: "/v1/hotkeys", Get: noBody(web.LabelCluster, web.NeedAdmin, h.hotKeys)},
		{Path: "/v1/hints", Get: noBody(web.LabelHints, web.NeedMetrics, h.hints, web.ParamPartition)},
		{
			Path: "/v1/repair",
			Get:  noBody(web.LabelRepair, web.NeedMetrics, h.repair),
			Post: withBody(web.LabelRepair, web.NeedAdmin, optional, h.startRepair),
		},

		{Path: "/v1/cluster/trust", Post: change(required, h.setTrust)},
		{Path: "/v1/cluster/recover", Post: change(optional, h.recover)},
		{Path: "/v1/cluster/primaries", Post: change(required, h.movePrimary)},
		{Path: "/v1/cluster/replicas", Post: change(required, h.setReplicas)},
		{Path: "/v1/cluster/home-zone", Post: change(required, h.setHomeZone)},
		{Path: "/v1/cluster/plans", Post: change(optional, h.makePlan)},
		{Path: "/v1/cluster/plans/{id:[^/]+}", Post: change(optional, h.applyPlan)},
		{Path: "/v1/operations", Get: view(h.operations)},
		{Path: "/v1/operations/{id:[^/]+}", Get: view(h.operation), Post: change(optional, h.changeOperation)},
		{Path: "/v1/nodes/{id:[^/]+}", Post: change(optional, h.changeNode)},
	}
}

// handlers has one method for each operation.
type handlers struct {
	admin *admin.Admin
}

// bodyHandler serves a request that has a JSON body. timeout is the request's Quorate-Timeout, or 0.
type bodyHandler[Body any] func(c *web.Call, timeout time.Duration, body *Body) result

// noArguments is the body of an action that takes none. A body with members is refused and not ignored: whoever
// sends {"partition": 3} does not want all moves cancelled.
type noArguments struct{}

// bodyRule says whether an empty body stands for the zero value.
type bodyRule bool

const (
	required bodyRule = false
	optional bodyRule = true
)

// view is an operation that shows the state of the cluster.
func view(handle func(*web.Call) result, params ...web.Param) *web.Operation {
	return noBody(web.LabelCluster, web.NeedMetrics, handle, params...)
}

// change is an operation of the cluster's administrator.
func change[Body any](rule bodyRule, handle bodyHandler[Body]) *web.Operation {
	return withBody(web.LabelCluster, web.NeedAdmin, rule, handle)
}

func noBody(label web.Label, needs web.Need, handle func(*web.Call) result, params ...web.Param) *web.Operation {
	run := func(c *web.Call) *render.Fault { return handle(c).send(c) }
	return &web.Operation{Label: label, Needs: needs, Params: web.Params(params...), Run: run}
}

func withBody[Body any](label web.Label, needs web.Need, rule bodyRule, handle bodyHandler[Body]) *web.Operation {
	run := func(c *web.Call) *render.Fault {
		decode := c.Decode
		if rule == optional {
			decode = c.DecodeOptional
		}
		var body Body
		if fault := decode(&body); fault != nil {
			return fault
		}
		timeout, fault := c.Timeout()
		if fault != nil {
			return fault
		}
		return handle(c, timeout, &body).send(c)
	}
	return &web.Operation{Label: label, Needs: needs, HasBody: true, Run: run}
}

// neverAnonymous makes an operation refuse callers without credentials even while the cluster accepts them. Otherwise
// anybody could make a token that still works once credentials are required.
func neverAnonymous(op *web.Operation) *web.Operation {
	run := op.Run
	op.Run = func(c *web.Call) *render.Fault {
		if fault := c.RequireCredentials(); fault != nil {
			return fault
		}
		return run(c)
	}
	return op
}

// result is a handler's response: a status and a document, unless there is an error.
type result struct {
	status int
	doc    any
	err    error
}

func ok(doc any, err error) result       { return result{http.StatusOK, doc, err} }
func created(doc any) result             { return result{http.StatusCreated, doc, nil} }
func accepted(doc any, err error) result { return result{http.StatusAccepted, doc, err} }
func noContent(err error) result         { return result{http.StatusNoContent, nil, err} }
func failed(err error) result            { return result{err: err} }

func refused(code protocol.Code, detail string) result { return failed(render.Refuse(code, detail)) }

func (r result) send(c *web.Call) *render.Fault {
	switch {
	case r.err != nil:
		return faultOf(c, r.err)
	case r.status == http.StatusNoContent:
		return c.NoContent()
	}
	return c.JSON(r.status, r.doc)
}

func faultOf(c *web.Call, err error) *render.Fault {
	if errors.Is(err, admin.ErrPartlyApplied) {
		c.PartlyApplied()
	}
	if fault, isFault := errors.AsType[*render.Fault](err); isFault {
		return fault
	}
	return render.Refuse(protocol.Internal, err.Error())
}
