package httpapi

import (
	"net/http"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// ring serves this node's ring state. Its ETag is the ring version.
func (c *call) ring() {
	if v, given, f := one(c.h, hdrRing); f != nil {
		c.fail(f)
		return
	} else if given {
		n, err := strconv.ParseUint(v, 10, 64)
		if err != nil {
			c.fail(render.Refuse(protocol.InvalidArgument, hdrRing+" must be a ring version number"))
			return
		}
		c.catchUp(n)
	}
	r := c.a.b.Ring()
	if r == nil {
		c.fail(render.Refuse(protocol.Starting, "the node does not know the ring yet"))
		return
	}
	tag := protocol.RingETag(r.Version)
	c.w.Header()[hdrETag] = []string{tag}
	for _, list := range c.h.Values(hdrIfNoneMatch) {
		if protocol.MatchesETag(list, tag) {
			h := c.headers()
			c.localHeaders(h)
			h.flush(c.w.Header())
			c.w.WriteHeader(http.StatusNotModified)
			return
		}
	}
	view := c.a.self.Ring(r)
	view.RoundTripMS = time.Duration(c.a.RoundTrip()).Milliseconds()
	c.json(http.StatusOK, view)
}

// queryKey takes the key from key or key64.
func (c *call) queryKey() ([]byte, *render.Fault) {
	text, given := c.q.get(paramKey)
	_, given64 := c.q.get(paramKey64)
	if given && given64 {
		return nil, render.Refuse(protocol.InvalidArgument, "key and key64 are mutually exclusive")
	}
	if given64 {
		return parseKey("", &c.q)
	}
	return []byte(text), render.CheckKey([]byte(text))
}
