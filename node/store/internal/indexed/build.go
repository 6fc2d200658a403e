package indexed

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
)

// builder makes a table's index from the blocks as goleveldb writes them, so that nothing is read back. If they are
// not what it expects, the table gets no index.
type builder struct {
	index  index
	kindAt int
	block  blockReader

	size    int64    // of the table so far
	offsets []uint32 // of its blocks
	keys    []uint64 // in key order: the hash, with the block plus 1 in place of its lowest bits
	lastKey []byte

	failed, complete bool
}

func newBuilder(skipped kinds, kindAt int) *builder {
	return &builder{index: index{seed: rand.Uint32(), skipped: skipped}, kindAt: kindAt}
}

// Add takes one block, or the footer.
func (b *builder) Add(piece []byte) {
	offset := b.size
	b.size += int64(len(piece))
	switch {
	case b.failed || b.complete || b.size > math.MaxUint32 || len(b.offsets) >= maxBlocks:
		b.failed = true
	case len(piece) == footerSize && bytes.HasSuffix(piece, []byte(footerMagic)): // no block has that compression
		b.end(piece)
	default:
		b.offsets = append(b.offsets, uint32(offset))
		b.addKeys(piece)
	}
}

func (b *builder) addKeys(block []byte) {
	for b.block.open(block); b.block.next(); {
		key := withoutSuffix(b.block.key)
		if b.index.skipped.has(kindOf(key, b.kindAt)) {
			continue
		}
		if olderRow := len(b.keys) > 0 && bytes.Equal(key, b.lastKey); olderRow {
			continue
		}
		if len(b.keys) == cap(b.keys) {
			b.keys = slices.Grow(b.keys, 3*len(b.keys)) // append's small steps would copy each key five times
		}
		b.keys = append(b.keys, b.index.hash(key)&^blockMask|uint64(len(b.offsets)))
		b.lastKey = append(b.lastKey[:0], key...)
	}
	b.failed = b.block.err != nil
}

// end drops what was taken from the blocks that describe the table. The footer begins with the offset of the first.
func (b *builder) end(footer []byte) {
	rowsEnd, _ := binary.Uvarint(footer)
	b.index.blocks, b.complete = slices.BinarySearch(b.offsets, uint32(rowsEnd))
	b.keys = slices.DeleteFunc(b.keys, func(key uint64) bool { return int(key&blockMask) > b.index.blocks })
}

// Finish returns the encoded index, or nil.
//
// The older rows of a key may continue in the next block, and another key there may have the same 16 bits. But keys
// are inserted in order, so a search meets a key's own slot before any slot of a later block.
func (b *builder) Finish() []byte {
	if b.failed || !b.complete {
		return nil
	}
	x := &b.index
	x.slots = slotsFor(len(b.keys))
	words := make([]uint32, x.pages()*pageWords)
	copy(words, x.header())
	copy(words[x.offsetWord(0):], b.offsets[:x.blocks+1])
	slots := words[x.slotWord(0):]
	for _, key := range b.keys {
		slot := x.home(key)
		for slots[slot] != 0 {
			slot = x.after(slot)
		}
		slots[slot] = uint32(key)
	}
	return encodePages(words, b.size)
}
