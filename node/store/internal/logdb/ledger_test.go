package logdb

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/quoratedb/quorate/internal/testing/crashfs"
)

func usages(db *DB) map[uint64]usage {
	db.ledger.mu.Lock()
	defer db.ledger.mu.Unlock()
	return maps.Clone(db.ledger.segments)
}

// audit compares the ledger with a walk over all keys. Nobody else may write meanwhile.
func audit(db *DB) error {
	db.reclaimer.mu.Lock()
	defer db.reclaimer.mu.Unlock()
	if err := db.Checkpoint(); err != nil {
		return err
	}
	offsets, bytes := map[uint64][]uint32{}, map[uint64]int64{}
	it := db.NewIterator(nil)
	defer it.Release()
	for it.Next() {
		if p, _, ok := db.pointerIn(it.key, it.row); ok {
			offsets[p.segment] = append(offsets[p.segment], uint32(p.offset))
			bytes[p.segment] += p.footprint(it.key)
		}
	}
	if err := it.Error(); err != nil {
		return err
	}
	for number, u := range usages(db) {
		live, err := db.ledger.liveOffsets(number)
		slices.Sort(offsets[number])
		if err != nil || !slices.Equal(live, offsets[number]) || u.live != bytes[number] {
			return fmt.Errorf("segment %d: the ledger has %d bytes at %v, the keys have %d at %v: %w",
				number, u.live, live, bytes[number], offsets[number], err)
		}
		delete(offsets, number)
	}
	if len(offsets) > 0 {
		return fmt.Errorf("the ledger lacks the values at %v", offsets)
	}
	return nil
}

// A write that follows a lookup of its key costs the checkpoint no second one.
func TestLookupsTellWhatAWriteReplaces(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
		must(t, errors.Join(m.write(db, model{key(1): value(1, 200), key(2): value(2, 200)}), db.Checkpoint()))
		write := func(k string, lookUp bool) {
			if lookUp {
				_, err := db.Get([]byte(k))
				must(t, err)
			}
			must(t, m.write(db, model{k: value(3, 200)}))
		}
		write(key(1), true)
		write(key(1), true)
		write(key(2), false)
		write(key(3), true)
		if b := db.active; len(b.replaced) != 1 || len(b.unknown) != 1 {
			t.Errorf("%d values are known to be replaced and %d keys must be looked up, want 1 and 1", len(b.replaced), len(b.unknown))
		}
		must(t, db.Checkpoint())
		write(key(3), false) // what was found for the buffer before is out of date
		must(t, audit(db))
	})
}

// cutTwice stops a database without a checkpoint after the batches, which it writes to two segments that it keeps
// from being covered. Then it cuts the power at each step of the next start, and audits the start after that.
func cutTwice(t *testing.T, older, first, second model) {
	fs, m := crashfs.New(1), model{}
	db := started(t, fs, small())
	must(t, errors.Join(m.write(db, older), db.Checkpoint(), m.write(db, first), db.log.end(), db.log.file.Close()))
	must(t, db.beginAfter(db.log.id))
	must(t, errors.Join(m.write(db, second), m.write(db, model{"0000a": "last"})))
	before := fs.Reboot()
	_ = db.Close()
	for step, cut := 1, true; cut; step++ {
		disk := before.Reboot()
		disk.CutAt(step)
		db, err := open(disk, small())
		cut = err != nil
		if !cut {
			_ = db.Close()
		}
		db = started(t, disk.Reboot(), small())
		if err := errors.Join(audit(db), db.Reclaim(), m.check(db), db.Close()); err != nil {
			t.Fatalf("after a cut at step %d: %v", step, err)
		}
	}
}

func TestInterruptedStartsCountEachValueOnce(t *testing.T) {
	large := model{key(1): value(1, 200), key(2): value(2, 200)}
	cutTwice(t, large, model{key(1): value(3, 200)}, model{key(1): value(4, 200), key(2): gone})
	// The first segment has neither births nor deaths.
	cutTwice(t, large, model{key(3): "small"}, model{key(3): value(5, 200)})
}

// A start counts a frame because an unsynced one follows. After a power cut the counted frame is the last.
func TestCountedFrameBecomesTheLast(t *testing.T) {
	for step := 1; ; step++ {
		fs, m := crashfs.New(1), model{}
		db := started(t, fs, small())
		must(t, errors.Join(m.write(db, model{key(1): value(1, 200)}), m.write(db, model{key(1): value(2, 200)})))
		synced := int(db.log.size)
		must(t, db.Close()) // its end frame plays the unsynced one
		fs.CutAt(step)
		db, err := open(fs, small())
		if err == nil {
			_ = db.Close()
			break
		}
		fs = fs.Reboot()
		if fs.Dir("log").Size(segmentFile(2).String()) >= 0 {
			break // from here on the segment may be covered
		}
		fs.Dir("log").Truncate(firstSegment, synced)
		db = started(t, fs, small())
		if err := errors.Join(audit(db), m.check(db), db.Close()); err != nil {
			t.Fatalf("after a cut at step %d: %v", step, err)
		}
	}
}
