package core

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// An atomic batch (PROTOCOLS.md, 3.9) travels like a request for its first key. Only the primary looks at
// its steps.

// Atomic turns r into an atomic batch of steps, which must not be empty. Each step is an OpPut, OpDelete,
// OpGet or OpCheck with a key and perhaps a condition. The bucket, id and timeout are r's.
func (r *Request) Atomic(steps []Request) { r.Op, r.Key, r.Steps = OpAtomic, steps[0].Key, steps }

// stepsWrite reports whether any step of a batch is a write.
func (r *Request) stepsWrite() bool {
	for i := range r.Steps {
		if r.Steps[i].Op.Writes() {
			return true
		}
	}
	return false
}

// stepsRead reports whether any step of a batch returns a value.
func (r *Request) stepsRead() bool {
	return slices.ContainsFunc(r.Steps, func(step Request) bool { return step.Op == OpGet })
}

// stores reports whether a write needs disk space, as a delete does not.
func (r *Request) stores() bool {
	if r.Op == OpAtomic {
		return slices.ContainsFunc(r.Steps, func(step Request) bool { return step.Op == OpPut })
	}
	return r.Op != OpDelete
}

// valueBytes returns the size of the values that the request writes.
func (r *Request) valueBytes() int {
	n := len(r.Value)
	for i := range r.Steps {
		n += len(r.Steps[i].Value)
	}
	return n
}

// checkAtomic returns why an atomic batch cannot run in a bucket, or OK (A3).
func checkAtomic(r *Request, b *hashring.Bucket) (Code, string) {
	switch {
	case !b.Tags:
		return AtomicNeedsTag, "an atomic batch needs a strong bucket that was created with tags"
	case len(r.Steps) == 0 || len(r.Steps) > strong.MaxSteps:
		return InvalidArgument, fmt.Sprintf("an atomic batch must have 1 to %d operations; this one has %d", strong.MaxSteps, len(r.Steps))
	case r.valueBytes() > strong.MaxAtomicBytes:
		return ValueTooLarge, fmt.Sprintf("the values of an atomic batch have %d bytes, the limit is %d", r.valueBytes(), strong.MaxAtomicBytes)
	case r.Level != LevelDefault && r.Level != LevelLeader:
		return InvalidArgument, "an atomic batch is always served by the primary; consistency must be leader"
	}
	tag, seen := hashring.Tag(r.Key), make(map[string]bool, len(r.Steps))
	for i := range r.Steps {
		step := &r.Steps[i]
		switch own := hashring.Tag(step.Key); {
		case !slices.Contains([]Op{OpPut, OpDelete, OpGet, OpCheck}, step.Op):
			return InvalidArgument, fmt.Sprintf("operation %d is not a put, delete, get or check", i)
		case own == nil:
			return AtomicNeedsTag, fmt.Sprintf("the key of operation %d has no tag in braces", i)
		case !bytes.Equal(own, tag):
			return AtomicNeedsTag, fmt.Sprintf("the key of operation %d has another tag than the first", i)
		case seen[string(step.Key)]: // two values would have one version (A4)
			return InvalidArgument, fmt.Sprintf("operation %d repeats a key; in an atomic batch each key may appear once", i)
		}
		seen[string(step.Key)] = true
	}
	return OK, ""
}

// atomicOutcome completes the answer to a batch with what its steps have found.
func atomicOutcome(out *Reply, r *strong.Reply) {
	switch r.Code {
	case strong.Done:
		out.Strong = &StrongReply{Version: r.Version, Values: r.Values, Again: r.Again}
	case strong.PreconditionFailed, strong.Striped, strong.TooLarge:
		out.Strong = &StrongReply{Version: r.Version, Count: r.Count, Again: r.Again}
		out.Detail = fmt.Sprintf("operation %d: %s", r.Count, out.Detail)
	}
}
