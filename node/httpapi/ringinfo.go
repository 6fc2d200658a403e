package httpapi

import (
	"net/http"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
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

type locateJSON struct {
	Partition uint32   `json:"partition"`
	Epoch     uint64   `json:"epoch"`
	Primary   *string  `json:"primary"`   // strong buckets only
	Replicas  []string `json:"replicas"`  // the members, for a strong bucket
	Fallbacks []string `json:"fallbacks"` // in the order they are tried; empty for a strong bucket
}

// locate shows the nodes responsible for a key, whether or not the key exists.
func (c *call) locate() {
	name, given := c.q.get(paramBucket)
	f := render.CheckBucket(name)
	if !given {
		f = render.Refuse(protocol.InvalidArgument, "the query parameter bucket is missing")
	}
	var key []byte
	if f == nil {
		key, f = c.queryKey()
	}
	if f == nil {
		f = c.permit(&step.Request{Op: protocol.OpInspect, Bucket: name, Key: key})
	}
	var b *hashring.Bucket
	var r *hashring.Ring
	if f == nil {
		b, r, f = c.find(name)
	}
	if f == nil && !r.HasRing() {
		f = render.Refuse(protocol.Starting, "the first ring has not been created yet")
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.json(http.StatusOK, c.a.place(r, b, r.PartitionOf(b.Placement(key))))
}

// place returns the nodes that hold a bucket's keys in partition p.
func (a *apiHandler) place(r *hashring.Ring, b *hashring.Bucket, p uint32) locateJSON {
	part := &r.Partitions[p]
	if b.Mode == hashring.Strong && part.Strong != nil {
		return locateJSON{p, part.Strong.Epoch, a.self.Primary(r, part.Primary), a.self.Names(r, part.Strong.Members()), []string{}}
	}
	n := r.N(b, p)
	return locateJSON{p, part.Epoch, nil, a.self.Names(r, r.Owners(p, n)), a.self.Names(r, r.Fallbacks(p, n))}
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
