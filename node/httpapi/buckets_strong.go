package httpapi

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// newStrong builds a strong bucket. Its replication is not configurable: it uses the partition's whole
// replica list and majority writes. Values that restate this (r and w 0, sloppy false, conflict
// siblings, n the list's length) are accepted, so that the output of GET can be posted again.
func (c *call) newStrong(ring *hashring.Ring, body *bucketBody) (b hashring.Bucket, f *render.Fault) {
	b = hashring.Bucket{Name: *body.Name, Mode: hashring.Strong, Conflict: hashring.Siblings, N: ring.Replicas}
	switch {
	case body.N != nil && *body.N < 1:
		return b, render.Refuse(protocol.InvalidArgument, "n must be at least 1")
	case body.N != nil && *body.N != ring.Replicas:
		return b, render.Refuse(protocol.NotSupported, "strong buckets use the whole replica list: n is "+strconv.Itoa(ring.Replicas)+" in this cluster, "+strconv.Itoa(*body.N)+" is not supported")
	case body.Conflict != nil && *body.Conflict != hashring.Siblings && *body.Conflict != hashring.LWW:
		return b, render.Refuse(protocol.InvalidArgument, "conflict must be siblings or lww")
	case body.Conflict != nil && *body.Conflict == hashring.LWW:
		return b, render.Refuse(protocol.InvalidArgument, "conflict lww is for eventual buckets: a strong bucket has no concurrent values")
	}
	if f = c.checkStrong(body); f == nil {
		b.TTL, f = bucketTTL(body)
	}
	if f == nil {
		f = c.awaitFeature(hashring.FeatureStrong, "mode strong")
	}
	if setIf(&b.Tags, body.Tags); f == nil && b.Tags {
		f = c.awaitFeature(hashring.FeatureExpiry, "tags")
	}
	return b, f
}

// checkStrong rejects settings that do not apply to strong buckets.
func (c *call) checkStrong(body *bucketBody) *render.Fault {
	switch {
	case body.R != nil && *body.R != 0, body.W != nil && *body.W != 0:
		return render.Refuse(protocol.InvalidArgument, "a strong bucket has no r or w: a write needs a majority of the replica list")
	case body.Sloppy != nil && *body.Sloppy:
		return render.Refuse(protocol.InvalidArgument, "a strong bucket cannot be sloppy")
	case body.CacheMS != nil && *body.CacheMS != 0:
		return render.Refuse(protocol.NotSupported, "reads of a strong bucket are never cached: cache_ms is not supported")
	case body.Limits != nil:
		return render.Refuse(protocol.NotSupported, "limits is reserved and not supported yet")
	case body.TTLMS != nil && *body.TTLMS > 0:
		return c.awaitFeature(hashring.FeatureExpiry, "ttl_ms in a strong bucket")
	}
	return nil
}

// featurePoll is the polling interval for the feature level. A new cluster raises it within a second.
const featurePoll = 50 * time.Millisecond

// awaitFeature waits until the ring has the feature level that what needs. If any node runs an older version, it
// fails at once and names those nodes; otherwise the level is about to rise.
func (c *call) awaitFeature(level uint16, what string) *render.Fault {
	ctx, cancel, f := c.controlContext()
	if f != nil {
		return f
	}
	defer cancel()
	look := time.NewTicker(featurePoll)
	defer look.Stop()
	for {
		ring := c.a.b.Ring()
		if ring != nil && ring.Feature >= level {
			return nil
		}
		c.a.refresh.wait(ctx)
		if ring = c.a.b.Ring(); ring != nil && ring.Feature >= level {
			return nil
		}
		if old := olderThan(ring, level); len(old) > 0 {
			return render.Refuse(protocol.NotSupported, what+" needs every node to be upgraded first; older versions run on "+strings.Join(old, ", "))
		}
		select {
		case <-look.C:
		case <-ctx.Done():
			return render.Refuse(protocol.Starting, "the cluster has not agreed on its feature level yet")
		}
	}
}

// olderThan returns the nodes that do not support a feature level.
func olderThan(ring *hashring.Ring, level uint16) (names []string) {
	if ring == nil {
		return nil
	}
	for i := range ring.Stores {
		if s := &ring.Stores[i]; s.State != hashring.StoreRetired && s.FeatureMax < level {
			names = append(names, s.Node)
		}
	}
	return names
}

// controlContext returns a context with the deadline of a control request.
func (c *call) controlContext() (context.Context, context.CancelFunc, *render.Fault) {
	limit := c.a.RoundTrip().Stretch(controlTimeout, 60)
	if v, given, f := one(c.h, hdrTimeout); f != nil {
		return nil, nil, f
	} else if given {
		if limit, f = parseTimeout(v); f != nil {
			return nil, nil, f
		}
	}
	ctx, cancel := context.WithTimeout(c.ctx, limit)
	return ctx, cancel, nil
}
