package logdb

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/storage"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/internal/testing/crashfs"
	"github.com/quoratedb/quorate/node/store/internal/fields"
)

// survive writes and reclaims through a number of power cuts. After each one the database
// must hold what was acknowledged, and the write in progress entirely or not at all.
func survive(t *testing.T, fs *crashfs.FS, seed uint64, cuts int) error {
	rng := rand.New(rand.NewPCG(seed, 0))
	acked := model{}
	sent := model{}
	must(t, started(t, fs, small()).Close())
	life := func() error {
		db, err := open(fs, small())
		if err != nil {
			return err
		}
		defer db.Close()
		db.compactor.nextAt = never // a failing compaction upsets the race detector; node/store tests it
		if sent.check(db) != nil {
			if err := acked.check(db); err != nil {
				return err
			}
			sent = acked
		}
		err = audit(db)
		for err == nil {
			acked = maps.Clone(sent)
			if err = sent.write(db, randomBatch(rng)); err == nil && rng.IntN(10) == 0 {
				acked, err = maps.Clone(sent), db.Reclaim()
			}
		}
		return err
	}
	for cut := range cuts {
		fs.CutAt(1 + rng.IntN(1500))
		if rng.IntN(2) == 0 {
			fs.CutAfter(crashfs.Op(rng.IntN(int(crashfs.Ops))), 1+rng.IntN(8))
		}
		if err := life(); !fs.Cut() {
			return fmt.Errorf("seed %d, after %d cuts: %w", seed, cut, err)
		}
		fs = fs.Reboot()
	}
	return nil
}

func TestPowerCuts(t *testing.T) {
	for seed := range uint64(10) {
		must(t, survive(t, crashfs.New(seed), seed, 20))
	}
}

func TestEverySyncIsNeeded(t *testing.T) {
	for _, c := range []struct {
		dir   string
		class crashfs.Sync
	}{{"log", crashfs.SyncJournal}, {"log", crashfs.DirAfterJournal}, {"tree", crashfs.SyncJournal}} {
		var err error
		for seed := uint64(0); seed < 50 && err == nil; seed++ {
			fs := crashfs.New(seed)
			fs.SkipIn(c.dir, c.class)
			err = survive(t, fs, seed, 10)
		}
		if err == nil {
			t.Errorf("nothing was lost without the sync of the %s's %v", c.dir, c.class)
		}
	}
}

// A process is killed between write and sync. What its successor has served from that frame
// must survive a later power cut.
func TestUnsyncedFrameThatWasServed(t *testing.T) {
	for seed := range uint64(20) {
		fs, m := crashfs.New(seed), model{}
		db := started(t, fs, small())
		must(t, m.write(db, model{key(1): value(1, 500)}))
		fs.CutAfter(crashfs.OpWrite, 1)
		if m.write(db, model{key(2): value(2, 500)}) == nil {
			t.Fatal("the sync was not interrupted")
		}
		_ = db.Close()
		fs.Resume()
		for range 2 {
			db = started(t, fs, small())
			must(t, m.check(db))
			fs = fs.Reboot()
			_ = db.Close()
		}
	}
}

var firstSegment = segmentFile(1).String()

// A flipped bit in a segment that is replayed costs one value, or is reported as damage.
// It never changes or hides a row.
func TestEveryBitOfASegment(t *testing.T) {
	o := small()
	o.LargeValue, o.Tree.DB.WriteBuffer = 10, 4<<10
	fs, m := crashfs.New(1), model{}
	db := started(t, fs, o)
	must(t, m.write(db, model{key(1): "a large value", "0000a": "x", "0000b": "y"}))
	must(t, m.write(db, model{key(2): "small", "0000a": gone}))
	must(t, db.Close())
	segment, err := fs.Dir("log").ReadFile(firstSegment)
	must(t, err)
	fs.Dir("log").Truncate(firstSegment, len(segment))
	for bit := range 8 * len(segment) {
		at := bit / 8
		flipped := fs.Reboot()
		want := maps.Clone(m)
		victim := ""
		flipped.Dir("log").Flip(firstSegment, at, uint(bit))
		for _, k := range []string{key(1), key(2)} {
			if from := bytes.Index(segment, []byte(m[k])); at >= from && at < from+len(m[k]) {
				victim = k
			}
		}
		db, err := open(flipped, o)
		if victim == "" && at < len(segment)-headerSize {
			if d, is := leveldisk.AsDamaged(err); !is || d.File != segmentName(1) || d.Offset > int64(at) {
				t.Fatalf("flip at offset %d: got %v, want damage reported in segment 1 at or before that offset", at, err)
			}
			continue
		}
		must(t, err)
		if victim != "" {
			if v, err := db.Get([]byte(victim)); !errors.Is(err, ErrDamagedValue) {
				t.Fatalf("flip at offset %d: got value %q, %v; want ErrDamagedValue", at, v, err)
			}
			must(t, want.write(db, model{victim: "repaired"}))
		}
		must(t, errors.Join(want.check(db), db.Close()))
	}
}

func TestLostFiles(t *testing.T) {
	name := func(n uint64) string { return segmentFile(n).String() }
	for _, c := range []struct {
		harm func(fs *crashfs.FS)
		want string
	}{
		{func(fs *crashfs.FS) { fs.Dir("log").Delete(name(1)) }, "000001.log is damaged at offset 0: the segment is missing"},
		{func(fs *crashfs.FS) { fs.Dir("log").Truncate(name(1), 100) }, "has 100 bytes"},
		{func(fs *crashfs.FS) { fs.Dir("log").Delete(name(2)) }, "000002.log is damaged at offset 0: the segment is missing"},
		{func(fs *crashfs.FS) { fs.Dir("log").Delete(name(2)); fs.Dir("log").Delete(name(3)) }, "missing"},
		{func(fs *crashfs.FS) { fs.Dir("log").Truncate(name(2), 0) }, "cut off, and a later one was written"},
		{func(fs *crashfs.FS) { fs.Dir("tree").Clear() }, "no record of this log"},
		{func(fs *crashfs.FS) {
			for _, name := range fs.Dir("tree").Names() {
				if strings.HasSuffix(name, ".ldb") {
					fs.Dir("tree").Flip(name, 5, 0)
				}
			}
		}, "checksum mismatch"},
	} {
		fs, m := crashfs.New(1), model{}
		db := started(t, fs, small())
		for i := range 2 {
			must(t, errors.Join(m.write(db, model{key(i): value(i, 500)}), db.Checkpoint(), db.tree.CompactRange(util.Range{})))
		}
		// As if the second checkpoint had not begun.
		var b leveldb.Batch
		b.Put([]byte(keyCovered), fields.AppendUvarints(nil, 1, uint64(db.log.id.salt)))
		b.Delete([]byte(keySegment + "\x00\x00\x00\x00\x00\x00\x00\x02"))
		must(t, db.tree.Write(&b))
		must(t, db.Close())
		c.harm(fs)
		_, err := open(fs, small())
		if _, is := leveldisk.AsDamaged(err); !is || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v, want %q", err, c.want)
		}
	}
}

func TestFailedCheckpointStopsWrites(t *testing.T) {
	fs := crashfs.New(1)
	o := small()
	fatal := make(chan error, 1)
	o.Tree.OnFatal = func(err error) { fatal <- err }
	db, m := started(t, fs, o), model{}
	must(t, m.write(db, model{key(1): value(1, 500)}))
	fs.Fail(crashfs.OpSync, 2) // the first is that of the end frame
	for _, err := range []error{db.Checkpoint(), <-fatal, model{}.write(db, model{key(2): "later"})} {
		if !errors.Is(err, crashfs.ErrIO) {
			t.Error(err)
		}
	}
	_ = db.Close()
	db = started(t, fs.Reboot(), small())
	must(t, errors.Join(m.check(db), db.Close()))
}

// A process is killed before it has synced the name of a new segment, and its successor loses
// power while it creates the next one. That must not leave a gap between the segments.
func TestUnsyncedSegmentName(t *testing.T) {
	for seed := range uint64(100) {
		fs := crashfs.New(seed)
		must(t, started(t, fs, small()).Close())
		_, err := fs.Dir("log").Create(segmentFile(2))
		must(t, err)
		if _, err := Open(fs.Dir("tree"), cutAfterCreate{fs.Dir("log"), fs}, small()); !errors.Is(err, crashfs.ErrPowerCut) {
			t.Fatalf("the start was not interrupted: %v", err)
		}
		must(t, started(t, fs.Reboot(), small()).Close())
	}
}

type cutAfterCreate struct {
	leveldisk.Base
	fs *crashfs.FS
}

func (d cutAfterCreate) Create(fd storage.FileDesc) (storage.Writer, error) {
	defer d.fs.PowerCut()
	return d.Base.Create(fd)
}
