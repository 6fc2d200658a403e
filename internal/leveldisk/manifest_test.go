package leveldisk

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/storage"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/internal/testing/crashfs"
)

// forgetful opens a database whose manifest is replaced after a few records.
func forgetful(t *testing.T, d *crashfs.Dir, onChange func(Change)) *leveldb.DB {
	t.Helper()
	o := small()
	o.WriteBuffer = 2 << 10
	db, _, err := OpenOn(d, Options{Format: true, DB: o, OnChange: onChange})
	if err != nil {
		t.Fatal(err)
	}
	return db
}

// flush writes one record, and then commits a flush and a compaction.
func flush(db *leveldb.DB, k, v []byte) error {
	if err := db.Put(k, v, synced); err != nil {
		return err
	}
	return db.CompactRange(util.Range{})
}

func TestManifestIsBounded(t *testing.T) {
	d := crashfs.New(1).Dir("db")
	listed := map[int64]bool{}
	db := forgetful(t, d, func(c Change) {
		for _, number := range c.Removed {
			delete(listed, number)
		}
		for _, table := range c.Added {
			listed[table.Number] = true
		}
	})
	// With long keys, goleveldb's records cross several of the blocks that it imagines.
	long := append(key(0), make([]byte, 300)...)
	for i := range 100 {
		if err := flush(db, long, value(i, 10)); err != nil {
			t.Fatal(err)
		}
		manifests, err := d.List(storage.TypeManifest)
		if err != nil || len(manifests) != 1 || d.Size(manifests[0].String()) > 8<<10 {
			t.Fatalf("after %d flushes: got the manifests %v and error %v, want one of at most 8 KiB", i, manifests, err)
		}
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	m, _, err := scanManifest(d)
	if got, want := slices.Sorted(maps.Keys(listed)), slices.Sorted(maps.Keys(m.tables)); err != nil || !slices.Equal(got, want) {
		t.Errorf("the changes add up to the tables %v; the manifest has %v, error %v", got, want, err)
	}
	db, _ = open(t, d, false)
	defer db.Close()
	if got, err := db.Get(long, nil); err != nil || string(got) != string(value(99, 10)) {
		t.Errorf("after a restart: got %q and error %v, want the last value", got, err)
	}
}

func TestPowerCutWhileTheManifestIsReplaced(t *testing.T) {
	const n, size = 4, 10
	for cut, finished := 1, false; !finished; cut++ {
		fs := crashfs.New(uint64(cut))
		db := forgetful(t, fs.Dir("db"), nil)
		first := newest(t, fs.Dir("db"), storage.TypeManifest)
		fs.CutAt(cut)
		acknowledged := 0
		for acknowledged < n && db.Put(key(acknowledged), value(acknowledged, size), synced) == nil {
			acknowledged++
			_ = db.CompactRange(util.Range{}) // after the cut, the next write fails too
		}
		finished = !fs.Cut()
		if finished && newest(t, fs.Dir("db"), storage.TypeManifest) == first {
			t.Fatal("the manifest was never replaced")
		}
		_ = db.Close() // without power it cannot end well
		for range 2 {  // the first start writes a manifest of its own
			fs = fs.Reboot()
			db, _ = open(t, fs.Dir("db"), false)
			got := present(t, db, acknowledged, size)
			if err := errors.Join(db.Put(key(n), nil, synced), db.Close()); err != nil || got != acknowledged {
				t.Fatalf("cut at operation %d: got %d of %d records, error %v", cut, got, acknowledged, err)
			}
		}
	}
}
