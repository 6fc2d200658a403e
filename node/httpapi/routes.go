package httpapi

import (
	"cmp"
	"net/http"
	"net/http/pprof"
	"net/url"
	"regexp"
	"strings"

	"github.com/gorilla/mux"

	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// endpoint dispatches one route by method. mux is not used for this because it would try every other route
// for an unknown method, and its 405 has no Allow header.
type endpoint struct {
	a                             *apiHandler
	get, put, post, patch, delete *operation
	allow                         string
}

func (a *apiHandler) endpoint(e endpoint) *endpoint {
	e.a = a
	for _, m := range []struct {
		names string
		op    *operation
	}{{"GET, HEAD", e.get}, {"PUT", e.put}, {"POST", e.post}, {"PATCH", e.patch}, {"DELETE", e.delete}} {
		if m.op == nil {
			continue
		}
		if e.allow != "" {
			e.allow += ", "
		}
		e.allow += m.names
	}
	return &e
}

func (e *endpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var o *operation
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		o = e.get
	case http.MethodPut:
		o = e.put
	case http.MethodPost:
		o = e.post
	case http.MethodPatch:
		o = e.patch
	case http.MethodDelete:
		o = e.delete
	}
	if o == nil {
		w.Header()[hdrAllow] = []string{e.allow}
		e.a.turnAway(w, r, render.Refuse(protocol.MethodNotAllowed, "this route allows "+e.allow))
		return
	}
	e.a.newCall(w, r, o).serve()
}

// Parameters that several operations share.
var (
	readParams  = paramSet(paramR, paramConsistency, paramResolve, paramSloppy, paramKey64)
	writeParams = paramSet(paramW, paramPW, paramTTL, paramSloppy, paramConsistency, paramKey64)
)

// routes builds the router. It matches raw paths, including escapes and double slashes, since cleaning
// would redirect one key to another. The key routes come first because mux tries routes in order.
func (a *apiHandler) routes() *mux.Router {
	m := mux.NewRouter().UseEncodedPath().SkipClean(true)
	kv := a.endpoint(endpoint{
		get:    &operation{name: opGet, params: readParams, needs: needRead, run: (*call).get},
		put:    &operation{name: opPut, params: writeParams, needs: needWrite, run: (*call).put, hasBody: true},
		delete: &operation{name: opDelete, params: writeParams &^ paramSet(paramTTL), needs: needWrite, run: (*call).del},
	})
	a.fast = fastPath{a, map[string]*operation{http.MethodGet: kv.get, http.MethodHead: kv.get, http.MethodPut: kv.put, http.MethodDelete: kv.delete}}
	m.Handle("/v1/kv/{bucket:[^/]*}/{key:.*}", kv)
	m.Handle("/keys/{key:.*}", kv)
	m.Handle("/keys", kv)
	m.Handle("/v1/kv/{bucket:[^/]*}", a.bucketRoute(kv))

	m.Handle("/v1/inspect/{bucket:[^/]*}/{key:.*}", a.endpoint(endpoint{get: &operation{name: opInspect, params: paramSet(paramKey64), needs: needRead, run: (*call).inspect}}))
	m.Handle("/v1/inspect/{bucket:[^/]*}", a.endpoint(endpoint{get: &operation{name: opInspect, params: paramSet(paramKey64), needs: needRead, run: (*call).inspect}}))
	counter := a.endpoint(endpoint{
		get:  &operation{name: opCounter, params: readParams &^ paramSet(paramResolve), needs: needRead, run: (*call).counter},
		post: &operation{name: opCounter, params: writeParams, needs: needWrite, run: (*call).increment, hasBody: true},
	})
	m.Handle("/v1/counter/{bucket:[^/]*}/{key:.*}", counter)
	m.Handle("/v1/counter/{bucket:[^/]*}", counter)
	expire := a.endpoint(endpoint{post: &operation{name: opExpire, params: paramSet(paramTTL, paramKey64), needs: needWrite, run: (*call).expire}})
	m.Handle("/v1/expire/{bucket:[^/]*}/{key:.*}", expire)
	m.Handle("/v1/expire/{bucket:[^/]*}", expire)
	m.Handle("/v1/watch/{bucket:[^/]*}", a.endpoint(endpoint{get: &operation{name: opWatch, params: paramSet(paramPrefix, paramInitial, paramCursor, paramValues), needs: needList, run: (*call).watch}}))
	m.Handle("/v1/cluster/ring", a.endpoint(endpoint{get: &operation{name: opRing, needs: needCredentials, run: (*call).ring}}))
	a.adminRoutes(m)
	m.Handle("/v1/snapshots", a.endpoint(endpoint{get: &operation{name: opBackup, needs: needAdmin, run: (*call).snapshotSource}}))
	m.Handle("/v1/snapshots/{bucket:[^/]*}/scan", a.endpoint(endpoint{post: &operation{name: opBackup, needs: needAdmin, run: (*call).scanSlice, hasBody: true}}))
	m.Handle("/v1/snapshots/{bucket:[^/]*}/read", a.endpoint(endpoint{post: &operation{name: opBackup, needs: needAdmin, run: (*call).readRecords, hasBody: true}}))
	m.Handle("/v1/snapshots/{bucket:[^/]*}/restore", a.endpoint(endpoint{post: &operation{name: opBackup, needs: needAdmin, run: (*call).restoreRecords, hasBody: true}}))

	page := a.endpoint(endpoint{get: &operation{name: opOther, needs: needNothing, anyQuery: true, run: (*call).consoleFile}})
	m.Handle("/console/{page:.*}", page)
	m.Handle("/console", page)
	m.Handle("/livez", a.endpoint(endpoint{get: &operation{name: opProbe, params: paramSet(paramVerbose), needs: needNothing, run: (*call).livez, exempt: true}}))
	m.Handle("/readyz", a.endpoint(endpoint{get: &operation{name: opProbe, params: paramSet(paramVerbose, paramSync, paramQuorum), needs: needNothing, run: (*call).readyz, exempt: true}}))
	m.Handle("/metrics", a.endpoint(endpoint{get: &operation{name: opMetrics, needs: needMetrics, run: a.metricsPage(), exempt: true}}))
	m.Handle("/openapi.json", a.endpoint(endpoint{get: &operation{name: opOther, needs: needCredentials, run: (*call).openAPI}}))
	if a.Profile {
		a.profiles(m)
	}
	nameRoutes(m)
	m.NotFoundHandler = http.HandlerFunc(a.notFound)
	return m
}

// bucketEndpoints serves /v1/kv/{bucket}: the list, :get, :batch, and a single key given in key64.
type bucketEndpoints struct{ kv, list, multiGet, batch *endpoint }

func (a *apiHandler) bucketRoute(kv *endpoint) *bucketEndpoints {
	list := a.endpoint(endpoint{get: &operation{name: opList, params: paramSet(paramPrefix, paramStart, paramEnd, paramReverse, paramLimit, paramCursor, paramValues), needs: needList, run: (*call).list}})
	multiGet := a.endpoint(endpoint{post: &operation{name: opMultiGet, params: paramSet(paramR, paramConsistency, paramResolve, paramSloppy), needs: needRead, run: (*call).multiGet, hasBody: true}})
	batch := a.endpoint(endpoint{post: &operation{name: opBatch, params: paramSet(paramW, paramPW, paramSloppy, paramConsistency), needs: needWrite, run: (*call).batch, hasBody: true}})
	return &bucketEndpoints{kv, list, multiGet, batch}
}

func (b *bucketEndpoints) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, action := bucketAction(mux.Vars(r)["bucket"])
	switch {
	case action == "get":
		b.multiGet.ServeHTTP(w, r)
	case action == "batch":
		b.batch.ServeHTTP(w, r)
	case action != "":
		b.kv.a.notFound(w, r)
	case hasKey64(r.URL.RawQuery):
		b.kv.ServeHTTP(w, r)
	default:
		b.list.ServeHTTP(w, r)
	}
}

// bucketAction splits "bucket:action", even if the client escaped the colon.
func bucketAction(path string) (bucket, action string) {
	if text, err := url.PathUnescape(path); err == nil {
		if bucket, action, ok := strings.Cut(text, ":"); ok {
			return bucket, action
		}
	}
	return path, ""
}

func hasKey64(raw string) bool {
	return strings.HasPrefix(raw, "key64=") || strings.Contains(raw, "&key64=")
}

func (a *apiHandler) notFound(w http.ResponseWriter, r *http.Request) {
	a.turnAway(w, r, render.Refuse(protocol.NotFound, "no such route; /openapi.json lists them all"))
}

// turnAway answers a request that matches no operation.
func (a *apiHandler) turnAway(w http.ResponseWriter, r *http.Request, f *render.Fault) {
	c := a.newCall(w, r, &operation{name: opOther, needs: needCredentials})
	c.fail(cmp.Or(c.authorize(), f))
	c.finish()
}

// profiles serves runtime profiles under the usual paths.
func (a *apiHandler) profiles(m *mux.Router) {
	page := func(h http.HandlerFunc) *operation {
		return &operation{name: opOther, needs: needAdmin, anyQuery: true, exempt: true, run: func(c *call) { h(c.w, c.r) }}
	}
	m.Handle("/debug/pprof/cmdline", a.endpoint(endpoint{get: page(pprof.Cmdline)}))
	m.Handle("/debug/pprof/profile", a.endpoint(endpoint{get: page(pprof.Profile)}))
	m.Handle("/debug/pprof/symbol", a.endpoint(endpoint{get: page(pprof.Symbol), post: page(pprof.Symbol)}))
	m.Handle("/debug/pprof/trace", a.endpoint(endpoint{get: page(pprof.Trace)}))
	m.Handle("/debug/pprof/{name:.*}", a.endpoint(endpoint{get: page(pprof.Index)}))
}

// patterns matches the regular expressions in a route's path.
var patterns = regexp.MustCompile(`:[^}]*}`)

// eachOperation calls f for every operation of every route, in the router's order.
func eachOperation(m *mux.Router, f func(method, path string, o *operation)) {
	_ = m.Walk(func(route *mux.Route, _ *mux.Router, _ []*mux.Route) error { // the walk only returns this function's errors
		path, _ := route.GetPathTemplate()
		path = patterns.ReplaceAllString(path, "}")
		switch h := route.GetHandler().(type) {
		case *endpoint:
			h.each(path, f)
		case *bucketEndpoints:
			h.list.each(path, f)
			h.multiGet.each(path+":get", f)
			h.batch.each(path+":batch", f)
		default:
			assert.Fail("routes", "%s is not an endpoint, so nothing would check its callers", path)
		}
		return nil
	})
}

func (e *endpoint) each(path string, f func(method, path string, o *operation)) {
	methods := []string{http.MethodGet, http.MethodPut, http.MethodPost, http.MethodPatch, http.MethodDelete}
	for i, o := range []*operation{e.get, e.put, e.post, e.patch, e.delete} {
		if o != nil {
			f(methods[i], path, o)
		}
	}
}

// nameRoutes gives each operation the path of its first route, and checks that it declares its need.
func nameRoutes(m *mux.Router) {
	eachOperation(m, func(method, path string, o *operation) {
		assert.That(o.needs.scope != undeclared, "routes", "%s %s must declare who may call it, such as needs: needAdmin", method, path)
		o.route = cmp.Or(o.route, path)
	})
}
