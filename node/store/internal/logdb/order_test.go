package logdb

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func entriesWith(keys [][]byte) (e entries, refs []ref) {
	for _, key := range keys {
		refs = append(refs, e.add(none, key))
	}
	return e, refs
}

func TestSortingKeepsEveryKeyAndOrdersThem(t *testing.T) {
	key := rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 0xff}), 1, 12) // few values, so that heads are often equal
	rapid.Check(t, func(t *rapid.T) {
		e, got := entriesWith(rapid.SliceOfDistinct(key, func(k []byte) string { return string(k) }).Draw(t, "keys"))
		want := slices.SortedFunc(slices.Values(got), e.compare)
		e.sort(got)
		if !slices.Equal(got, want) {
			t.Fatalf("got the order %v, want %v", got, want)
		}
	})
}

// BenchmarkSortLeafRows sorts what one checkpoint of a fill has in a partition: ascending keys in random leaves.
func BenchmarkSortLeafRows(b *testing.B) {
	var keys [][]byte
	for i := range 35_000 {
		leaf := binary.BigEndian.AppendUint16([]byte("0000l"), uint16(rand.IntN(4096)))
		keys = append(keys, fmt.Appendf(leaf, "a bucketkey-%016d", i))
	}
	e, refs := entriesWith(keys)
	for b.Loop() {
		e.sort(slices.Clone(refs))
	}
}
