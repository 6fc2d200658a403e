package render

import (
	"strings"
	"testing"

	"github.com/quoratedb/quorate/protocol"
)

func TestIdempotencyKeys(t *testing.T) {
	for key, want := range map[string]int64{
		"1795388772846-4f2a9c":                 1795388772846,
		"0-x":                                  0,
		"019a3f5e-7b2e-7c11-8a40-3b9f1c2d4e5f": 0x019a3f5e7b2e,
		"019A3F5E-7B2E-7C11-BA40-3B9F1C2D4E5F": 0x019a3f5e7b2e,
		// Its leading digits must not be read as a time in 1970.
		"01985102-6411-7abc-9def-0123456789ab": 0x019851026411,
		// The variant is not a UUID's, so this is a time and a random part.
		"01985102-6411-7abc-0def-0123456789ab": 1985102,
	} {
		if ms, ok := protocol.IdempotencyKeyTime(key); !ok || ms != want || StrongID(key).StampMS != want {
			t.Errorf("%s: %d %v, in a strong bucket %d, want %d", key, ms, ok, StrongID(key).StampMS, want)
		}
	}
	for _, key := range []string{
		"", "-", "17", "17-", "-x", "+17-x", "1_7-x", "1x-y", "1234567890123456-x", "1-" + strings.Repeat("x", protocol.MaxIdempotencyKey),
		"f47ac10b-58cc-4372-a567-0e02b2c3d479",  // version 4 has no time
		"12345678-58cc-4372-a567-0e02b2c3d479",  // nor when it begins with digits, as one in 43 does
		"019a3f5e-7b2e-7c11-8a40-3b9f1c2d4e5",   // too short
		"019a3f5e-7b2e-7c11-8a40-3b9f1c2d4e5g",  // no hex digit
		"019a3f5e-7b2e-7c11-8a403-b9f1c2d4e5f",  // a dash in the wrong place
		"{19a3f5e-7b2e-7c11-8a40-3b9f1c2d4e5f}", // another way to write one
	} {
		if protocol.ValidIdempotencyKey(key) {
			t.Errorf("%q is taken", key)
		}
	}
	if StrongID("019a3f5e-7b2e-7c11-8a40-3b9f1c2d4e5f").Nonce == StrongID("019a3f5e-7b2e-7c11-8a40-3b9f1c2d4e60").Nonce {
		t.Error("two keys of one millisecond are one request")
	}
}

// The operations of a batch get valid keys with the header's time, whatever form the header has.
func TestBatchKeys(t *testing.T) {
	longest := "17-" + strings.Repeat("x", protocol.MaxIdempotencyKey-3)
	for _, header := range []string{"1795388772846-4f2a9c", "019a3f5e-7b2e-7c11-8a40-3b9f1c2d4e5f", longest} {
		first, second := BatchKey(header, 0), BatchKey(header, 1)
		if !protocol.ValidIdempotencyKey(first) || first == second || StrongID(first).StampMS != StrongID(header).StampMS {
			t.Errorf("the header %s gives the keys %s and %s", header, first, second)
		}
	}
}
