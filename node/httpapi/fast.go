package httpapi

import (
	"net/http"

	"github.com/quoratedb/quorate/node/httpapi/h1"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
)

// fastHeaders are the headers that affect a request for one key.
var fastHeaders = []string{
	web.HeaderAuthorization,
	web.HeaderContentDigest,
	web.HeaderContentEncoding,
	web.HeaderContentRange,
	web.HeaderContentType,
	web.HeaderIdempotencyKey,
	web.HeaderIfMatch,
	web.HeaderIfNoneMatch,
	web.HeaderConsistency,
	web.HeaderContext,
	web.HeaderReadAfter,
	web.HeaderRing,
	web.HeaderRoute,
	web.HeaderTimeout,
	web.HeaderOrigin,
	web.HeaderFetchSite,
}

// takesFast reports whether the fast path serves x. Rare cases go to net/http: key64 without a trailing slash,
// disallowed hosts, requests from browsers, which need an origin check, and unexpected bodies.
func (s *Server) takesFast(x *h1.Exchange) bool {
	if !web.IsKeyPath(x.Path()) || !s.hosts.allow(x.Host()) {
		return false
	}
	if x.Values(web.HeaderOrigin) != nil || x.Values(web.HeaderFetchSite) != nil {
		return false
	}
	return x.Length() == 0 || x.Method() == http.MethodPut
}

// serveFast runs the same handlers as the router would, without net/http.
func (s *Server) serveFast(x *h1.Exchange) { s.port.ServeFast(x, s.keys.Operation(x.Method())) }
