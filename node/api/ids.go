package api

import (
	"crypto/sha256"
	"encoding/binary"
	"strconv"
	"strings"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	// MaxIdempotencyKey is the maximum length of an idempotency key.
	MaxIdempotencyKey = 256
	// maxStampDigits is enough for Unix milliseconds until the year 33658.
	maxStampDigits = 15
	// uuidLen is the length of a UUID as text.
	uuidLen = 36
)

// BadIdempotencyKey returns the fault for a key that fails ValidIdempotencyKey.
func BadIdempotencyKey() *Fault {
	return Refuse(InvalidArgument, "Idempotency-Key must be a UUID of version 7, or UNIX_MS-RANDOM such as 1795388772846-4f2a9c, at most 256 characters; "+
		"a key without a timestamp, such as a UUID of version 4, cannot be expired safely")
}

// ValidIdempotencyKey reports whether v is an idempotency key: a UUID of version 7 or
// <unix_ms>-<random>.
func ValidIdempotencyKey(v string) bool {
	_, ok := keyTime(v)
	return ok
}

// keyTime returns the time that an idempotency key carries, in unix milliseconds.
func keyTime(v string) (ms int64, ok bool) {
	// Check for a UUID first: it may begin with eight decimal digits that are not a timestamp.
	if isUUID(v) {
		return uuidTime(v)
	}
	stamp, random, ok := strings.Cut(v, "-")
	if !ok || random == "" || len(v) > MaxIdempotencyKey || len(stamp) > maxStampDigits {
		return 0, false
	}
	n, err := strconv.ParseUint(stamp, 10, 63) // accepts digits only
	return int64(n), err == nil
}

// isUUID reports whether v is a UUID of any version (RFC 9562).
func isUUID(v string) bool {
	if len(v) != uuidLen || !strings.ContainsRune("89abAB", rune(v[19])) {
		return false
	}
	for i := range len(v) {
		if dash := i == 8 || i == 13 || i == 18 || i == 23; dash != (v[i] == '-') || !dash && !isHex(v[i]) {
			return false
		}
	}
	return true
}

// uuidTime returns the time of a UUID if its version is 7 (RFC 9562, 5.7).
func uuidTime(v string) (ms int64, ok bool) {
	if v[14] != '7' {
		return 0, false
	}
	n, err := strconv.ParseUint(v[:8]+v[9:13], 16, 48)
	return int64(n), err == nil
}

func isHex(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c && c <= 'f' || 'A' <= c && c <= 'F'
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
	ms, _ := keyTime(header)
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
