package render

import (
	"crypto/sha256"
	"encoding/binary"
	"strconv"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// BadIdempotencyKey returns the fault for a key that fails ValidIdempotencyKey.
func BadIdempotencyKey() *Fault {
	return Refuse(protocol.InvalidArgument, "Idempotency-Key must be a UUID of version 7, or UNIX_MS-RANDOM such as 1795388772846-4f2a9c, at most 256 characters; "+
		"a key without a timestamp, such as a UUID of version 4, cannot be expired safely")
}

// HashID derives a request id from a valid Idempotency-Key.
func HashID(text string) (id version.RequestID) {
	sum := sha256.Sum256([]byte(text))
	copy(id[:], sum[:])
	return id
}

// BatchKey returns the idempotency key of operation i in a batch whose header has the given valid key. The
// result is valid too, and has the same timestamp.
func BatchKey(header string, i int) string {
	ms, _ := protocol.IdempotencyKeyTime(header)
	return strconv.FormatInt(ms, 10) + "-" + HashID(header).String() + "/" + strconv.Itoa(i)
}

// BindID completes a put or delete whose id was derived from an Idempotency-Key, so that it is remembered
// (E16b). It mixes the operation and the value's checksum into the id: a write with a known id is taken for
// a retry, so reusing a key for different bytes would otherwise lose an acknowledged write.
// Strong buckets do not need this: they record what each id was used for.
func BindID(req *step.Request, idempotencyKey string) {
	if idempotencyKey == "" || !req.StrongID.IsZero() {
		return
	}
	req.Idempotent = true
	tail := req.ID[12:]
	binary.BigEndian.PutUint32(tail, binary.BigEndian.Uint32(tail)^req.Sum^uint32(req.Op)<<24)
}
