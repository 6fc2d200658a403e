package step

import (
	"github.com/quoratedb/quorate/quorum/strong"
)

// expiryMS returns the expiry of a restoring write's only value, or 0. r may be nil.
func (r *Restore) ExpiryMS() int64 {
	if r == nil || len(r.Values.Siblings) != 1 {
		return 0
	}
	return r.Values.Siblings[0].ExpiryMS
}

// fill turns op into the restoring write.
func (r *Restore) Fill(op *strong.Op) {
	s := &r.Values.Siblings[0]
	op.If.IfNoneMatch, op.IfNew = true, !r.Merge
	op.TTL, op.ExpiryMS = Forever, s.ExpiryMS
	if s.Counter != nil {
		op.Kind, op.Delta, op.Stripes = strong.OpIncrement, s.Counter.Sum().Low, s.Counter.Stripes
		return
	}
	op.Data, op.ContentType, op.Sum = s.Value, s.ContentType, s.Sum
}
