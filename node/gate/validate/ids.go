package validate

import (
	"crypto/sha256"
	"encoding/binary"
	"strconv"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// IdempotencyKey checks the form of an idempotency key.
func IdempotencyKey(key string) *render.Fault {
	if protocol.ValidIdempotencyKey(key) {
		return nil
	}
	return invalid("Idempotency-Key must be a UUID of version 7, or UNIX_MS-RANDOM such as 1795388772846-4f2a9c, " +
		"at most 256 characters; a key without a timestamp, such as a UUID of version 4, cannot be expired safely")
}

// setID derives the id of a write from its idempotency key, if it has one.
func setID(req *step.Request) *render.Fault {
	if req.IdempotencyKey == "" || !req.Op.Writes() {
		return nil
	}
	if fault := IdempotencyKey(req.IdempotencyKey); fault != nil {
		return fault
	}
	req.ID = HashID(req.IdempotencyKey)
	return nil
}

// HashID derives a request id from a valid idempotency key.
func HashID(key string) (id version.RequestID) {
	sum := sha256.Sum256([]byte(key))
	copy(id[:], sum[:])
	return id
}

// StrongID derives a strong request id from a valid idempotency key: its timestamp and its hash.
func StrongID(key string) strong.RequestID {
	stampMS, _ := protocol.IdempotencyKeyTime(key)
	return strong.RequestID{StampMS: stampMS, Nonce: HashID(key)}
}

// BatchKey returns the idempotency key of operation i in a batch that has the given valid key. The result is valid
// too, and has the same timestamp.
func BatchKey(batchKey string, i int) string {
	stampMS, _ := protocol.IdempotencyKeyTime(batchKey)
	return strconv.FormatInt(stampMS, 10) + "-" + HashID(batchKey).String() + "/" + strconv.Itoa(i)
}

// bindID completes an eventual put or delete that has an idempotency key, so that it is remembered (E16b). It mixes
// the operation and the value's checksum into the id. A write with a known id is taken for a retry, so reusing a key
// for different bytes would otherwise lose an acknowledged write. A strong bucket records what each id was used for,
// and does not need this.
func bindID(req *step.Request) {
	if req.IdempotencyKey == "" || !req.StrongID.IsZero() {
		return
	}
	req.Idempotent = true
	tail := req.ID[12:]
	binary.BigEndian.PutUint32(tail, binary.BigEndian.Uint32(tail)^req.Sum^uint32(req.Op)<<24)
}
