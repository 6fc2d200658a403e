package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// maxControlBody bounds the JSON of a control request.
const maxControlBody = 64 << 10

// bucketJSON is a bucket as clients see it.
type bucketJSON struct {
	Name     string            `json:"name"`
	Mode     hashring.Mode     `json:"mode"`
	Conflict hashring.Conflict `json:"conflict"`
	N        int               `json:"n"`
	R        int               `json:"r"` // 0: a majority of the current owners
	W        int               `json:"w"` // 0: likewise
	Sloppy   bool              `json:"sloppy"`
	TTLMS    int64             `json:"ttl_ms"` // 0: no expiry
	CacheMS  int64             `json:"cache_ms,omitempty"`
	Tags     bool              `json:"tags,omitempty"`
	// Resizing counts the partitions in which the bucket does not have N yet.
	Resizing int `json:"resizing,omitempty"`
	// Restore is set if a backup was, or is being, restored into the bucket.
	Restore hashring.Restore `json:"restore,omitzero"`
}

// showBucketIn is showBucket plus the progress of a change of n.
func showBucketIn(s *hashring.State, b *hashring.Bucket) bucketJSON {
	out := showBucket(b)
	if s.Resizing == b.ID {
		out.Resizing = s.ResizeLeft()
	}
	return out
}

func showBucket(b *hashring.Bucket) bucketJSON {
	conflict := b.Conflict
	if b.Mode == hashring.Strong { // strong buckets have no concurrent writes to merge
		conflict = hashring.Siblings
	}
	return bucketJSON{b.Name, b.Mode, conflict, b.N, b.R, b.W, b.Sloppy, b.TTL.Milliseconds(), b.Cache.Milliseconds(), b.Tags, 0, b.Restore}
}

// bucketBody is the body of POST and PATCH. Absent members keep their default or current value.
type bucketBody struct {
	Name     *string            `json:"name"`
	Mode     *hashring.Mode     `json:"mode"`
	Conflict *hashring.Conflict `json:"conflict"`
	N        *int               `json:"n"`
	R        *int               `json:"r"`
	W        *int               `json:"w"`
	Sloppy   *bool              `json:"sloppy"`
	TTLMS    *int64             `json:"ttl_ms"`
	CacheMS  *int64             `json:"cache_ms"`
	Tags     *bool              `json:"tags"`
	Restore  *hashring.Restore  `json:"restore"`
	// Limits is reserved.
	Limits json.RawMessage `json:"limits"`
}

func (c *call) listBuckets() {
	ring := c.a.b.Ring()
	if ring == nil {
		c.fail(render.Refuse(protocol.Starting, "the node does not know the ring yet"))
		return
	}
	out := struct {
		Buckets []bucketJSON `json:"buckets"`
	}{[]bucketJSON{}}
	for _, b := range ring.Buckets {
		if c.mayUse(b.Name) {
			out.Buckets = append(out.Buckets, showBucketIn(ring.State, &b))
		}
	}
	slices.SortFunc(out.Buckets, func(x, y bucketJSON) int { return strings.Compare(x.Name, y.Name) })
	c.json(http.StatusOK, out)
}

func (c *call) getBucket() {
	name, f := c.bucketName()
	var b *hashring.Bucket
	if f == nil {
		b, _, f = c.find(name)
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.json(http.StatusOK, showBucketIn(c.a.b.Ring().State, b))
}

func (c *call) bucketName() (string, *render.Fault) {
	if c.write && (len(c.h.Values(hdrIfMatch)) > 0 || len(c.h.Values(hdrIfNoneMatch)) > 0) {
		return "", render.Refuse(protocol.NotSupported, "conditional changes of buckets are not supported yet")
	}
	return parseBucket(mux.Vars(c.r)["bucket"])
}

func (c *call) createBucket() {
	var body bucketBody
	f := c.decode(&body, maxControlBody)
	var b hashring.Bucket
	if f == nil {
		b, f = c.newBucket(&body)
	}
	if f == nil && body.Restore != nil {
		b.Restore, f = *body.Restore, c.awaitFeature(hashring.FeatureTrust, "a restore")
	}
	if f != nil {
		c.fail(f)
		return
	}
	st, err := c.propose(hashring.Command{Kind: hashring.KindCreateBucket, CreateBucket: &b})
	switch {
	case err == nil:
		made := st.Buckets[b.Name]
		c.w.Header()[hdrLocation] = []string{"/v1/buckets/" + b.Name}
		c.json(http.StatusCreated, showBucket(&made))
	case errors.Is(err, hashring.ErrSame):
		c.json(http.StatusOK, showBucket(&b))
	default:
		c.fail(proposeFault(err))
	}
}

// newBucket fills the defaults and checks what can be checked without the leader.
func (c *call) newBucket(body *bucketBody) (b hashring.Bucket, f *render.Fault) {
	ring := c.a.b.Ring()
	if ring == nil {
		return b, render.Refuse(protocol.Starting, "the node does not know the ring yet")
	}
	if body.Name == nil {
		return b, render.Refuse(protocol.InvalidArgument, "name is missing")
	}
	if f = render.CheckBucket(*body.Name); f == nil {
		f = c.permitBucket(*body.Name)
	}
	if f != nil {
		return b, f
	}
	if body.Mode != nil && *body.Mode == hashring.Strong {
		return c.newStrong(ring, body)
	}
	b = hashring.Bucket{Name: *body.Name, Mode: hashring.Eventual, Conflict: hashring.Siblings, N: ring.Replicas, Sloppy: true}
	setIf(&b.Mode, body.Mode)
	setIf(&b.Conflict, body.Conflict)
	setIf(&b.N, body.N)
	setIf(&b.R, body.R)
	setIf(&b.W, body.W)
	setIf(&b.Sloppy, body.Sloppy)
	switch {
	case b.Mode != hashring.Eventual:
		return b, render.Refuse(protocol.InvalidArgument, "mode must be eventual or strong")
	case b.Conflict != hashring.Siblings && b.Conflict != hashring.LWW:
		return b, render.Refuse(protocol.InvalidArgument, "conflict must be siblings or lww")
	case body.Tags != nil && *body.Tags:
		return b, render.Refuse(protocol.NotSupported, "only strong buckets can have tags")
	}
	if b.TTL, f = checkMutable(body, b, ring.Replicas); f == nil && body.CacheMS != nil {
		b.Cache, f = c.checkCache(*body.CacheMS)
	}
	return b, f
}

// checkCache validates cache_ms.
func (c *call) checkCache(ms int64) (time.Duration, *render.Fault) {
	switch most := hashring.MaxCache.Milliseconds(); {
	case ms == 0:
		return 0, nil
	case ms < 0 || ms > most:
		return 0, render.Refuse(protocol.InvalidArgument, "cache_ms must be between 1 and "+strconv.FormatInt(most, 10)+", or 0 for no cache")
	}
	return time.Duration(ms) * time.Millisecond, c.awaitFeature(hashring.FeatureHot, "cache_ms")
}

// checkMutable validates the mutable members of body, combined with b's current values.
func checkMutable(body *bucketBody, b hashring.Bucket, replicas int) (ttl time.Duration, f *render.Fault) {
	setIf(&b.N, body.N)
	setIf(&b.R, body.R)
	setIf(&b.W, body.W)
	switch {
	case b.N < 1:
		return 0, render.Refuse(protocol.InvalidArgument, "n must be at least 1")
	case b.N > replicas:
		return 0, render.Refuse(protocol.QuorumImpossible, "n is "+strconv.Itoa(b.N)+", but the cluster keeps at most "+strconv.Itoa(replicas)+" replicas")
	}
	for _, m := range []struct {
		name string
		v    int
	}{{"r", b.R}, {"w", b.W}} {
		switch {
		case m.v < 0:
			return 0, render.Refuse(protocol.InvalidArgument, m.name+" must be a number of replicas, or 0 for a majority")
		case m.v > b.N:
			return 0, render.Refuse(protocol.QuorumImpossible, m.name+" is "+strconv.Itoa(m.v)+", but the bucket has n="+strconv.Itoa(b.N))
		}
	}
	if body.Limits != nil {
		return 0, render.Refuse(protocol.NotSupported, "limits is reserved and not supported yet")
	}
	return bucketTTL(body)
}

// bucketTTL validates ttl_ms.
func bucketTTL(body *bucketBody) (time.Duration, *render.Fault) {
	if body.TTLMS == nil {
		return 0, nil
	}
	if *body.TTLMS < 0 || *body.TTLMS > render.MaxTTL.Milliseconds() {
		return 0, render.Refuse(protocol.InvalidArgument, "ttl_ms must be between 1 ms and 100 years, or 0 for no expiry")
	}
	return time.Duration(*body.TTLMS) * time.Millisecond, nil
}

func (c *call) patchBucket() {
	name, f := c.bucketName()
	var body bucketBody
	if f == nil {
		f = c.decode(&body, maxControlBody)
	}
	if f == nil {
		f = onlyMutable(&body)
	}
	var b *hashring.Bucket
	if f == nil {
		b, _, f = c.find(name)
	}
	u := &hashring.UpdateBucket{Name: name, N: body.N, R: body.R, W: body.W, Sloppy: body.Sloppy, Restore: body.Restore}
	if f == nil && body.Restore != nil {
		f = c.awaitFeature(hashring.FeatureTrust, "a restore")
	}
	if f == nil && b.Mode == hashring.Strong {
		f = c.checkStrong(&body)
	}
	if f == nil && body.N != nil {
		f = c.checkResize(b)
	}
	if f == nil {
		var ttl time.Duration
		if ttl, f = checkMutable(&body, *b, c.a.b.Ring().Replicas); body.TTLMS != nil {
			u.TTL = &ttl
		}
	}
	if f == nil && body.CacheMS != nil {
		var cache time.Duration
		// An older build does not know the field, so it is left out unless it matters.
		if cache, f = c.checkCache(*body.CacheMS); c.a.b.Ring().Feature >= hashring.FeatureHot {
			u.Cache = &cache
		}
	}
	if f != nil {
		c.fail(f)
		return
	}
	st, err := c.propose(hashring.Command{Kind: hashring.KindUpdateBucket, UpdateBucket: u})
	switch {
	case err == nil:
		changed := st.Buckets[name]
		c.json(http.StatusOK, showBucketIn(st, &changed))
	case errors.Is(err, hashring.ErrSame):
		c.json(http.StatusOK, showBucketIn(c.a.b.Ring().State, b))
	case errors.Is(err, hashring.ErrUnsettled):
		c.fail(movesFault(err))
	default:
		c.fail(proposeFault(err))
	}
}

// checkResize checks that the bucket's n can be changed.
func (c *call) checkResize(b *hashring.Bucket) *render.Fault {
	if b.Mode == hashring.Strong {
		return render.Refuse(protocol.NotSupported, `strong buckets use the whole replica list; "quorate ring replicas" changes its length`)
	}
	return c.checkMoves()
}

// onlyMutable rejects changes to members that are fixed at creation.
func onlyMutable(body *bucketBody) *render.Fault {
	switch {
	case body.Mode != nil:
		return render.Refuse(protocol.NotSupported, "mode is fixed at creation")
	case body.Conflict != nil:
		return render.Refuse(protocol.NotSupported, "conflict is fixed at creation")
	case body.Tags != nil:
		return render.Refuse(protocol.NotSupported, "tags is fixed at creation")
	case body.Name != nil:
		return render.Refuse(protocol.NotSupported, "a bucket cannot be renamed")
	case body.N == nil && body.R == nil && body.W == nil && body.Sloppy == nil && body.TTLMS == nil && body.CacheMS == nil && body.Restore == nil && body.Limits == nil:
		return render.Refuse(protocol.InvalidArgument, "nothing to change: specify n, r, w, sloppy, ttl_ms or cache_ms")
	}
	return nil
}

func (c *call) deleteBucket() {
	name, f := c.bucketName()
	if f == nil {
		_, _, f = c.find(name)
	}
	if f == nil && c.length != 0 {
		f = render.Refuse(protocol.InvalidArgument, "a DELETE must not have a body")
	}
	if f != nil {
		c.fail(f)
		return
	}
	if _, err := c.propose(hashring.Command{Kind: hashring.KindDeleteBucket, DeleteBucket: &hashring.DeleteBucket{Name: name}}); err != nil {
		c.fail(proposeFault(err))
		return
	}
	h := c.headers()
	c.localHeaders(h)
	h.flush(c.w.Header())
	c.w.WriteHeader(http.StatusNoContent)
}

func setIf[T any](to *T, from *T) {
	if from != nil {
		*to = *from
	}
}

// controlTimeout is the default timeout of a ring command. It allows for a Raft election.
const controlTimeout = 10 * time.Second

// propose commits one ring command of a control request.
func (c *call) propose(cmd hashring.Command) (*hashring.State, error) {
	ctx, cancel, f := c.controlContext()
	if f != nil {
		return nil, f
	}
	defer cancel()
	st, err := c.a.b.Propose(ctx, cmd)
	c.changed = c.changed || err == nil
	return st, err
}

// proposeFault converts the error of a ring command to a fault.
func proposeFault(err error) *render.Fault {
	var f *render.Fault
	var refusal *hashring.Refusal
	switch {
	case errors.As(err, &f):
		return f
	case errors.Is(err, hashring.ErrUnknownBucket):
		return render.Refuse(protocol.BucketNotFound, "there is no such bucket")
	case errors.Is(err, hashring.ErrExists):
		return render.Refuse(protocol.Conflict, "the bucket already exists with different properties")
	case errors.Is(err, hashring.ErrNotSupported):
		return render.Refuse(protocol.NotSupported, "the ring does not support this yet")
	case errors.Is(err, hashring.ErrNoCluster):
		return render.Refuse(protocol.Starting, "the cluster has not been created yet")
	case errors.Is(err, hashring.ErrTooMany) && errors.As(err, &refusal):
		return render.Refuse(protocol.LimitReached, refusal.Detail)
	case errors.As(err, &refusal):
		return render.Refuse(protocol.InvalidArgument, refusal.Error())
	case errors.Is(err, hashring.ErrNotProposed):
		return render.Refuse(protocol.QuorumUnavailable, "the Raft group has no leader that accepted the change: "+err.Error())
	case errors.Is(err, hashring.ErrMaybeProposed):
		return render.Refuse(protocol.WriteQuorumTimeout, err.Error())
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return render.Refuse(protocol.WriteQuorumTimeout, "the Raft group had not committed the change by the deadline")
	}
	return render.Refuse(protocol.Internal, "the change failed: "+err.Error())
}
