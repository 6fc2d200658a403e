package step

import (
	"github.com/quoratedb/quorate/protocol"
	"slices"
)

// An atomic batch (PROTOCOLS.md, 3.9) travels like a request for its first key. Only the primary looks at
// its steps.

// Atomic turns r into an atomic batch of steps, which must not be empty. Each step is an OpPut, OpDelete,
// OpGet or OpCheck with a key and perhaps a condition. The bucket, id and timeout are r's.
func (r *Request) Atomic(steps []Request) {
	r.Op, r.Key, r.Steps = protocol.OpAtomic, steps[0].Key, steps
}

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
func (r *Request) StepsRead() bool {
	return slices.ContainsFunc(r.Steps, func(step Request) bool { return step.Op == protocol.OpGet })
}

// stores reports whether a write needs disk space, as a delete does not.
func (r *Request) Stores() bool {
	if r.Op == protocol.OpAtomic {
		return slices.ContainsFunc(r.Steps, func(step Request) bool { return step.Op == protocol.OpPut })
	}
	return r.Op != protocol.OpDelete
}

// valueBytes returns the size of the values that the request writes.
func (r *Request) ValueBytes() int {
	n := len(r.Value)
	for i := range r.Steps {
		n += len(r.Steps[i].Value)
	}
	return n
}
