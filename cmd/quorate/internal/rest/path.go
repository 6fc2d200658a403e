package rest

import (
	"crypto/rand"
	"encoding/hex"
	"strconv"
	"strings"
	"time"
)

// KeyPath returns the URL path of a key. It escapes all but the unreserved characters. It also escapes the
// keys "." and "..", which a proxy would collapse.
func KeyPath(prefix, bucket, key string) string {
	return prefix + bucket + "/" + escape(key)
}

func escape(key string) string {
	const hexDigits = "0123456789ABCDEF"
	dots := strings.Trim(key, ".") == ""
	var b strings.Builder
	for i := 0; i < len(key); i++ {
		switch c := key[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9',
			c == '-', c == '_', c == '~', c == '.' && !dots:
			b.WriteByte(c)
		default:
			b.WriteByte('%')
			b.WriteByte(hexDigits[c>>4])
			b.WriteByte(hexDigits[c&15])
		}
	}
	return b.String()
}

// NewIdempotencyKey returns a key of the form <unix_ms>-<random>, which makes a write safe to retry.
func NewIdempotencyKey(now time.Time) string {
	var r [12]byte
	_, _ = rand.Read(r[:]) // never returns an error
	return strconv.FormatInt(now.UnixMilli(), 10) + "-" + hex.EncodeToString(r[:])
}
