package strongdriver

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// CheckAtomic returns why an atomic batch cannot run in a bucket, or OK (A3).
func CheckAtomic(r *step.Request, b *hashring.Bucket) (protocol.Code, string) {
	switch {
	case !b.Tags:
		return protocol.AtomicNeedsTag, "an atomic batch needs a strong bucket that was created with tags"
	case len(r.Steps) == 0 || len(r.Steps) > strong.MaxSteps:
		return protocol.InvalidArgument, fmt.Sprintf("an atomic batch must have 1 to %d operations; this one has %d",
			strong.MaxSteps, len(r.Steps))
	case r.ValueBytes() > strong.MaxAtomicBytes:
		return protocol.ValueTooLarge, fmt.Sprintf("the values of an atomic batch have %d bytes, the limit is %d",
			r.ValueBytes(), strong.MaxAtomicBytes)
	case r.Level != protocol.LevelDefault && r.Level != protocol.LevelLeader:
		return protocol.InvalidArgument, "an atomic batch is always served by the primary; consistency must be leader"
	}
	tag, seen := protocol.Tag(r.Key), make(map[string]bool, len(r.Steps))
	for i := range r.Steps {
		step := &r.Steps[i]
		switch own := protocol.Tag(step.Key); {
		case !slices.Contains([]protocol.Op{protocol.OpPut, protocol.OpDelete, protocol.OpGet, protocol.OpCheck}, step.Op):
			return protocol.InvalidArgument, fmt.Sprintf("operation %d is not a put, delete, get or check", i)
		case own == nil:
			return protocol.AtomicNeedsTag, fmt.Sprintf("the key of operation %d has no tag in braces", i)
		case !bytes.Equal(own, tag):
			return protocol.AtomicNeedsTag, fmt.Sprintf("the key of operation %d has another tag than the first", i)
		case seen[string(step.Key)]: // two values would have one version (A4)
			return protocol.InvalidArgument, fmt.Sprintf("operation %d repeats a key; in an atomic batch each key may appear once", i)
		}
		seen[string(step.Key)] = true
	}
	return protocol.OK, ""
}

// atomicOutcome completes the answer to a batch with what its steps have found.
func atomicOutcome(out *step.Reply, r *strong.Reply) {
	switch r.Code {
	case strong.Done:
		out.Strong = &step.StrongReply{Version: r.Version, Values: r.Values, Again: r.Again}
	case strong.PreconditionFailed, strong.Striped, strong.TooLarge:
		out.Strong = &step.StrongReply{Version: r.Version, Count: r.Count, Again: r.Again}
		out.Detail = fmt.Sprintf("operation %d: %s", r.Count, out.Detail)
	}
}
