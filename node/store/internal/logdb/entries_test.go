package logdb

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"
)

func TestEntriesOfAnySizeStayReadable(t *testing.T) {
	const fillsAPage = entryPage - entryHeader
	size := rapid.SampledFrom([]int{0, 1, 100, entryPage / 2, fillsAPage - entryHeader, fillsAPage, fillsAPage + 1, 3 * entryPage})
	rapid.Check(t, func(t *rapid.T) {
		var e entries
		rows := map[ref][]byte{}
		for i, n := range rapid.SliceOfN(size, 1, 12).Draw(t, "sizes") {
			row := bytes.Repeat([]byte{byte(i + 1)}, n)
			before := e.end
			r := e.add(ref(n), row)
			if r < before || r >= e.end {
				t.Fatalf("entry %d is at %d, but views need it between %d and %d", i, r, before, e.end)
			}
			rows[r] = row
		}
		for r, row := range rows {
			if !bytes.Equal(e.at(r), row) || e.link(r) != ref(len(row)) {
				t.Fatalf("the entry of %d bytes at %d has changed", len(row), r)
			}
		}
	})
}
