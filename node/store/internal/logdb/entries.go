package logdb

import (
	"encoding/binary"
	"math"
)

// entries holds each key of a buffer once, and all its rows. It only grows, so keys and rows can be read from a copy
// of it without a lock. Both kinds of entry are a link, a size (4 bytes each) and the bytes. A key links to its newest
// row, which is the only field that changes, and a row to the row before it.
//
// The memory comes in pages. Allocating or copying all of it at once would hold up a commit for tenths of a second.
type entries struct {
	pages [][]byte // pages[i] begins at the offset i*entryPage, and reaches to the end of its allocation
	end   ref      // of the last entry
}

// ref is the offset of an entry.
type ref uint32

const (
	entryPage   = 256 << 10
	entryHeader = 8
	none        = math.MaxUint32 // as a ref: no entry; as the size of a row: a deletion
)

// from returns the memory that begins with an entry.
func (e entries) from(r ref) []byte { return e.pages[r/entryPage][r%entryPage:] }

func (e entries) link(r ref) ref { return ref(binary.LittleEndian.Uint32(e.from(r))) }

func (e entries) setLink(r, to ref) { binary.LittleEndian.PutUint32(e.from(r), uint32(to)) }

// at returns a key or a row, or nil for a deletion.
func (e entries) at(r ref) []byte {
	entry := e.from(r)
	size := binary.LittleEndian.Uint32(entry[4:])
	if size == none {
		return nil
	}
	return entry[entryHeader:][:size:size]
}

// add appends a key or a row, or with nil a deletion.
func (e *entries) add(link ref, b []byte) ref {
	size := uint32(len(b))
	if b == nil {
		size = none
	}
	r := e.allocate(entryHeader + len(b))
	entry := e.from(r)
	binary.LittleEndian.PutUint32(entry, uint32(link))
	binary.LittleEndian.PutUint32(entry[4:], size)
	copy(entry[entryHeader:], b)
	return r
}

// allocate returns the offset of n bytes in one piece. If they do not fit into the last page, its rest stays unused.
func (e *entries) allocate(n int) ref {
	capacity := ref(len(e.pages) * entryPage)
	if ref(n) > capacity-e.end {
		e.end = capacity
		pages := (n + entryPage - 1) / entryPage
		memory := make([]byte, pages*entryPage)
		for i := range pages {
			e.pages = append(e.pages, memory[i*entryPage:])
		}
	}
	r := e.end
	e.end += ref(n)
	return r
}
