package eventual

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
)

// fallbackOrder lists the fallbacks of a ring's partitions, nearest first. Every request asks for them although few need one,
// so each list is sorted only once.
type fallbackOrder struct {
	near      *kernel.Nearness
	clockwise *hashring.FallbackCache
	sorted    map[ownerList][]hashring.SID
}

// ownerList names the first n places of a partition.
type ownerList struct {
	partition uint32
	n         int
}

// Of returns the fallbacks for the first n owners of p. The caller must not modify the result.
func (f *fallbackOrder) Of(p uint32, n int) []hashring.SID {
	if f.near.AllNear() {
		return f.clockwise.Of(p, n)
	}
	if f.sorted == nil {
		f.sorted = map[ownerList][]hashring.SID{}
	}
	list, known := f.sorted[ownerList{p, n}]
	if !known {
		list = f.near.Sorted(f.clockwise.Of(p, n))
		f.sorted[ownerList{p, n}] = list
	}
	return list
}
