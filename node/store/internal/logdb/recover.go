package logdb

import (
	"bufio"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/storage"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/node/store/internal/compression"
)

func damaged(segment uint64, offset int64, format string, args ...any) error {
	return &leveldisk.ErrDamaged{File: segmentName(segment), Offset: offset, Reason: fmt.Sprintf(format, args...)}
}

// recover checkpoints the segments that the tree does not cover, and begins a new one.
// It writes nothing before it has read them all.
func (db *DB) recover() error {
	s, err := db.loadState()
	if err != nil {
		return err
	}
	db.values.codec, err = compression.New(s.dictionaries)
	if err != nil {
		return err
	}
	if err := db.resumeFollower(); err != nil {
		return err
	}
	files, err := db.logFiles.List(storage.TypeJournal)
	if err != nil {
		return err
	}
	if !s.started {
		return db.startLog(files)
	}
	if err := db.checkCounted(); err != nil {
		return err
	}
	newest := segmentID{s.covered.number + 1, s.covered.salt}
	for _, fd := range files {
		if number := uint64(fd.Num); number < firstCopy {
			newest.number = max(newest.number, number)
		} else {
			db.reclaimer.mover.next = max(db.reclaimer.mover.next, number+1)
		}
	}
	r := replay{db: db}
	for number := s.covered.number + 1; number <= newest.number; number++ {
		if err := db.withSegment(number, func(file io.ReaderAt, size int64) error {
			return r.segment(segmentID{number, newest.salt}, file, size)
		}); err != nil {
			return err
		}
	}
	if err := r.checkpoint(newest); err != nil {
		return err
	}
	for _, fd := range files {
		db.removeUnused(uint64(fd.Num))
	}
	db.start()
	return nil
}

// startLog begins the log of a new database. It allows only the empty segment that an interrupted attempt leaves.
func (db *DB) startLog(files []storage.FileDesc) error {
	for _, fd := range files {
		if err := db.withSegment(uint64(fd.Num), func(_ io.ReaderAt, size int64) error {
			if size > 0 {
				return damaged(uint64(fd.Num), 0, "the database has no record of this log")
			}
			return nil
		}); err != nil {
			return err
		}
	}
	var salt [4]byte
	_, _ = rand.Read(salt[:]) // never fails
	zero := segmentID{salt: binary.BigEndian.Uint32(salt[:])}
	if err := db.beginAfter(zero); err != nil {
		return err
	}
	if err := db.cover(zero, new(leveldb.Batch), db.o.Follower.Seal()); err != nil {
		return err
	}
	db.start()
	return nil
}

// checkCounted finds segments of the ledger that are missing or too short.
func (db *DB) checkCounted() error {
	for number, u := range db.ledger.segments {
		if err := db.withSegment(number, func(_ io.ReaderAt, size int64) error {
			if size < u.size {
				return damaged(number, size, "the segment has %d bytes, expected %d", size, u.size)
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

func (db *DB) withSegment(number uint64, use func(file io.ReaderAt, size int64) error) error {
	file, err := db.logFiles.Open(segmentFile(number))
	if errors.Is(err, fs.ErrNotExist) {
		return damaged(number, 0, "the segment is missing")
	} else if err != nil {
		return err
	}
	size, err := file.Seek(0, io.SeekEnd)
	if err == nil {
		err = use(file, size)
	}
	return errors.Join(err, file.Close())
}

// replay reads segments into buffers. It stays one frame behind, because only the header
// of the next frame proves that a frame was synced.
type replay struct {
	db       *DB
	segments []*replayed
	last     frame     // read and not applied; without bytes if there is none
	lastIn   *replayed // its segment
	cutOff   error     // an earlier segment has no end frame: damage if a frame follows
}

// replayed is a segment up to the last frame that is known to be synced.
type replayed struct {
	number uint64
	rows   *buffer
	size   int64
}

func (r *replay) segment(id segmentID, file io.ReaderAt, size int64) error {
	s := &replayed{number: id.number, rows: newBuffer()}
	r.segments = append(r.segments, s)
	in := bufio.NewReaderSize(io.NewSectionReader(file, 0, size), int(min(size+headerSize, 1<<20)))
	offset, ended := int64(0), false
	for !ended {
		header, err := in.Peek(headerSize)
		if err != nil && err != io.EOF {
			return err
		}
		n := id.frameSize(header, offset)
		if n == 0 {
			break
		}
		if err := r.applyLast(); err != nil {
			return err
		}
		if offset+n > size {
			break
		}
		r.last = frame{id.number, slices.Grow(r.last.bytes, int(n))[:n]}
		r.lastIn = s
		if _, err := io.ReadFull(in, r.last.bytes); err != nil {
			return err
		}
		offset, ended = offset+n, n == headerSize
	}
	if err := r.applyCounted(s, offset); err != nil {
		return err
	}
	if !ended && r.cutOff == nil {
		r.cutOff = damaged(id.number, offset, "the segment is cut off, and a later one was written")
	}
	tail, err := io.ReadAll(in)
	for i := 1; i < len(tail); i++ {
		if id.frameSize(tail[i:], offset+int64(i)) > 0 {
			return damaged(id.number, offset, "no frame begins here, and a later frame follows at %d", offset+int64(i))
		}
	}
	return err
}

// applyLast applies the pending frame once it is known to be synced.
func (r *replay) applyLast() error {
	f, s := r.last, r.lastIn
	if r.cutOff != nil || len(f.bytes) == 0 {
		return r.cutOff
	}
	if !f.rowsIntact() || r.db.apply(s.rows, f, nil, true) != nil {
		return damaged(f.segment, s.size, "the keys of a frame are damaged, and a later frame follows")
	}
	s.size += int64(len(f.bytes))
	r.last.bytes = f.bytes[:0]
	return nil
}

// applyCounted makes sure that a segment which the ledger has counted is replayed exactly as far as it was counted.
// The frame that proved the last of those to be synced may be gone since. end is where its complete frames end.
func (r *replay) applyCounted(s *replayed, end int64) error {
	u, counted := r.db.ledger.usageOf(s.number)
	if !counted || s.size == u.size {
		return nil
	}
	if end != u.size {
		return damaged(s.number, end, "the frames end here, and %d bytes were counted", u.size)
	}
	return r.applyLast()
}

// checkpoint copies the segments to the tree one by one, as their own checkpoints would have, and begins the next.
// The last frame and its entries in the ledger are part of the write that covers them all.
func (r *replay) checkpoint(newest segmentID) error {
	db := r.db
	for i, s := range r.segments {
		// A segment without births or deaths leaves no mark. If a later one has, the tree may hold that one's
		// pointers already, and counting now would take them for replaced.
		counted := slices.ContainsFunc(r.segments[i:], r.counted)
		if err := r.checkpointSegment(s, counted); err != nil {
			return err
		}
	}
	rows, err := r.lastRows()
	if err != nil {
		return err
	}
	b := new(leveldb.Batch)
	c := cursor{view: rows.view(), limit: []byte(reserved)}
	for c.seek(nil); c.key != nil; c.next() {
		addRow(b, c.key, c.row())
	}
	if err := db.beginAfter(newest); err != nil {
		return err
	}
	return db.ledger.record(lastFrameID(newest.number), db.ledger.entriesOf(rows), b, func(b *leveldb.Batch) error {
		return db.cover(newest, b, db.o.Follower.Seal())
	})
}

func (r *replay) counted(s *replayed) bool {
	_, exists := r.db.ledger.usageOf(s.number)
	return exists
}

func (r *replay) checkpointSegment(s *replayed, counted bool) error {
	if !counted {
		if err := r.db.count(s.rows, s.number, s.size); err != nil {
			return err
		}
	}
	rest, err := r.db.copyToTree(s.rows)
	if err != nil {
		return err
	}
	return r.db.writeTree(rest)
}

// lastRows returns the rows of the last frame, or none if it is torn. It may exist in the page cache alone, so the rows
// hold its values rather than pointers to them. They stay in the tree until their keys are written again.
func (r *replay) lastRows() (*buffer, error) {
	rows := newBuffer()
	if len(r.last.bytes) == 0 || !r.last.rowsIntact() {
		return rows, nil
	}
	intact := true
	if err := r.last.each(func(c change) { intact = intact && c.intact() }); err != nil || !intact {
		return rows, err
	}
	var expandErr error
	err := r.last.each(func(c change) {
		if c.isNote() {
			r.db.o.Follower.Note(c.value, r.last.valueOf)
			return
		}
		row := c.value
		switch c.kind {
		case rowDelete:
			row = nil
		case rowShared: // only this frame has its key, which the mover would need
			if value, err := r.db.valueOf(c.key, row); err == nil {
				row = value
			}
		case rowApart:
			var err error
			row, err = r.db.values.codec.Expand(row)
			expandErr = errors.Join(expandErr, err)
		}
		r.db.put(rows, c.key, row)
	})
	if expandErr != nil {
		return nil, damaged(r.last.segment, r.lastIn.size, "a value cannot be expanded: %v", expandErr)
	}
	return rows, err
}
