package indexed

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/klauspost/compress/s2"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/internal/leveldisk"
)

// LevelDB's table format (doc/table_format.md in its source) is a run of blocks, of which the last two describe the
// others, and a footer. A block is its content, one byte for its compression, and a checksum. The content is rows, the
// offsets of some of them, and the number of those. A row is three uvarints (the bytes that its key shares with the
// one before, the bytes that follow, and those of its value), the rest of the key, and the value.
const (
	footerSize   = 48
	footerMagic  = "\x57\xfb\x80\x8b\x24\x75\x47\xdb"
	typeDeletion = 0
)

var errBlock = errors.New("not a valid block")

// row is a key's value, or nil if it was deleted or never written. sequence is 0 if there is no row.
type row struct {
	value    []byte
	sequence uint64
}

// blockReader visits the rows of one block after another, and reuses its buffers.
type blockReader struct {
	content  []byte // of the open block
	rest     []byte // the rows after the current one
	restarts []byte // the offsets of the rows that have their whole key, 4 bytes each
	key      []byte // of the current row, with goleveldb's suffix
	value    []byte
	err      error

	expanded []byte // room for the content of a compressed block
}

// open verifies a block, and moves to before its first row.
func (r *blockReader) open(block []byte) { r.openContent(r.contentOf(block)) }

// contentOf returns nil if the block is damaged.
func (r *blockReader) contentOf(block []byte) []byte {
	end := len(block) - leveldisk.BlockTrailer
	if end < 0 || util.NewCRC(block[:end+1]).Value() != binary.LittleEndian.Uint32(block[end+1:]) {
		return nil
	}
	switch block[end] {
	case leveldisk.PlainBlock:
		return block[:end]
	case leveldisk.SnappyBlock:
		r.expanded, _ = s2.Decode(r.expanded[:cap(r.expanded)], block[:end]) // nil after an error
		return r.expanded
	}
	return nil
}

// openContent is open for a block that is verified and decompressed.
func (r *blockReader) openContent(content []byte) {
	r.content = content
	r.rest = nil
	r.restarts = nil
	r.key = r.key[:0]
	r.err = errBlock
	end := int64(len(content)) - 4
	if end < 0 {
		return
	}
	if rows := end - 4*int64(binary.LittleEndian.Uint32(content[end:])); rows >= 0 {
		r.rest = content[:rows]
		r.restarts = content[rows:end]
		r.err = nil
	}
}

// skipTowards moves a block that was just opened to the last of its restarts that lies before the key.
func (r *blockReader) skipTowards(key []byte) {
	rows := r.rest
	from := 0
	for i := 4; i < len(r.restarts); i += 4 { // there are only a few
		offset := int(min(binary.LittleEndian.Uint32(r.restarts[i:]), uint32(len(rows))))
		r.rest = rows[offset:]
		if !r.next() || bytes.Compare(withoutSuffix(r.key), key) >= 0 {
			break
		}
		from = offset
	}
	r.rest = rows[from:]
	r.key = r.key[:0]
}

// next moves to the next row. If it returns false, check err.
func (r *blockReader) next() bool {
	if len(r.rest) == 0 {
		return false
	}
	shared, own, size := r.lengths()
	if r.err != nil || shared > uint64(len(r.key)) || own+size > uint64(len(r.rest)) || shared+own < leveldisk.KeySuffix {
		r.rest, r.err = nil, errBlock
		return false
	}
	r.key = append(r.key[:shared], r.rest[:own]...)
	r.value = r.rest[own:][:size]
	r.rest = r.rest[own+size:]
	return true
}

// lengths reads the three numbers that begin a row. The first two nearly always have one byte each.
func (r *blockReader) lengths() (shared, own, size uint64) {
	if b := r.rest; len(b) > 2 && b[0] < 0x80 && b[1] < 0x80 {
		r.rest = b[2:]
		return uint64(b[0]), uint64(b[1]), r.length()
	}
	return r.length(), r.length(), r.length()
}

func (r *blockReader) length() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v>>32 != 0 {
		r.err = errBlock
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func withoutSuffix(key []byte) []byte { return key[:len(key)-leveldisk.KeySuffix] }

// find returns a copy of the key's first row, which is its newest.
func (r *blockReader) find(key []byte) (row, error) {
	r.skipTowards(key)
	for r.next() {
		if !bytes.Equal(withoutSuffix(r.key), key) {
			continue
		}
		suffix := binary.LittleEndian.Uint64(r.key[len(key):])
		found := row{sequence: suffix >> 8}
		if byte(suffix) != typeDeletion {
			found.value = bytes.Clone(r.value)
		}
		return found, nil
	}
	return row{}, r.err
}
