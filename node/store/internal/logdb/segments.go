package logdb

import (
	"bytes"
	"encoding/binary"
	"sync"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/node/store/internal/fields"
)

// The tree describes the log in rows whose keys sort after all others. Numbers in keys have 8 bytes, and those in
// rows are uvarints.
const (
	reserved      = "\xff\xff\xff\xff\xff"
	keyCovered    = reserved + "c" // the last covered segment, the salt
	keyStale      = reserved + "d" // followed by a prefix: the bytes of its deleted rows
	keyDictionary = reserved + "i" // followed by its number: a dictionary of package compression
	keyMisses     = reserved + "m" // ledger.misses
	keyNextCopy   = reserved + "o" // no segment of the mover that was removed has this number, or a higher one
	keySegment    = reserved + "s" // followed by its number: size, live
	keyEntry      = reserved + "z" // followed by a segment's number and an entryID: born, died. A start does not read these.
)

// firstCopy is the number of the mover's first segment. Those of the log stay below, and are consecutive.
const firstCopy = 1_000_000_000

var errState = &leveldisk.ErrDamaged{File: "database", Reason: "cannot decode the state of the log"}

func numberedKey(prefix string, number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(prefix), number)
}

// state is what a start learns from the reserved rows, apart from the ledger and the deleted rows.
type state struct {
	started      bool // false in a new database
	covered      segmentID
	dictionaries [][]byte
}

// loadState reads the reserved rows.
func (db *DB) loadState() (s state, err error) {
	it := db.tree.Live().NewIterator(&util.Range{Start: []byte(reserved), Limit: []byte(keyEntry)})
	defer it.Release()
	for it.Next() {
		name, number := it.Key(), uint64(0)
		if cut := len(name) - 8; cut == len(keySegment) {
			name, number = name[:cut], binary.BigEndian.Uint64(name[cut:])
		}
		d := decoder{b: it.Value()}
		switch string(name) {
		case keyCovered:
			s.covered = segmentID{d.uvarint(), uint32(d.uvarint())}
			s.started = true
		case keyFollower:
			continue
		case keyStale:
			db.compactor.add(number, int64(d.uvarint()))
		case keyDictionary:
			s.dictionaries = append(s.dictionaries, bytes.Clone(d.take(uint64(len(d.b)))))
			d.bad = number != uint64(len(s.dictionaries))
		case keyMisses:
			db.ledger.misses = d.uvarint()
		case keyNextCopy:
			db.reclaimer.mover.next = d.uvarint()
		case keySegment:
			db.ledger.set(number, usage{size: int64(d.uvarint()), live: int64(d.uvarint())})
		}
		if d.bad || len(d.b) > 0 {
			return s, errState
		}
	}
	return s, it.Error()
}

// cover completes a checkpoint: together with b, it records that segments up to id need no replay.
func (db *DB) cover(id segmentID, b *leveldb.Batch, saveFollower func() []byte) error {
	b.Put([]byte(keyFollower), saveFollower())
	b.Put([]byte(keyCovered), fields.AppendUvarints(nil, id.number, uint64(id.salt)))
	if err := db.compactor.write(b); err != nil {
		return err
	}
	db.ledger.setCovered(id.number)
	db.mu.Lock()
	defer db.mu.Unlock()
	db.frozen = nil
	return nil
}

// removeUnused removes a covered segment unless the ledger has it.
func (db *DB) removeUnused(number uint64) {
	if _, used := db.ledger.usageOf(number); !used {
		db.removeLater(number)
	}
}

// removeLater removes a segment's file once all reads in progress have ended.
func (db *DB) removeLater(number uint64) {
	db.mu.Lock()
	defer db.mu.Unlock()
	earlier, later := db.readers, new(sync.WaitGroup)
	db.readers = later
	later.Add(1) // the next removal must wait for the earlier readers too
	db.background.Go(func() {
		defer later.Done()
		earlier.Wait()
		db.values.evict(number)
		_ = db.logFiles.Remove(segmentFile(number)) // otherwise the next start removes it
	})
}
