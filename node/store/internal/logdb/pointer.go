package logdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/syndtr/goleveldb/leveldb/cache"
	"github.com/syndtr/goleveldb/leveldb/storage"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/node/store/internal/compression"
	"github.com/quoratedb/quorate/node/store/internal/fields"
)

// pointer is the location and checksum of a value in the log. It is encoded as pointerTag, three uvarints,
// the checksum, and the value's summary.
type pointer struct {
	segment, offset, size uint64
	sum                   uint32
}

// pointerTag begins no plain value. In the log, where no pointers are, the same byte marks a compressed one.
const pointerTag = compression.Tag

func isPointer(row []byte) bool { return len(row) > 0 && row[0] == pointerTag }

func (p pointer) appendTo(dst []byte) []byte {
	return binary.BigEndian.AppendUint32(fields.AppendUvarints(append(dst, pointerTag), p.segment, p.offset, p.size), p.sum)
}

// footprint estimates the space of the value and its row in a segment. It includes the key, or a segment
// of long keys would look half dead however often it was rewritten.
func (p pointer) footprint(key []byte) int64 { return int64(p.size) + int64(len(key)) + 8 }

func (p pointer) end() uint64 { return p.offset + p.size }

func (p pointer) placement(key []byte) placement {
	return placement{p.segment, uint32(p.offset), uint32(p.footprint(key))}
}

// pointerIn decodes a row; ok is false if the row is the value itself. A row that does not
// decode points to segment 0, which never exists.
func (db *DB) pointerIn(key, row []byte) (p pointer, summary []byte, ok bool) {
	if !isPointer(row) || !db.o.Separable(prefixOf(key)) {
		return p, nil, false
	}
	p, summary = decodePointer(row)
	return p, summary, true
}

func decodePointer(row []byte) (p pointer, summary []byte) {
	d := decoder{b: row}
	d.take(1) // pointerTag
	p = pointer{d.uvarint(), d.uvarint(), d.uvarint(), d.uint32()}
	if d.bad || p.size > maxBatch {
		return pointer{}, nil
	}
	return p, d.b
}

// SegmentsDir is the log's directory inside the tree's, as errors name it.
const SegmentsDir = "segments"

func segmentFile(number uint64) storage.FileDesc {
	return storage.FileDesc{Type: storage.TypeJournal, Num: int64(number)}
}

func segmentName(number uint64) string { return SegmentsDir + "/" + segmentFile(number).String() }

// valueFiles reads values, and keeps the most recently used segments open.
type valueFiles struct {
	dir      leveldisk.Base
	open     *cache.Cache
	codec    *compression.Codec // set by recover
	onDamage func(error)
}

type openSegment struct{ storage.Reader }

// Release is called by the cache once the segment is evicted and no longer in use.
func (s openSegment) Release() { _ = s.Close() } // it was only read

func newValueFiles(dir leveldisk.Base, o Options) valueFiles {
	return valueFiles{dir: dir, open: cache.NewCache(cache.NewLRU(o.OpenSegments)), onDamage: o.OnDamage}
}

func (v valueFiles) read(p pointer) (value []byte, err error) {
	h := v.open.Get(0, p.segment, func() (int, cache.Value) {
		var r storage.Reader
		r, err = v.dir.Open(segmentFile(p.segment))
		if err != nil {
			return 0, nil
		}
		return 1, openSegment{r}
	})
	n := -1
	if h != nil {
		value = make([]byte, p.size)
		n, err = h.Value().(openSegment).ReadAt(value, int64(p.offset))
		h.Release()
	}
	switch {
	case n == len(value) && checksum(value) == p.sum:
		value, err = v.codec.Expand(value)
		if err == nil {
			return value, nil
		}
		err = fmt.Errorf("%w: %w", ErrDamagedValue, err)
	case err == nil, errors.Is(err, io.EOF), errors.Is(err, fs.ErrNotExist):
		err = ErrDamagedValue
	}
	if err = fmt.Errorf("%s at offset %d: %w", segmentName(p.segment), p.offset, err); errors.Is(err, ErrDamagedValue) {
		v.onDamage(err)
	}
	return nil, err
}

func (v valueFiles) evict(segment uint64) { v.open.Evict(0, segment) }
func (v valueFiles) close()               { v.open.EvictAll() }
