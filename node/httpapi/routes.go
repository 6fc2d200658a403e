package httpapi

import (
	"net/http"
	"net/http/pprof"
	"slices"
	"strings"

	"github.com/gorilla/mux"

	"github.com/quoratedb/quorate/node/httpapi/internal/adminapi"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/snapshot"
	"github.com/quoratedb/quorate/protocol"
)

// Parameters that several operations share.
var (
	readParams  = web.Params(web.ParamR, web.ParamConsistency, web.ParamSloppy)
	writeParams = web.Params(web.ParamW, web.ParamPW, web.ParamConsistency, web.ParamSloppy)
	key64       = web.Params(web.ParamKey64)
	resolve     = web.Params(web.ParamResolve)
	ttl         = web.Params(web.ParamTTL)
)

// newRouter matches raw paths, including escapes and double slashes, since cleaning would redirect one key to another.
func (s *Server) newRouter(routes []web.Route) *mux.Router {
	router := mux.NewRouter().UseEncodedPath().SkipClean(true)
	for _, route := range routes {
		matcher := router.Handle(route.Path, s.port.Handler(route))
		if route.When != nil {
			matcher.MatcherFunc(func(r *http.Request, _ *mux.RouteMatch) bool { return route.When(r) })
		}
	}
	router.NotFoundHandler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.port.TurnAway(w, r, render.Refuse(protocol.NotFound, "no such route; /openapi.json lists them all"))
	})
	return router
}

// routes lists all routes. The router tries them in this order, so those of keys come first.
func (s *Server) routes() []web.Route {
	routes := slices.Concat(s.keyRoutes(), s.bucketRoutes(), adminapi.Routes(s.opts.Admin), s.backupRoutes(), s.nodeRoutes())
	if s.opts.Profile {
		routes = append(routes, profileRoutes()...)
	}
	return routes
}

// keyOperations returns a route without a path.
func (s *Server) keyOperations() web.Route {
	return web.Route{
		Get:    &web.Operation{Label: web.LabelGet, Needs: web.NeedRead, Params: readParams | resolve | key64, Run: get},
		Put:    &web.Operation{Label: web.LabelPut, Needs: web.NeedWrite, Params: writeParams | ttl | key64, HasBody: true, Run: s.put},
		Delete: &web.Operation{Label: web.LabelDelete, Needs: web.NeedWrite, Params: writeParams | key64, Run: remove},
	}
}

// keyRoutes are the routes for one key. Each has a second path for a key in key64.
func (s *Server) keyRoutes() []web.Route {
	counters := web.Route{
		Get: &web.Operation{Label: web.LabelCounter, Needs: web.NeedRead, Params: readParams | key64, Run: readCounter},
		Post: &web.Operation{
			Label:   web.LabelCounter,
			Needs:   web.NeedWrite,
			Params:  writeParams | ttl | key64,
			HasBody: true,
			Run:     increment,
		},
	}
	expiry := web.Route{Post: &web.Operation{Label: web.LabelExpire, Needs: web.NeedWrite, Params: ttl | key64, Run: expire}}
	inspection := web.Route{Get: &web.Operation{Label: web.LabelInspect, Needs: web.NeedRead, Params: key64, Run: s.inspect}}
	byKey64 := s.keys
	byKey64.When = func(r *http.Request) bool { return actionOf(r) == "" && hasKey64(r.URL.RawQuery) }

	return slices.Concat(
		at(s.keys, "/v1/kv/{bucket:[^/]*}/{key:.*}", "/keys/{key:.*}", "/keys"),
		at(byKey64, bucketPath),
		at(counters, "/v1/counter/{bucket:[^/]*}/{key:.*}", "/v1/counter/{bucket:[^/]*}"),
		at(expiry, "/v1/expire/{bucket:[^/]*}/{key:.*}", "/v1/expire/{bucket:[^/]*}"),
		at(inspection, "/v1/inspect/{bucket:[^/]*}/{key:.*}", "/v1/inspect/{bucket:[^/]*}"),
	)
}

// at returns a route at each of the paths.
func at(route web.Route, paths ...string) (routes []web.Route) {
	for _, path := range paths {
		route.Path = path
		routes = append(routes, route)
	}
	return routes
}

// bucketPath is shared by the list, :get, :batch, and a single key in key64.
const bucketPath = "/v1/kv/{bucket:[^/]*}"

// actionOf returns what follows the colon in a request for bucketPath, or "".
func actionOf(r *http.Request) string {
	_, action := web.SplitAction(r.URL.EscapedPath())
	return action
}

func actionIs(action string) func(*http.Request) bool {
	return func(r *http.Request) bool { return actionOf(r) == action }
}

func hasKey64(query string) bool {
	return strings.HasPrefix(query, "key64=") || strings.Contains(query, "&key64=")
}

// bucketRoutes are the routes for several keys of a bucket.
func (s *Server) bucketRoutes() []web.Route {
	selection := web.Params(web.ParamPrefix, web.ParamCursor, web.ParamValues)
	listParams := selection | web.Params(web.ParamStart, web.ParamEnd, web.ParamReverse, web.ParamLimit)
	watchParams := selection | web.Params(web.ParamInitial)
	return []web.Route{{
		Path: bucketPath,
		When: actionIs(""),
		Get:  &web.Operation{Label: web.LabelList, Needs: web.NeedList, Params: listParams, Run: list},
	}, {
		Path:   bucketPath,
		When:   actionIs("get"),
		Action: ":get",
		Post:   &web.Operation{Label: web.LabelMultiGet, Needs: web.NeedRead, Params: readParams | resolve, HasBody: true, Run: s.multiGet},
	}, {
		Path:   bucketPath,
		When:   actionIs("batch"),
		Action: ":batch",
		Post:   &web.Operation{Label: web.LabelBatch, Needs: web.NeedWrite, Params: writeParams, HasBody: true, Run: s.batch},
	}, {
		Path: "/v1/watch/{bucket:[^/]*}",
		Get:  &web.Operation{Label: web.LabelWatch, Needs: web.NeedList, Params: watchParams, Run: s.watch},
	}}
}

// backupRoutes are the routes of "quorate backup".
func (s *Server) backupRoutes() []web.Route {
	routes := []web.Route{{
		Path: "/v1/snapshots",
		Get:  &web.Operation{Label: web.LabelBackup, Needs: web.NeedAdmin, Run: s.snapshotSource},
	}}
	for _, kind := range []snapshot.Call{snapshot.Scan, snapshot.Read, snapshot.Restore} {
		run := func(c *web.Call) *render.Fault { return s.snapshotCall(c, kind) }
		routes = append(routes, web.Route{
			Path: "/v1/snapshots/{bucket:[^/]*}/" + string(kind),
			Post: &web.Operation{Label: web.LabelBackup, Needs: web.NeedAdmin, HasBody: true, Run: run},
		})
	}
	return routes
}

// nodeRoutes are the routes that this node answers by itself.
func (s *Server) nodeRoutes() []web.Route {
	verbose := web.Params(web.ParamVerbose)
	readiness := verbose | web.Params(web.ParamSync, web.ParamQuorum)
	console := &web.Operation{Needs: web.NeedNothing, AnyQuery: true, Run: consoleFile}
	return []web.Route{
		{Path: "/v1/cluster/ring", Get: &web.Operation{Label: web.LabelRing, Needs: web.NeedCredentials, Run: s.ring}},
		{Path: "/console/{page:.*}", Get: console},
		{Path: "/console", Get: console},
		{Path: "/livez", Get: &web.Operation{Label: web.LabelProbe, Needs: web.NeedNothing, Params: verbose, Exempt: true, Run: livez}},
		{
			Path: "/readyz",
			Get:  &web.Operation{Label: web.LabelProbe, Needs: web.NeedNothing, Params: readiness, Exempt: true, Run: s.readyz},
		},
		{Path: "/metrics", Get: &web.Operation{Label: web.LabelMetrics, Needs: web.NeedMetrics, Exempt: true, Run: s.metricsPage()}},
		{Path: "/openapi.json", Get: &web.Operation{Needs: web.NeedCredentials, Run: s.openAPI}},
	}
}

// profileRoutes serve runtime profiles under the usual paths.
func profileRoutes() []web.Route {
	page := func(handler http.HandlerFunc) *web.Operation {
		run := func(c *web.Call) *render.Fault {
			handler(c.Native())
			return nil
		}
		return &web.Operation{Needs: web.NeedAdmin, AnyQuery: true, Exempt: true, Run: run}
	}
	return []web.Route{
		{Path: "/debug/pprof/cmdline", Get: page(pprof.Cmdline)},
		{Path: "/debug/pprof/profile", Get: page(pprof.Profile)},
		{Path: "/debug/pprof/symbol", Get: page(pprof.Symbol), Post: page(pprof.Symbol)},
		{Path: "/debug/pprof/trace", Get: page(pprof.Trace)},
		{Path: "/debug/pprof/{name:.*}", Get: page(pprof.Index)},
	}
}
