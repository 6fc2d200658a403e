package validate

import (
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// These tests show what valid parameters become. The table of all ports, in package node, covers refusals.

var causalToken = version.Context{Bucket: 1, Seen: version.Vector{{Actor: 1, Counter: 2}}}.Token()

// validated runs all three steps on a request for a valid key.
func validated(req *step.Request, mode hashring.Mode) *render.Fault {
	req.Bucket = "b"
	req.Key = []byte("k")
	if fault := Request(req); fault != nil {
		return fault
	}
	if fault := ForBucket(req, &hashring.Bucket{Mode: mode}, nil); fault != nil || req.Op != protocol.OpPut {
		return fault
	}
	return Value(req, 10)
}

func codeOf(fault *render.Fault) protocol.Code {
	if fault == nil {
		return protocol.OK
	}
	return fault.Code
}

func TestAnEventualPut(t *testing.T) {
	req := &step.Request{
		Request: protocol.Request{
			Op:             protocol.OpPut,
			ContextToken:   causalToken,
			W:              300,
			PW:             1,
			TTL:            time.Hour,
			Timeout:        time.Second,
			IdempotencyKey: "1-a",
		},
	}
	if fault := validated(req, hashring.Eventual); fault != nil {
		t.Fatalf("a valid request was refused: %v", fault)
	}
	if req.Value == nil || req.ContentType != protocol.TypeOctets {
		t.Errorf("got the value %v of type %q, want empty octets", req.Value, req.ContentType)
	}
	if req.W != protocol.MaxCount || req.PW != 1 {
		t.Errorf("got w=%d and pw=%d, want the largest count and 1", req.W, req.PW)
	}
	if !req.HasContext || req.Context.Token() != causalToken {
		t.Errorf("got the context %v, want that of the token", req.Context)
	}
	unbound := HashID("1-a")
	if !req.Idempotent || req.ID == unbound || req.ID[0] != unbound[0] {
		t.Errorf("got the id %v, want %v with the value mixed into its end", req.ID, unbound)
	}
}

func TestAReadIgnoresTheHeadersOfWrites(t *testing.T) {
	id := version.RequestID{1}
	req := &step.Request{
		Request: protocol.Request{Op: protocol.OpHead, AfterToken: causalToken, ContextToken: "junk", IdempotencyKey: "junk"},
		ID:      id,
	}
	fault := validated(req, hashring.Eventual)
	if fault != nil || req.Op != protocol.OpGet || !req.HasAfter || req.HasContext || req.ID != id {
		t.Errorf("got %v and %+v, want a get with its own id that reads after the token", fault, req)
	}
}

func TestUnsupportedOperationsAndModes(t *testing.T) {
	for _, op := range []protocol.Op{0, protocol.OpList, protocol.OpEnd} {
		if fault := validated(&step.Request{Request: protocol.Request{Op: op}}, hashring.Eventual); codeOf(fault) != protocol.NotSupported {
			t.Errorf("operation %d: got %v, want not_supported", op, fault)
		}
	}
	if fault := validated(&step.Request{Request: protocol.Request{Op: protocol.OpGet}}, "other"); codeOf(fault) != protocol.NotSupported {
		t.Errorf("an unknown mode: got %v, want not_supported", fault)
	}
}

func TestParametersOfStrongBuckets(t *testing.T) {
	const invalid = protocol.InvalidArgument
	for _, c := range []struct {
		req  step.Request
		code protocol.Code
	}{
		{step.Request{Request: protocol.Request{Op: protocol.OpGet, R: 1}}, invalid},
		{step.Request{Request: protocol.Request{Op: protocol.OpGet, Sloppy: protocol.No}}, invalid},
		{step.Request{Request: protocol.Request{Op: protocol.OpGet, Consistency: "one"}}, invalid},
		{step.Request{Request: protocol.Request{Op: protocol.OpGet, AfterToken: causalToken}}, protocol.ContextInvalid},
		{step.Request{Request: protocol.Request{Op: protocol.OpPut, W: 1}}, invalid},
		{step.Request{Request: protocol.Request{Op: protocol.OpPut, PW: 1}}, invalid},
		{step.Request{Request: protocol.Request{Op: protocol.OpPut, Consistency: "leader"}}, invalid},
		{step.Request{Request: protocol.Request{Op: protocol.OpPut, TTL: 1}}, invalid},
		{step.Request{Request: protocol.Request{Op: protocol.OpDelete, ContextToken: causalToken}}, protocol.ContextInvalid},
		{step.Request{Request: protocol.Request{Op: protocol.OpPut, IfMatch: "*", IfNoneMatch: "*"}}, invalid},
		{step.Request{Request: protocol.Request{Op: protocol.OpIncrement, W: 2}}, invalid},
		{step.Request{Request: protocol.Request{
			Op:             protocol.OpGet,
			Consistency:    "stale",
			ContextToken:   "junk",
			IdempotencyKey: "junk",
			Newest:         true,
		}}, protocol.OK},
		{step.Request{Request: protocol.Request{Op: protocol.OpPut, IfMatch: `"1.2.3"`, IdempotencyKey: "7-a"}}, protocol.OK},
		{step.Request{Request: protocol.Request{Op: protocol.OpPut, TTL: step.Forever, IdempotencyKey: "7-a"}}, protocol.OK},
		{step.Request{Request: protocol.Request{Op: protocol.OpIncrement, Delta: -4, IfNoneMatch: "*"}}, protocol.OK},
	} {
		req := &c.req
		fault := validated(req, hashring.Strong)
		if codeOf(fault) != c.code {
			t.Errorf("%+v: got %v, want %v", req, fault, c.code)
		}
		if fault != nil {
			continue
		}
		if (req.Level == protocol.LevelStale) != (req.Consistency == "stale") {
			t.Errorf("the consistency %q became the level %v", req.Consistency, req.Level)
		}
		if req.If.IfMatch.IsZero() != (req.IfMatch == "") || req.If.IfNoneMatch != (req.IfNoneMatch != "") {
			t.Errorf("the conditions %q and %q became %+v", req.IfMatch, req.IfNoneMatch, req.If)
		}
		if req.StrongID.IsZero() == (req.Op == protocol.OpPut) || req.Idempotent {
			t.Errorf("%v with the key %q got the strong id %v", req.Op, req.IdempotencyKey, req.StrongID)
		}
	}
}

func TestAnEventualIncrementHasAStrongID(t *testing.T) {
	req := &step.Request{Request: protocol.Request{Op: protocol.OpIncrement, IdempotencyKey: "1700000000000-a"}}
	if fault := validated(req, hashring.Eventual); fault != nil || req.StrongID.StampMS != 1700000000000 {
		t.Errorf("got %v and the id %v, want an id with the key's time", fault, req.StrongID)
	}
}

func TestStrongID(t *testing.T) {
	id := StrongID("1700000000000-a")
	if id.StampMS != 1700000000000 || id != StrongID("1700000000000-a") || StrongID("0-x").IsZero() {
		t.Errorf("got %v, want the key's time, the same id each time, and never none", id)
	}
	if id == StrongID("1700000000000-b") {
		t.Error("two keys of one millisecond are one request")
	}
}

// The operations of a batch get valid keys with the batch's time, whatever form its key has.
func TestBatchKeys(t *testing.T) {
	longest := "17-" + strings.Repeat("x", protocol.MaxIdempotencyKey-3)
	for _, key := range []string{"1795388772846-4f2a9c", "019a3f5e-7b2e-7c11-8a40-3b9f1c2d4e5f", longest} {
		first := BatchKey(key, 0)
		second := BatchKey(key, 1)
		if IdempotencyKey(first) != nil || first == second || StrongID(first).StampMS != StrongID(key).StampMS {
			t.Errorf("the key %s gives the keys %s and %s", key, first, second)
		}
	}
}

// Only a put has a content type. An unchecked one must not travel on, because a peer cannot decode a long one.
func TestOnlyAPutKeepsItsContentType(t *testing.T) {
	for _, op := range []protocol.Op{protocol.OpGet, protocol.OpDelete, protocol.OpIncrement} {
		req := &step.Request{Request: protocol.Request{Op: op, ContentType: strings.Repeat("t", protocol.MaxContentType+1)}}
		fault := validated(req, hashring.Strong)
		if fault != nil || req.ContentType != "" {
			t.Errorf("%s keeps a content type of %d bytes, or is refused: %v", op, len(req.ContentType), fault)
		}
	}
}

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
			t.Errorf("%s: got the time %d (valid: %v), and %d in its strong id, want %d", key, ms, ok, StrongID(key).StampMS, want)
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
			t.Errorf("the malformed key %q is accepted", key)
		}
	}
	if StrongID("019a3f5e-7b2e-7c11-8a40-3b9f1c2d4e5f").Nonce == StrongID("019a3f5e-7b2e-7c11-8a40-3b9f1c2d4e60").Nonce {
		t.Error("two keys of one millisecond are one request")
	}
}
