package render

import (
	"crypto/sha256"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// StrongParams holds the parameters of a request to a strong bucket, other than key and value. A zero field means
// that the parameter was not given.
type StrongParams struct {
	Counts         string // which of r, w, pw and sloppy was given
	Token          string // name of the causal token header that was given
	Consistency    string
	IfMatch        string // raw header; writes only
	IfNoneMatch    string // writes only
	IdempotencyKey string // writes only; already validated
}

// Fill validates a and sets the strong fields of req. Parameters that do not apply to strong buckets are
// rejected, never ignored.
func (a *StrongParams) Fill(req *step.Request) (f *Fault) {
	write := req.Op.Writes()
	switch {
	case a.Counts != "":
		return Refuse(protocol.InvalidArgument, a.Counts+" is for eventual buckets: a strong write needs a majority, and a strong read takes consistency leader, quorum, replica or stale")
	case a.Token != "":
		return Refuse(protocol.ContextInvalid, a.Token+" is for eventual buckets; a strong bucket compares ETags (If-Match) and its reads need no token")
	case write && a.Consistency != "":
		return Refuse(protocol.InvalidArgument, "a strong write always needs a majority; consistency is for reads")
	}
	if f = checkStrongTTL(req); f != nil {
		return f
	}
	if !write {
		req.Level, f = ParseLevel(a.Consistency)
		return f
	}
	if req.If, f = Condition(a.IfMatch, a.IfNoneMatch); f != nil {
		return f
	}
	if a.IdempotencyKey != "" {
		req.StrongID = StrongID(a.IdempotencyKey)
	}
	return nil
}

// FillStep is Fill for a step of an atomic batch, where a read may have a condition too.
func (a *StrongParams) FillStep(step *step.Request) (f *Fault) {
	if f = a.Fill(step); f == nil {
		step.If, f = Condition(a.IfMatch, a.IfNoneMatch)
	}
	return f
}

// checkStrongTTL checks the time to live of a request to a strong bucket.
func checkStrongTTL(req *step.Request) *Fault {
	switch {
	case req.TTL == 0 && req.Op == protocol.OpExpire:
		return Refuse(protocol.InvalidArgument, "ttl is missing; it must be a duration such as 30s, or 0 for no expiry")
	case req.TTL == 0, req.TTL == step.KeepTTL && req.Op == protocol.OpPut:
		return nil
	}
	return CheckTTL(req.TTL)
}

// ParseLevel parses a consistency level; "" is the default.
func ParseLevel(word string) (protocol.Level, *Fault) {
	level, ok := protocol.ParseLevel(word)
	if !ok {
		return 0, Refuse(protocol.InvalidArgument, "consistency must be leader, lease, quorum, replica or stale in a strong bucket")
	}
	return level, nil
}

// StrongID derives a strong request id from a valid Idempotency-Key: its timestamp and its hash.
func StrongID(key string) (id strong.RequestID) {
	id.StampMS, _ = protocol.IdempotencyKeyTime(key)
	sum := sha256.Sum256([]byte(key))
	copy(id.Nonce[:], sum[:])
	return id
}

// Created reports whether req, if it succeeded, created the key under If-None-Match: *.
func Created(req *step.Request) bool { return req.Op == protocol.OpPut && req.If.IfNoneMatch }
