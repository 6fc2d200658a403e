package leveldisk

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/storage"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/internal/testing/crashfs"
)

// These tests pin what goleveldb does against expectation, and the store works around. If one fails after an upgrade,
// a workaround can go.

func inBubble(t *testing.T, test func(t *testing.T, db *leveldb.DB, d *crashfs.Dir)) {
	synctest.Test(t, func(t *testing.T) {
		d := crashfs.New(1).Dir("db")
		db, _ := open(t, d, true)
		defer time.Sleep(2 * time.Second) // of the bubble's clock: one of goleveldb's goroutines outlives Close
		defer db.Close()
		test(t, db, d)
	})
}

func tableFiles(t *testing.T, d *crashfs.Dir) int {
	t.Helper()
	synctest.Wait()
	tables, err := d.List(storage.TypeTable)
	if err != nil {
		t.Fatal(err)
	}
	return len(tables)
}

// So a long read takes a new iterator for each slice.
func TestIdleIteratorKeepsLaterTablesToo(t *testing.T) {
	inBubble(t, func(t *testing.T, db *leveldb.DB, d *crashfs.Dir) {
		const flushes = 5
		idle := db.NewIterator(nil, nil)
		for i := range flushes {
			if err := flush(db, key(0), value(i, 10)); err != nil {
				t.Fatal(err)
			}
		}
		kept := tableFiles(t, d)
		idle.Release()
		if left := tableFiles(t, d); kept < flushes || left != 1 {
			t.Errorf("got %d table files beside the iterator and %d after it, want at least %d and 1", kept, left, flushes)
		}
	})
}

// So the space of deleted rows comes back only when a later write falls into their table.
func TestRowsCompactedUnderASnapshotStay(t *testing.T) {
	inBubble(t, func(t *testing.T, db *leveldb.DB, d *crashfs.Dir) {
		err := db.Put(key(0), value(0, 10), synced)
		snapshot, snapshotErr := db.GetSnapshot()
		if err := errors.Join(err, snapshotErr, db.Delete(key(0), synced), db.CompactRange(util.Range{})); err != nil {
			t.Fatal(err)
		}
		snapshot.Release()
		if err := db.CompactRange(util.Range{}); err != nil || tableFiles(t, d) != 1 {
			t.Errorf("got %d tables and error %v, want the one with the deleted row", tableFiles(t, d), err)
		}
		if err := errors.Join(db.Delete(key(0), synced), db.CompactRange(util.Range{})); err != nil || tableFiles(t, d) != 0 {
			t.Errorf("after another write: got %d tables and error %v, want none", tableFiles(t, d), err)
		}
	})
}

// So every range that is measured has a limit.
func TestSizeOfARangeWithoutLimitIsZero(t *testing.T) {
	inBubble(t, func(t *testing.T, db *leveldb.DB, _ *crashfs.Dir) {
		if err := flush(db, key(0), value(0, 10)); err != nil {
			t.Fatal(err)
		}
		sizes, err := db.SizeOf([]util.Range{{}, {Limit: key(1)}})
		if err != nil || sizes[0] != 0 || sizes[1] == 0 {
			t.Errorf("got the sizes %v and error %v, want 0 only without a limit", sizes, err)
		}
	})
}
