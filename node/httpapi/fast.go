package httpapi

import (
	"net/http"
	"strings"

	"github.com/quoratedb/quorate/node/httpapi/h1"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// fastHeaders are the headers that affect a single-key request.
var fastHeaders = []string{hdrAuthorization, hdrContentDigest, hdrContentCoding, hdrContentRange, hdrContentType, hdrIdempotencyKey, hdrIfMatch, hdrIfNoneMatch,
	hdrConsistency, hdrContext, hdrReadAfter, hdrRing, hdrRoute, hdrTimeout, hdrOrigin, hdrFetchSite}

// fastPath serves single-key operations without net/http and the router. It runs the same handlers.
type fastPath struct {
	a   *apiHandler
	ops map[string]*operation // by method; HEAD is a GET
}

// takes reports whether the fast path serves x. Rare cases go to net/http: key64 without a trailing slash,
// unexpected bodies, requests from browsers (which need an origin check) and disallowed hosts.
func (f *fastPath) takes(x *h1.Exchange) bool {
	if _, _, _, ok := splitPath(x.Path()); !ok || !f.a.hosts.allow(x.Host()) {
		return false
	}
	if x.Values(hdrOrigin) != nil || x.Values(hdrFetchSite) != nil {
		return false
	}
	return x.Length() == 0 || x.Method() == http.MethodPut
}

func (f *fastPath) serve(x *h1.Exchange) {
	client, known := x.PerConn.(*step.Client)
	if !known {
		client = step.ClientAt(x.RemoteAddr())
		x.PerConn = client
	}
	c := calls.Get().(*call)
	c.callState = callState{a: f.a, x: x, method: x.Method(), rawQuery: x.Query(), h: x, length: x.Length(), src: x,
		ctx: x.Context(), client: client, op: f.ops[x.Method()], start: f.a.Now(), write: isWrite(x.Method())}
	c.serve()
}

// splitPath extracts bucket and key, matching the two key routes exactly as the router does. named is
// false if the path has no bucket.
func splitPath(path string) (bucket, key string, named, ok bool) {
	if rest, found := strings.CutPrefix(path, "/v1/kv/"); found {
		bucket, key, ok = strings.Cut(rest, "/")
		return bucket, key, true, ok
	}
	key, ok = strings.CutPrefix(path, "/keys/")
	return "", key, false, ok
}

// keptType returns a Content-Type that can be stored with a value without keeping the request head alive.
// Common types are shared.
func keptType(kind string) string {
	switch kind {
	case protocol.TypeOctets:
		return protocol.TypeOctets
	case typeJSON:
		return typeJSON
	case "text/plain":
		return "text/plain"
	case "text/plain; charset=utf-8":
		return "text/plain; charset=utf-8"
	case "application/x-www-form-urlencoded": // curl -d
		return "application/x-www-form-urlencoded"
	}
	return strings.Clone(kind)
}
