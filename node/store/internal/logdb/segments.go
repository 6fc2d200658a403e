package logdb

import (
	"bytes"
	"encoding/binary"
	"sync"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/internal/leveldisk"
)

// The tree describes the log in rows of uvarints, whose keys sort after all others.
const (
	reserved   = "\xff\xff\xff\xff\xff"
	keyCovered = reserved + "c" // the last covered segment, the salt
	keyStale   = reserved + "d" // DB.stale
	keySegment = reserved + "s" // followed by the number (8 bytes): size, live
)

// usage is the size of a covered segment and an upper bound of its live bytes, exact at the last count.
type usage struct{ size, live int64 }

// count adds a live value to its segment, if that is one of those being counted.
func count(segments map[uint64]usage, key []byte, p pointer) {
	if u, ok := segments[p.segment]; ok {
		u.live = min(u.live+p.footprint(key), u.size)
		segments[p.segment] = u
	}
}

// loadState reads the reserved rows. started is false in a new database.
func (db *DB) loadState() (covered segmentID, started bool, err error) {
	it := db.tree.Live().NewIterator(&util.Range{Start: []byte(reserved)})
	defer it.Release()
	for it.Next() {
		d := decoder{b: it.Value()}
		switch number, isSegment := bytes.CutPrefix(it.Key(), []byte(keySegment)); {
		case isSegment && len(number) == 8:
			db.segments[binary.BigEndian.Uint64(number)] = usage{int64(d.uvarint()), int64(d.uvarint())}
		case string(it.Key()) == keyCovered:
			covered, started = segmentID{d.uvarint(), uint32(d.uvarint())}, true
		case string(it.Key()) == keyFollower:
			continue
		case string(it.Key()) == keyStale:
			db.stale.Store(int64(d.uvarint()))
		}
		if d.bad || len(d.b) > 0 {
			return covered, false, &leveldisk.ErrDamaged{File: "database", Reason: "cannot decode the state of the log"}
		}
	}
	return covered, started, it.Error()
}

// cover completes a checkpoint: together with b, it records that segments up to id need no replay.
func (db *DB) cover(id segmentID, segments map[uint64]usage, b *leveldb.Batch) error {
	b.Put([]byte(keyCovered), appendUvarints(nil, id.number, uint64(id.salt)))
	if err := db.saveUsage(segments, b); err != nil {
		return err
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	db.frozen = nil
	return nil
}

// saveUsage records the usage of segments together with b, and removes those without live values.
func (db *DB) saveUsage(segments map[uint64]usage, b *leveldb.Batch) error {
	b.Put([]byte(keyStale), appendUvarints(nil, uint64(db.stale.Load())))
	for number, u := range segments {
		if key := binary.BigEndian.AppendUint64([]byte(keySegment), number); u.live > 0 {
			b.Put(key, appendUvarints(nil, uint64(u.size), uint64(u.live)))
		} else {
			b.Delete(key)
		}
	}
	if err := db.writeTree(b); err != nil {
		return err
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	var dead []uint64
	for number, u := range segments {
		db.segments[number] = u
		if u.live == 0 {
			delete(db.segments, number)
			dead = append(dead, number)
		}
	}
	db.removeLater(dead)
	return nil
}

// removeLater removes segments once all reads in progress have ended. The caller holds mu.
func (db *DB) removeLater(dead []uint64) {
	if len(dead) == 0 {
		return
	}
	earlier, later := db.readers, new(sync.WaitGroup)
	db.readers = later
	later.Add(1) // the next removal must wait for the earlier readers too
	db.background.Go(func() {
		defer later.Done()
		earlier.Wait()
		for _, number := range dead {
			db.values.evict(number)
			_ = db.logFiles.Remove(segmentFile(number)) // otherwise the next start removes it
		}
	})
}
