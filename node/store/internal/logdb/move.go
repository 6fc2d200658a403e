package logdb

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
)

// mover rewrites values at the end of the log.
type mover struct {
	db      *DB
	touched *filter // keys that others have written since newMover
	moves   []move
	pending int   // bytes in moves
	moved   int64 // bytes written
	batch   leveldb.Batch
}

// move is a value, and the row that its key had at some time after newMover. A pointer
// comes without its summary.
type move struct{ key, row, value []byte }

// newMover returns a mover that tracks written keys until it is closed.
func (db *DB) newMover() *mover {
	m := &mover{db: db, touched: newFilter(int64(db.o.BufferSize / 16))}
	db.writing.Lock()
	defer db.writing.Unlock()
	db.log.touched = m.touched
	return m
}

func (m *mover) close() {
	m.db.writing.Lock()
	defer m.db.writing.Unlock()
	m.db.log.touched = nil
}

// add queues a move. It retains row and value.
func (m *mover) add(key, row, value []byte) {
	m.moves, m.pending = append(m.moves, move{bytes.Clone(key), row, value}), m.pending+len(key)+len(value)
}

// flush writes the values whose keys still have the same row.
func (m *mover) flush() error {
	db := m.db
	if len(m.moves) == 0 {
		return db.err()
	}
	moves := m.moves
	m.moves, m.pending = nil, 0
	db.writing.Lock()
	defer db.writing.Unlock()
	db.mu.RLock()
	now := db.current()
	db.mu.RUnlock()
	defer now.Release()
	m.batch.Reset()
	for _, v := range moves {
		if !m.touched.excludes(v.key) {
			row, err := now.row(v.key)
			if err != nil {
				return err
			}
			if _, summary, _ := db.pointerIn(v.key, row); !bytes.Equal(row[:len(row)-len(summary)], v.row) {
				continue
			}
		}
		m.batch.Put(v.key, v.value)
	}
	m.moved += int64(len(m.batch.Dump()))
	db.log.touched = nil // no key is moved twice, and these would only fill the filter
	defer func() { db.log.touched = m.touched }()
	return db.append(&m.batch)
}

// evacuate moves the live values at these offsets and removes the segment. If a value or its frame is
// damaged, the segment stays until that key is overwritten.
func (m *mover) evacuate(id segmentID, offsets []uint32) error {
	slices.Sort(offsets)
	left := len(offsets)
	size := int64(0)
	before := m.moved
	err := m.db.withSegment(id.number, func(file io.ReaderAt, n int64) (err error) {
		size = n
		left, err = m.copyFrom(bufio.NewReaderSize(io.NewSectionReader(file, 0, n), int(min(n+headerSize, 2*sliceBytes))), id, offsets)
		return err
	})
	if err == nil {
		err = m.flush()
	}
	if err != nil || left > 0 {
		return err
	}
	m.db.reclaimer.reclaimed.Add(max(0, size-(m.moved-before)))
	return m.db.saveUsage(map[uint64]usage{id.number: {}}, new(leveldb.Batch))
}

// copyFrom reads a segment from front to back, because it is rarely in the page cache.
// It returns how many of the values it could not read.
func (m *mover) copyFrom(in *bufio.Reader, id segmentID, offsets []uint32) (left int, err error) {
	left = len(offsets)
	f, began := frame{segment: id.number}, time.Now()
	for offset, rested := int64(0), int64(0); left > 0 && err == nil; {
		header, _ := in.Peek(headerSize) // without a header, the remaining values stay
		n := id.frameSize(header, offset)
		f.bytes = slices.Grow(f.bytes[:0], int(n))[:n]
		if _, err := io.ReadFull(in, f.bytes); n == 0 || err != nil {
			break // an error would end every pass at this segment, before the fuller ones
		}
		if f.rowsIntact() {
			err = f.each(func(c change) {
				// An empty value has the offset of the next one.
				if _, live := slices.BinarySearch(offsets, uint32(c.at.offset)); live && c.at.size > 0 && c.intact() {
					m.add(c.key, c.at.appendTo(nil), bytes.Clone(c.value))
					left--
				}
			})
		}
		offset += n
		if err == nil && (m.pending >= sliceBytes || offset-rested >= 8*sliceBytes) {
			err = m.flush()
			m.db.restReclaiming(min(time.Since(began), moveWork))
			rested, began = offset, time.Now()
		}
	}
	return left, err
}
