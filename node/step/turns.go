package step

import (
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// size returns the approximate size of the row's value.
func (r *Row) Size() int { return BytesOf(r.Object, r.Strong) }

// BytesOf returns the size of an object in bytes, or 0 if it is nil.
func BytesOf(o *version.Object, s *strong.Value) int {
	n := o.Size()
	if s != nil {
		n += len(s.Data)
	}
	return n
}
