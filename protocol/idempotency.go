package protocol

import (
	"strconv"
	"strings"
)

const (
	// MaxIdempotencyKey is the maximum length of an idempotency key.
	MaxIdempotencyKey = 256
	// maxStampDigits is enough for Unix milliseconds until the year 33658.
	maxStampDigits = 15
	// uuidLen is the length of a UUID as text.
	uuidLen = 36
)

// ValidIdempotencyKey reports whether v is an idempotency key: a UUID of version 7 or
// <unix_ms>-<random>.
func ValidIdempotencyKey(v string) bool {
	_, ok := IdempotencyKeyTime(v)
	return ok
}

// IdempotencyKeyTime returns the time that an idempotency key carries, in Unix milliseconds. ok is false
// if v is no idempotency key.
func IdempotencyKeyTime(v string) (ms int64, ok bool) {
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
		wantDash := i == 8 || i == 13 || i == 18 || i == 23
		if wantDash && v[i] != '-' || !wantDash && !isHex(v[i]) {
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
	return strings.IndexByte("0123456789abcdefABCDEF", c) >= 0
}
