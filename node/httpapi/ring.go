package httpapi

import (
	"net/http"
	"time"

	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// ring serves this node's ring state. Its ETag is the ring version.
func (s *Server) ring(c *web.Call) *render.Fault {
	seen, fault := c.RingVersion()
	if fault != nil {
		return fault
	}
	if gate.Behind(s.gate.Ring(), seen) {
		c.RefreshRing()
	}
	ring := s.gate.Ring()
	if ring == nil {
		return noRingYet()
	}
	etag := protocol.RingETag(ring.Version)
	c.SetHeader(web.HeaderETag, etag)
	if protocol.MatchesETag(etagList(c, web.HeaderIfNoneMatch), etag) {
		return c.Status(http.StatusNotModified)
	}
	view := s.opts.Self.Ring(ring)
	view.RoundTripMS = time.Duration(s.opts.RoundTrip()).Milliseconds()
	return c.JSON(http.StatusOK, view)
}

func noRingYet() *render.Fault {
	return render.Refuse(protocol.Starting, "the node does not know the ring yet")
}
