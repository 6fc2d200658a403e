package strongdriver

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// checkRestore returns why a strong partition cannot take a restoring write, or OK.
func checkRestore(r *step.Restore, b *hashring.Bucket) (protocol.Code, string) {
	switch {
	case r == nil:
	case len(r.Values.Siblings) != 1 || !r.Values.Counter().Sum().Fits():
		return protocol.InvalidArgument, "a key of a strong bucket holds one value, which, as a counter, fits 64 bits"
	case b.Restore.Incarnation < r.Incarnation: // its versions could repeat old ones (R5)
		return protocol.Starting, "the primary does not know of the restore yet"
	}
	return protocol.OK, ""
}

// restoredExpiryMS returns the expiry of a restoring write's only value, or 0. r may be nil.
func restoredExpiryMS(r *step.Restore) int64 {
	if r == nil || len(r.Values.Siblings) != 1 {
		return 0
	}
	return r.Values.Siblings[0].ExpiryMS
}

// fillRestore turns op into the restoring write.
func fillRestore(r *step.Restore, op *strong.Op) {
	s := &r.Values.Siblings[0]
	op.If.IfNoneMatch = true
	op.IfNew = !r.Merge
	op.TTL = step.Forever
	op.ExpiryMS = s.ExpiryMS
	if s.Counter != nil {
		op.Kind = strong.OpIncrement
		op.Delta = s.Counter.Sum().Low
		op.Stripes = s.Counter.Stripes
		return
	}
	op.Data = s.Value
	op.ContentType = s.ContentType
	op.Sum = s.Sum
}
