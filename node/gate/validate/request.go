package validate

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Request checks what does not depend on the bucket. It turns OpHead and OpCount into OpGet, and gives a write with
// an idempotency key the id that follows from it.
func Request(req *step.Request) *render.Fault {
	if req.Op == protocol.OpHead || req.Op == protocol.OpCount {
		req.Op = protocol.OpGet
	}
	if req.Op != protocol.OpPut {
		req.ContentType = "" // it describes no value, and nothing checks its length before a forward
	}
	if fault := setID(req); fault != nil {
		return fault
	}
	if fault := BucketName(req.Bucket); fault != nil {
		return fault
	}
	if fault := Key(req.Key); fault != nil {
		return fault
	}
	if fault := checkApplicable(req); fault != nil {
		return fault
	}
	if req.Timeout != 0 {
		if fault := Timeout(req.Timeout); fault != nil {
			return fault
		}
	}
	if req.Stripes == 0 {
		return nil
	}
	var fault *render.Fault
	req.Stripes, fault = Stripes(int64(req.Stripes))
	return fault
}

// bodiless names, for an error, the operations on a key that take no value.
var bodiless = [protocol.OpEnd]string{
	protocol.OpGet:       "GET",
	protocol.OpCheck:     "check",
	protocol.OpDelete:    "DELETE",
	protocol.OpIncrement: "counter",
	protocol.OpExpire:    "change of ttl",
}

// checkApplicable refuses parameters that the operation does not have.
func checkApplicable(req *step.Request) *render.Fault {
	var extra string
	switch req.Op {
	case protocol.OpGet, protocol.OpCheck:
		extra = extraOfRead(req)
	case protocol.OpPut, protocol.OpDelete, protocol.OpIncrement, protocol.OpExpire:
		extra = extraOfWrite(req)
	default:
		return render.Refuse(protocol.NotSupported, "the operation does not apply to a key")
	}
	if extra != "" {
		return render.Refuse(protocol.UnknownParameter, "the operation has no parameter "+extra)
	}
	if req.Op != protocol.OpPut && len(req.Value) != 0 {
		return invalid("a " + bodiless[req.Op] + " must not have a body")
	}
	return nil
}

// extraOfRead returns the name of a parameter that a read must not have, or "".
func extraOfRead(req *step.Request) string {
	switch {
	case req.W != 0:
		return "w"
	case req.PW != 0:
		return "pw"
	case req.TTL != 0:
		return "ttl"
	}
	return ""
}

// extraOfWrite returns the name of a parameter that this write must not have, or "".
func extraOfWrite(req *step.Request) string {
	switch {
	case req.R != 0:
		return "r"
	case req.Newest:
		return "resolve"
	case req.Op == protocol.OpDelete && req.TTL != 0:
		return "ttl"
	}
	return ""
}

// ForBucket checks what depends on the bucket's mode. Call it once, after Request. ring may be nil if the bucket has no
// default r or w.
func ForBucket(req *step.Request, bucket *hashring.Bucket, ring *hashring.Ring) *render.Fault {
	switch bucket.Mode {
	case hashring.Strong:
		return forStrong(req)
	case hashring.Eventual:
		return forEventual(req, bucket, ring)
	}
	return render.Refuse(protocol.NotSupported, "buckets in "+string(bucket.Mode)+" mode are not supported yet")
}

// Value checks the value and the content type of a put, and sets its checksum. Call it once, after ForBucket. limit is
// in bytes.
func Value(req *step.Request, limit int) *render.Fault {
	if fault := ContentType(req.ContentType); fault != nil {
		return fault
	}
	if len(req.Value) > limit {
		return ValueTooLarge(int64(len(req.Value)), limit)
	}
	if req.ContentType == "" {
		req.ContentType = protocol.TypeOctets
	}
	if req.Value == nil {
		req.Value = []byte{}
	}
	req.Sum = protocol.Checksum(req.Value)
	bindID(req)
	return nil
}
