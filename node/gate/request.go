package gate

import (
	"context"
	"encoding/binary"
	"math/rand/v2"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// Prepare makes a request for one key ready for its shard, in place: Check, then Bind with a ring that is new enough.
// The value of a put may follow later, so it needs CheckValue as well. The bucket is returned if it was found, even
// with a fault.
func (v *Visit) Prepare(ctx context.Context, req *step.Request) (*hashring.Bucket, *render.Fault) {
	if fault := v.Check(req); fault != nil {
		return nil, fault
	}
	bucket, ring, fault := v.Bucket(ctx, req.Bucket, req.RingVersion)
	if fault != nil {
		return nil, fault
	}
	return bucket, v.Bind(req, bucket, ring)
}

// Check is the part of Prepare that needs no ring. It validates the request and checks it against the caller's rules.
// The request has an id afterwards, even with a fault.
func (v *Visit) Check(req *step.Request) *render.Fault {
	if req.ID.IsZero() {
		req.ID = RandomID()
	}
	if fault := validate.Request(req); fault != nil {
		return fault
	}
	return v.Permit(req)
}

// Bind is the part of Prepare that follows once the bucket is found. A port that must not wait for a ring calls
// Check, FindBucket and Bind itself.
func (v *Visit) Bind(req *step.Request, bucket *hashring.Bucket, ring *hashring.Ring) *render.Fault {
	req.Bucket = bucket.Name // the client's copy may be part of a large buffer
	v.sign(req)
	return validate.ForBucket(req, bucket, ring)
}

// CheckValue completes a put whose Value and ContentType are set.
func (g *Gate) CheckValue(req *step.Request) *render.Fault {
	return validate.Value(req, g.cfg.MaxValue)
}

// Bucket finds a bucket. seenVersion is the newest ring version that the client has seen, or 0. If the node's ring is
// older or lacks the bucket, which may just have been created through another node, Bucket catches up once.
func (v *Visit) Bucket(ctx context.Context, name string, seenVersion uint64) (*hashring.Bucket, *hashring.Ring, *render.Fault) {
	g := v.port.gate
	ring := g.Ring()
	bucket, fault := FindBucket(ring, name)
	if fault != nil || Behind(ring, seenVersion) {
		g.CatchUp(ctx)
		ring = g.Ring()
		bucket, fault = FindBucket(ring, name)
	}
	return bucket, ring, fault
}

// FindBucket looks a bucket up in a ring, which may be nil. A fault is final only after CatchUp.
func FindBucket(ring *hashring.Ring, name string) (*hashring.Bucket, *render.Fault) {
	if ring == nil {
		return nil, render.Refuse(protocol.Starting, "the node does not know the ring yet")
	}
	bucket, found := ring.Bucket(name)
	if !found {
		return nil, render.Refuse(protocol.BucketNotFound, "there is no bucket "+name)
	}
	return bucket, nil
}

// Behind reports whether a client has seen a newer ring than this one, which may be nil.
func Behind(ring *hashring.Ring, seenVersion uint64) bool {
	return seenVersion != 0 && (ring == nil || ring.Version < seenVersion)
}

// Do hands a request to its shard and waits for the reply, which is never nil. If ctx ends first, the reply says that
// the outcome is unknown.
//
// The port must have called Permit. Do checks again, so that a port which forgets fails its tests and leaks nothing.
func (v *Visit) Do(ctx context.Context, req *step.Request) *step.Reply {
	g := v.port.gate
	v.sign(req)
	if g.guard == nil {
		return g.cfg.Backend.Do(ctx, req)
	}
	if permit(v.Rules(), req) != nil {
		return notChecked()
	}
	return v.Withhold(req, g.cfg.Backend.Do(ctx, req))
}

// ReadToWrite is Do for a get that a write depends on, so the caller needs the right to write the key and not to read
// it. The port must not show the value to a caller who may not read it.
func (v *Visit) ReadToWrite(ctx context.Context, req *step.Request) *step.Reply {
	if req.Op != protocol.OpGet || !v.Rules().Allow(access.Write, req.Bucket, req.Key) {
		return notChecked()
	}
	v.sign(req)
	return v.port.gate.cfg.Backend.Do(ctx, req)
}

func notChecked() *step.Reply {
	return &step.Reply{
		Code:    protocol.Internal,
		Outcome: protocol.NotApplied,
		Detail:  "the request was not checked against the caller's rules",
	}
}

// sign notes where a request comes from, for the report on hot keys.
func (v *Visit) sign(req *step.Request) {
	if v.conn != nil {
		req.Client = v.conn.client
	}
}

// RandomID returns the id for a request without an idempotency key. It must be unique, but need not be secret.
func RandomID() (id version.RequestID) {
	binary.NativeEndian.PutUint64(id[:8], rand.Uint64())
	binary.NativeEndian.PutUint64(id[8:], rand.Uint64())
	return id
}
