package indexed

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"

	"github.com/zeebo/xxh3"
)

// An index is an array of 32-bit words:
//
//	header   version, seed, number of blocks, number of slots, and a bit for each kind of key that was skipped
//	offsets  where each block of the table begins, and where the last one ends
//	slots    a hash table with linear probing; a slot is 16 bits of a key's hash and the key's block plus 1, or 0
//
// On disk the words are little-endian and cut into pages, each of which ends with a checksum. So a lookup can use an
// index without loading it.
const (
	indexVersion = 1
	headerWords  = 4 + len(kinds{})

	wordSize  = 4
	pageSize  = 512
	pageWords = pageSize/wordSize - 1

	blockMask = math.MaxUint16
	maxBlocks = blockMask - 1
)

var errIndex = errors.New("the table has no valid index for this key")

// kinds is a set of bytes.
type kinds [8]uint32

func kindsOf(list []byte) (k kinds) {
	for _, kind := range list {
		k[kind/32] |= 1 << (kind % 32)
	}
	return k
}

func (k *kinds) has(kind byte) bool { return k[kind/32]>>(kind%32)&1 != 0 }

func kindOf(key []byte, at int) byte {
	if at >= len(key) {
		return 0
	}
	return key[at]
}

// index is the header of an index, and its words if they are in memory. It never changes.
type index struct {
	seed    uint32 // random for each table, so that no client can choose keys that collide
	blocks  int
	slots   int
	skipped kinds
	words   []uint32
}

// slotsFor fills four slots in five. The search for an absent key then passes 13 on average, about one line of the
// processor's cache, and is led to a block once in 5,000 times.
func slotsFor(keys int) int { return keys + keys/4 + 1 }

func (x *index) hash(key []byte) uint64 { return xxh3.HashSeed(key, uint64(x.seed)) }

// home returns the first slot to try. It depends on the upper half of a hash, and the slot's content on the lower.
func (x *index) home(hash uint64) int { return int((hash >> 32) * uint64(x.slots) >> 32) }

func (x *index) after(slot int) int {
	if slot+1 == x.slots {
		return 0
	}
	return slot + 1
}

func (x *index) offsetWord(block int) int { return headerWords + block }
func (x *index) slotWord(slot int) int    { return headerWords + x.blocks + 1 + slot }
func (x *index) pages() int               { return (x.slotWord(x.slots) + pageWords - 1) / pageWords }

func (x *index) header() []uint32 {
	return append([]uint32{indexVersion, x.seed, uint32(x.blocks), uint32(x.slots)}, x.skipped[:]...)
}

// decodeHeader checks the header against the size of its table, in which each row takes at least a byte.
func decodeHeader(words []uint32, tableSize int64) (*index, error) {
	version, seed, blocks, slots := words[0], words[1], words[2], words[3]
	if version != indexVersion || blocks > maxBlocks || slots == 0 || int64(slots) > 2*tableSize {
		return nil, errIndex
	}
	return &index{seed: seed, blocks: int(blocks), slots: int(slots), skipped: kinds(words[4:headerWords])}, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// pageSum includes the page's offset in the file, so that a page from elsewhere does not pass.
func pageSum(content []byte, offset int64) uint32 {
	return crc32.Update(uint32(offset), castagnoli, content)
}

// encodePages encodes whole pages that begin at an offset of the file.
func encodePages(words []uint32, offset int64) []byte {
	out := make([]byte, 0, len(words)/pageWords*pageSize)
	for ; len(words) > 0; words = words[pageWords:] {
		start := len(out)
		for _, word := range words[:pageWords] {
			out = binary.LittleEndian.AppendUint32(out, word)
		}
		out = binary.LittleEndian.AppendUint32(out, pageSum(out[start:], offset+int64(start)))
	}
	return out
}

// decodePages is the inverse of encodePages. It fills words.
func decodePages(words []uint32, pages []byte, offset int64) error {
	for ; len(pages) > 0; pages, words, offset = pages[pageSize:], words[pageWords:], offset+pageSize {
		content := pages[:pageSize-wordSize]
		if pageSum(content, offset) != binary.LittleEndian.Uint32(pages[len(content):]) {
			return errIndex
		}
		for i := range pageWords {
			words[i] = binary.LittleEndian.Uint32(content[i*wordSize:])
		}
	}
	return nil
}
