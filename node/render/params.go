package render

import (
	"strconv"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	// MaxTTL keeps expiry times (int64 Unix milliseconds) far from overflow.
	MaxTTL = step.Forever
)

// Params holds the parsed but unvalidated parameters of a single-key request. A zero field means that the
// parameter was not given.
type Params struct {
	Op             protocol.Op // OpGet, OpPut, OpDelete, OpIncrement or OpExpire
	Bucket         string      // required
	Key            []byte
	Value          []byte // put only
	ContentType    string // put only
	Context        string // causal token: the versions a write replaces
	ReadAfter      string // causal token: the versions a read must include
	Delta          int64  // increment only
	Stripes        uint8  // increment only
	Consistency    string // one, quorum or all; in strong buckets leader, quorum, replica or stale
	R, W, PW       uint32
	Sloppy         protocol.Tri
	TTL            time.Duration // writes other than a delete
	Timeout        time.Duration
	OwnerOnly      bool
	Newest         bool   // resolve=newest; reads only
	IfMatch        string // ETag list
	IfNoneMatch    string // ETag list
	IdempotencyKey string // writes only
	RingVersion    uint64 // newest ring version the client has seen
}

// Write reports whether the operation is a write.
func (p *Params) Write() bool { return p.Op != protocol.OpGet }

// Request validates p and sets the fields of req that do not depend on the bucket. Call For next, then
// PutValue. id is the request id unless there is an Idempotency-Key.
func (p *Params) Request(req *step.Request, id version.RequestID) *Fault {
	req.Op, req.Bucket, req.Key, req.ID = p.Op, p.Bucket, p.Key, id
	if p.IdempotencyKey != "" && p.Write() {
		if !protocol.ValidIdempotencyKey(p.IdempotencyKey) {
			return BadIdempotencyKey()
		}
		req.ID = HashID(p.IdempotencyKey)
	}
	f := CheckBucket(p.Bucket)
	if f == nil {
		f = CheckKey(p.Key)
	}
	if f == nil {
		f = p.checkApplicable()
	}
	if f == nil && p.Timeout != 0 {
		req.Timeout, f = p.Timeout, CheckTimeout(p.Timeout)
	}
	if f == nil && p.Stripes != 0 {
		req.Stripes, f = Stripes(int64(p.Stripes))
	}
	req.OwnerOnly, req.Delta = p.OwnerOnly, p.Delta
	return f
}

// For sets the fields of req that depend on the bucket. ring may be nil if the bucket has no default r or
// w.
func (p *Params) For(req *step.Request, b *hashring.Bucket, ring *hashring.Ring) *Fault {
	if b.Mode == hashring.Strong {
		a := p.strongParams()
		req.TTL = p.TTL
		return a.Fill(req)
	}
	f := p.conditions()
	if f == nil {
		f = p.tokens(req)
	}
	if f == nil {
		f = EventualIncrement(req, p.IdempotencyKey)
	}
	if f == nil {
		f = p.counts(req)
	}
	if f == nil && p.TTL != 0 {
		req.TTL, f = p.TTL, CheckTTL(p.TTL)
	}
	req.Sloppy = p.Sloppy
	Resolve(req, p.Consistency, b, ring)
	return f
}

// strongParams returns the parameters that a strong bucket must check.
func (p *Params) strongParams() StrongParams {
	a := StrongParams{Consistency: p.Consistency}
	switch {
	case p.R != 0:
		a.Counts = "r"
	case p.W != 0:
		a.Counts = "w"
	case p.PW != 0:
		a.Counts = "pw"
	case p.Sloppy != protocol.Unset:
		a.Counts = "sloppy"
	}
	switch {
	case !p.Write():
		if p.ReadAfter != "" {
			a.Token = "Quorate-Read-After"
		}
		return a
	case p.Context != "":
		a.Token = "Quorate-Context"
	}
	a.IfMatch, a.IfNoneMatch, a.IdempotencyKey = p.IfMatch, p.IfNoneMatch, p.IdempotencyKey
	return a
}

// checkApplicable rejects parameters that do not apply to the operation, so that a mistake never weakens a read or a
// write.
func (p *Params) checkApplicable() *Fault {
	var extra string
	switch p.Op {
	case protocol.OpGet:
		switch {
		case p.W != 0:
			extra = "w"
		case p.PW != 0:
			extra = "pw"
		case p.TTL != 0:
			extra = "ttl"
		}
	case protocol.OpPut, protocol.OpDelete, protocol.OpIncrement, protocol.OpExpire:
		switch {
		case p.R != 0:
			extra = "r"
		case p.Newest:
			extra = "resolve"
		case p.Op == protocol.OpDelete && p.TTL != 0:
			extra = "ttl"
		}
	default:
		return Refuse(protocol.NotSupported, "the operation does not apply to a key")
	}
	if extra != "" {
		return Refuse(protocol.UnknownParameter, "the operation has no parameter "+extra)
	}
	if p.Op != protocol.OpPut && len(p.Value) != 0 {
		return Refuse(protocol.InvalidArgument, "a "+[...]string{protocol.OpGet: "GET", protocol.OpDelete: "DELETE", protocol.OpIncrement: "counter", protocol.OpExpire: "change of ttl"}[p.Op]+" must not have a body")
	}
	return nil
}

// conditions rejects compare-and-set: an eventual bucket has no single version to compare with.
func (p *Params) conditions() *Fault {
	if p.IfMatch != "" || p.Write() && p.IfNoneMatch != "" {
		return NeedsStrong()
	}
	return nil
}

// NeedsStrong returns the fault for compare-and-set in an eventual bucket.
func NeedsStrong() *Fault {
	return Refuse(protocol.ConditionalNeedsStrong, "If-Match, and If-None-Match on a write, require a strong bucket; this bucket is eventual")
}

// tokens parses the operation's causal token. The core checks that it belongs to this key, using its own
// ring.
func (p *Params) tokens(req *step.Request) (f *Fault) {
	switch {
	case p.Write() && p.Context != "":
		req.Context, f = Token("Quorate-Context", p.Context)
		req.HasContext = true
	case !p.Write() && p.ReadAfter != "":
		req.After, f = Token("Quorate-Read-After", p.ReadAfter)
		req.HasAfter = true
	}
	return f
}

// Token parses a causal token. name is the header it came from.
func Token(name, text string) (version.Context, *Fault) {
	c, err := version.ParseContext(text)
	if err != nil {
		return c, Refuse(protocol.ContextInvalid, name+": "+err.Error())
	}
	return c, nil
}

func (p *Params) counts(req *step.Request) *Fault {
	if p.Consistency != "" {
		if f := CheckConsistency(p.Consistency); f != nil {
			return f
		}
		if p.R != 0 || p.W != 0 {
			return Refuse(protocol.InvalidArgument, "consistency and "+map[bool]string{false: "r", true: "w"}[p.Write()]+" are mutually exclusive; send only one")
		}
	}
	req.R, req.W, req.PW = Count(p.R), Count(p.W), Count(p.PW)
	return nil
}

// Count converts a replica count for the core. The core rejects counts above n, since it knows n.
func Count(n uint32) protocol.Count { return protocol.Count(min(n, protocol.MaxCount)) }

// Resolve sets r or w from a consistency level that passed CheckConsistency. It does nothing for "".
func Resolve(req *step.Request, consistency string, b *hashring.Bucket, ring *hashring.Ring) {
	if consistency == "" {
		return
	}
	count, byDefault := &req.R, b.R
	if req.Op != protocol.OpGet {
		count, byDefault = &req.W, b.W
	}
	switch consistency {
	case "one":
		*count = 1
	case "all":
		*count = protocol.All
	case "quorum":
		// Without a bucket default, 0 already means a majority, which the core computes from the ring it
		// plans with.
		if *count = 0; byDefault != 0 {
			part := ring.PartitionOf(protocol.Hash(req.Bucket, req.Key))
			*count = protocol.Count(hashring.Majority(ring.Counted(b, part)))
		}
	default:
		*count = Count(replicas(consistency))
	}
}

// Bucket looks up a bucket. Other nodes may know a bucket that this one does not, so if retry is set the
// caller should refresh the ring once and look again.
func Bucket(ring *hashring.Ring, name string) (b *hashring.Bucket, retry bool, f *Fault) {
	if ring == nil {
		return nil, true, Refuse(protocol.Starting, "the node does not know the ring yet")
	}
	b, ok := ring.Bucket(name)
	switch {
	case !ok:
		return nil, true, Refuse(protocol.BucketNotFound, "there is no bucket "+name)
	case b.Mode != hashring.Eventual && b.Mode != hashring.Strong:
		return b, false, Refuse(protocol.NotSupported, "buckets in "+string(b.Mode)+" mode are not supported yet")
	}
	return b, false, nil
}

// PutValue validates the value of a put and sets req's value, content type and checksum. idempotencyKey is
// "" if the client sent none.
func PutValue(req *step.Request, value []byte, contentType, idempotencyKey string, limit int) *Fault {
	kind, f := ContentType(contentType)
	if f != nil {
		return f
	}
	if len(value) > limit {
		return TooLarge(int64(len(value)), limit)
	}
	if value == nil {
		value = []byte{}
	}
	req.ContentType, req.Value, req.Sum = kind, value, protocol.Checksum(value)
	BindID(req, idempotencyKey)
	return nil
}

func itoa(n int) string { return strconv.Itoa(n) }
