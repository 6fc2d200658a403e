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
)

func damaged(segment uint64, offset int64, format string, args ...any) error {
	return &leveldisk.ErrDamaged{File: segmentName(segment), Offset: offset, Reason: fmt.Sprintf(format, args...)}
}

// recover checkpoints the segments that the tree does not cover, and begins a new one.
// It writes nothing before it has read them all.
func (db *DB) recover() error {
	covered, started, err := db.loadState()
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
	if !started {
		return db.startLog(files)
	}
	if err := db.checkCovered(); err != nil {
		return err
	}
	r := replay{db: db, rows: newBuffer(2 * db.o.BufferSize), segments: map[uint64]usage{}}
	newest := segmentID{covered.number + 1, covered.salt}
	for _, fd := range files {
		number := uint64(fd.Num)
		if _, inUse := db.segments[number]; !inUse {
			r.segments[number] = usage{} // removed unless a replayed row points into it
		}
		newest.number = max(newest.number, number)
	}
	for number := covered.number + 1; number <= newest.number; number++ {
		if err := db.withSegment(number, func(file io.ReaderAt, size int64) error {
			return r.segment(segmentID{number, covered.salt}, file, size)
		}); err != nil {
			return err
		}
	}
	b, err := db.copyToTree(r.rows, r.segments)
	if err != nil {
		return err
	}
	if err := r.copyLast(b); err != nil {
		return err
	}
	return db.resume(newest, r.segments, b)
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
	return db.resume(segmentID{salt: binary.BigEndian.Uint32(salt[:])}, nil, new(leveldb.Batch))
}

// checkCovered finds covered segments that are missing or too short.
func (db *DB) checkCovered() error {
	for number, u := range db.segments {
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

// replay reads segments into a buffer. It stays one frame behind, because only the header
// of the next frame proves that a frame was synced.
type replay struct {
	db       *DB
	rows     *buffer
	segments map[uint64]usage // their sizes end with the last frame known to be synced
	last     frame            // read and not applied; without bytes if there is none
	cutOff   error            // an earlier segment has no end frame: damage if a frame follows
}

func (r *replay) segment(id segmentID, file io.ReaderAt, size int64) error {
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
		if _, err := io.ReadFull(in, r.last.bytes); err != nil {
			return err
		}
		offset, ended = offset+n, n == headerSize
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

// applyLast applies the pending frame once a later frame proves that it was synced.
func (r *replay) applyLast() error {
	f := r.last
	if r.cutOff != nil || len(f.bytes) == 0 {
		return r.cutOff
	}
	offset := r.segments[f.segment].size
	if !f.rowsIntact() || r.db.apply(r.rows, f, true) != nil {
		return damaged(f.segment, offset, "the keys of a frame are damaged, and a later frame follows")
	}
	r.segments[f.segment] = usage{size: offset + int64(len(f.bytes))}
	r.last.bytes = f.bytes[:0]
	return nil
}

// copyLast adds the last frame to b unless it is torn. It may exist in the page cache alone,
// so the tree gets its values rather than pointers to them.
func (r *replay) copyLast(b *leveldb.Batch) error {
	if len(r.last.bytes) == 0 || !r.last.rowsIntact() {
		return nil
	}
	intact := true
	if err := r.last.each(func(c change) { intact = intact && c.intact() }); err != nil || !intact {
		return err
	}
	return r.last.each(func(c change) {
		switch {
		case c.isNote():
			r.db.o.Follower.Note(c.value)
		case c.kind == rowDelete:
			b.Delete(c.key)
		default:
			b.Put(c.key, c.value)
		}
	})
}
