package step

import (
	"bytes"

	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// MaxStripes limits the stripes of a counter in either mode.
const MaxStripes = version.MaxStripes

// StripeKey returns the key that holds one stripe of a counter.
func StripeKey(counter []byte, stripe uint8) []byte {
	return append(append([]byte(protocol.StripePrefix), stripe), counter...)
}

// IsStripe reports whether a key is in the range that is reserved for stripes.
func IsStripe(key []byte) bool { return bytes.HasPrefix(key, []byte(protocol.StripePrefix)) }

// SplitStripeKey undoes StripeKey. ok is false for a key that StripeKey cannot have made.
func SplitStripeKey(key []byte) (counter []byte, stripe uint8, ok bool) {
	const n = len(protocol.StripePrefix)
	if !IsStripe(key) || len(key) < n+2 || key[n] >= MaxStripes {
		return nil, 0, false
	}
	return key[n+1:], key[n], true
}
