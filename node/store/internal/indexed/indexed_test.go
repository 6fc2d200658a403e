package indexed

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/syndtr/goleveldb/leveldb"
	lverrors "github.com/syndtr/goleveldb/leveldb/errors"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/storage"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/internal/testing/crashfs"
	"github.com/quoratedb/quorate/internal/testing/leaktest"
)

func TestMain(m *testing.M) {
	leaktest.Exit(m.Run())
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// watchedDir counts the reads of tables, and calls before ahead of each.
type watchedDir struct {
	*crashfs.Dir
	reads  atomic.Int64
	before atomic.Pointer[func()]
}

type watchedFile struct {
	storage.Reader
	dir *watchedDir
}

func watch(fs *crashfs.FS) *watchedDir { return &watchedDir{Dir: fs.Dir("db")} }

func (d *watchedDir) Open(fd storage.FileDesc) (storage.Reader, error) {
	r, err := d.Dir.Open(fd)
	if err != nil || fd.Type != storage.TypeTable {
		return r, err
	}
	return watchedFile{r, d}, nil
}

func (f watchedFile) ReadAt(b []byte, offset int64) (int, error) {
	f.dir.reads.Add(1)
	if before := f.dir.before.Swap(nil); before != nil {
		(*before)()
	}
	return f.Reader.ReadAt(b, offset)
}

var roomy = Options{Memory: 1 << 20, OpenFiles: 100}

// keeping has room for some blocks beside its indexes.
var keeping = Options{Memory: 32 << 10, OpenFiles: 2, WorthKeeping: func([]byte) bool { return true }}

// tinyLevels makes tables and levels so small that a few thousand rows fill four levels.
func tinyLevels() *opt.Options {
	level := leveldisk.Defaults()
	level.WriteBuffer = 4 << 10
	level.BlockSize = 256
	level.BlockRestartInterval = 3
	level.CompactionL0Trigger = 3
	level.CompactionTableSize = 4 << 10
	level.CompactionTotalSize = 2 << 10
	level.CompactionTotalSizeMultiplier = 3
	return level
}

func open(t testing.TB, d *watchedDir, o Options) *DB {
	t.Helper()
	db, _, err := Open(d, leveldisk.Options{Format: len(d.Names()) == 0, DB: tinyLevels()}, o)
	must(t, err)
	return db
}

func key(i int) string { return fmt.Sprintf("%c%05d", "ab"[i%2], i) }

// model is what a view must hold. As a batch, the value gone deletes its key.
type model map[string]string

const gone = "gone"

func (m model) write(db *DB, batch model) error {
	var b leveldb.Batch
	for _, k := range slices.Sorted(maps.Keys(batch)) {
		if batch[k] == gone {
			b.Delete([]byte(k))
			delete(m, k)
		} else {
			b.Put([]byte(k), []byte(batch[k]))
			m[k] = batch[k]
		}
	}
	return db.Write(&b)
}

func (m model) check(v View, k string) error {
	got, err := v.Get([]byte(k))
	if err != nil {
		return err
	}
	if want, present := m[k]; string(got) != want || (got != nil) != present {
		return fmt.Errorf("%s: got %q (present: %v), want %q (present: %v)", k, got, got != nil, want, present)
	}
	return nil
}

func (m model) checkAll(t testing.TB, v View, keys int) {
	t.Helper()
	for i := range keys {
		must(t, m.check(v, key(i)))
	}
}

// compacted returns a closed database with the keys below n, all in tables.
func compacted(t testing.TB, n int, o Options) (*crashfs.FS, model) {
	fs, m, batch := crashfs.New(1), model{}, model{}
	for i := range n {
		batch[key(i)] = fmt.Sprint("value ", i)
	}
	db := open(t, watch(fs), o)
	must(t, errors.Join(m.write(db, batch), db.CompactRange(util.Range{}), db.Close()))
	return fs, m
}

// Lookups, live and in snapshots, agree with a map through flushes, compactions, deletions and restarts.
func TestModel(t *testing.T) {
	const keys = 1000
	for seed, o := range []Options{roomy, keeping, {}, {Memory: 4 << 10, OpenFiles: 2, Skip: []byte("b")}} {
		rng, fs, m := rand.New(rand.NewPCG(uint64(seed), 0)), crashfs.New(1), model{}
		depth := 0
		for range 3 {
			db := open(t, watch(fs), o)
			snapshot, frozen := db.Live(), m
			for step := range 200 {
				batch := randomBatch(rng, keys)
				must(t, m.write(db, batch))
				for _, k := range append(slices.Collect(maps.Keys(batch)), key(rng.IntN(keys)), key(rng.IntN(keys))) {
					must(t, errors.Join(m.check(db.Live(), k), frozen.check(snapshot, k)))
				}
				if step%80 == 20 {
					frozen.checkAll(t, snapshot, keys)
					snapshot.Release()
					var err error
					snapshot, err = db.Snapshot()
					must(t, err)
					frozen = maps.Clone(m)
				}
			}
			m.checkAll(t, db.Live(), keys)
			depth = max(depth, len(db.tables.current.Load().levels))
			if loaded := db.IndexStats().Loaded; loaded > o.Memory {
				t.Errorf("%d bytes of indexes are in memory, want at most %d", loaded, o.Memory)
			}
			snapshot.Release()
			must(t, db.Close())
		}
		if depth < 3 {
			t.Errorf("the test reached only %d levels", depth)
		}
	}
}

func randomBatch(rng *rand.Rand, keys int) model {
	batch := model{}
	for range 1 + rng.IntN(8) {
		values := []string{gone, "", fmt.Sprint(rng.Int()), strings.Repeat(fmt.Sprint(rng.Int()), 8)}
		batch[key(rng.IntN(1+rng.IntN(keys)))] = values[rng.IntN(len(values))]
	}
	return batch
}

// While its row moves from the memtable down the levels, a key never shows a value older than the last one written.
func TestLookupsBesideWrites(t *testing.T) {
	lookUpBesideWrites(t, Options{Memory: 4 << 10, OpenFiles: 2})
	lookUpBesideWrites(t, keeping)
}

func lookUpBesideWrites(t *testing.T, o Options) {
	const keys, rounds = 200, 15
	db := open(t, watch(crashfs.New(1)), o)
	var written [keys]atomic.Int64
	var readers sync.WaitGroup
	var done atomic.Bool
	for range 2 {
		readers.Go(func() {
			for i := 0; !done.Load(); i = (i + 7) % keys {
				least := written[i].Load()
				value, err := db.Live().Get([]byte(key(i)))
				round, _ := strconv.ParseInt(string(value), 10, 64) // 0 before the first write
				if err != nil || round < least {
					t.Errorf("%s: got round %d and error %v after round %d was written", key(i), round, err, least)
					return
				}
			}
		})
	}
	for n := keys; n < keys*rounds && !t.Failed(); n++ {
		must(t, model{}.write(db, model{key(n % keys): fmt.Sprintf("%030d", n/keys)}))
		written[n%keys].Store(int64(n / keys))
	}
	done.Store(true)
	readers.Wait()
	must(t, db.Close())
}

func TestTableReplacedDuringALookup(t *testing.T) {
	fs, m := compacted(t, 20, roomy)
	d := watch(fs)
	db := open(t, d, roomy)
	defer db.Close()
	d.before.Store(new(func() {
		must(t, errors.Join(m.write(db, model{key(2): "new"}), db.CompactRange(util.Range{})))
	}))
	must(t, m.check(db.Live(), key(4)))
	if s := db.IndexStats(); s.Detours != 1 {
		t.Errorf("got %d detours, want the one lookup to distrust the file of a retired table", s.Detours)
	}
}

// A start reads no table. A lookup reads one block, and an absent key nothing, once the indexes are in memory.
func TestReadsOfALookup(t *testing.T) {
	const keys = 3000
	fs, m := compacted(t, keys, roomy)
	for _, c := range []struct {
		memory          int64
		present, absent float64 // reads for each lookup, at most
	}{{1 << 20, 1.01, 0.01}, {0, 3.3, 1.3}} {
		d := watch(fs.Reboot())
		db := open(t, d, Options{Memory: c.memory, OpenFiles: 1})
		m.checkAll(t, db.Live(), keys)
		d.reads.Store(0)
		for i := range keys {
			clear(db.tables.runs[:]) // as if the keys came in random order
			must(t, m.check(db.Live(), key(i)))
		}
		present := float64(d.reads.Swap(0)) / keys
		for i := range keys {
			clear(db.tables.runs[:])
			must(t, m.check(db.Live(), key(i)+"x"))
		}
		absent := float64(d.reads.Load()) / keys
		if s := db.IndexStats(); present > c.present || absent > c.absent || s.Detours > 0 {
			t.Errorf("%+v: got %.2f reads for a present key and %.2f for an absent one; stats: %+v", c, present, absent, s)
		}
		must(t, db.Close())
	}
}

func TestStartReadsNoTable(t *testing.T) {
	fs, _ := compacted(t, 100, roomy)
	d := watch(fs)
	db := open(t, d, roomy)
	defer db.Close()
	if reads, s := d.reads.Load(), db.IndexStats(); reads > 0 || s.Loaded > 0 || s.Bytes == 0 {
		t.Errorf("got %d reads of tables, want none; stats: %+v", reads, s)
	}
}

// onlyTable returns the name of the one table, and where its index begins.
func onlyTable(t *testing.T, db *DB) (name string, size int) {
	tables := slices.Concat(db.tables.current.Load().levels...)
	if len(tables) != 1 {
		t.Fatalf("got %d tables, want 1", len(tables))
	}
	return tables[0].file().String(), int(tables[0].size)
}

// A flipped bit in an index changes no answer. In a table it may cause an error, but never a wrong answer.
func TestDamage(t *testing.T) {
	const keys = 120 // two pages of index
	fs, m := compacted(t, keys, roomy)
	db := open(t, watch(fs), roomy)
	name, tableSize := onlyTable(t, db)
	must(t, db.Close())
	noticed := 0
	for offset := 0; offset < fs.Dir("db").Size(name); offset += 29 {
		d := watch(fs.Reboot())
		d.Flip(name, offset, uint(offset%8))
		db := open(t, d, Options{Memory: int64(offset%2) << 20})
		for i := range keys + 10 {
			err := m.check(db.Live(), key(i))
			if offset < tableSize && lverrors.IsCorrupted(err) {
				noticed++
			} else if err != nil {
				t.Fatalf("with a flip at %d of a table of %d bytes: %v", offset, tableSize, err)
			}
		}
		must(t, db.Close())
	}
	if noticed == 0 {
		t.Error("no flip in the table was noticed")
	}
}

func TestMissingIndexCostsOnlySpeed(t *testing.T) {
	const keys = 120
	fs, m := compacted(t, keys, roomy)
	d := watch(fs)
	db := open(t, d, roomy)
	name, tableSize := onlyTable(t, db)
	must(t, db.Close())
	for _, left := range []int{pageSize + 100, pageSize, 0} {
		d.Truncate(name, tableSize+left)
		db := open(t, d, roomy)
		m.checkAll(t, db.Live(), keys+10)
		if db.IndexStats().Detours == 0 {
			t.Errorf("with %d bytes of the index left, no lookup was left to goleveldb", left)
		}
		must(t, db.Close())
	}
}

// A later build may look up a kind that an earlier one left out of its indexes.
func TestKindThatIsSkippedNoLonger(t *testing.T) {
	fs, m := compacted(t, 100, Options{Skip: []byte("a")})
	db := open(t, watch(fs), roomy)
	defer db.Close()
	m.checkAll(t, db.Live(), 110)
}

func TestCompactionWithAnEmptyMemtable(t *testing.T) {
	fs, m := compacted(t, 10, roomy)
	db := open(t, watch(fs), roomy)
	must(t, errors.Join(db.CompactRange(util.Range{}), db.Close()))
	db = open(t, watch(fs), roomy)
	defer db.Close()
	m.checkAll(t, db.Live(), 10)
}

func FuzzBlock(f *testing.F) {
	f.Add([]byte("\x00\x09\x01k\x01\x01\x00\x00\x00\x00\x00\x00v\x00\x00\x00\x00\x01\x00\x00\x00\x00"))
	f.Add([]byte("\x05\x10\xff\xff\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, content []byte) {
		sum := util.NewCRC(content).Value()
		var r blockReader
		r.open(append(content, byte(sum), byte(sum>>8), byte(sum>>16), byte(sum>>24)))
		if found, err := r.find([]byte("k")); err != nil && found.value != nil {
			t.Errorf("got both %q and %v", found.value, err)
		}
	})
}

func TestNeighbouringKeysShareARead(t *testing.T) {
	const keys = 1000
	fs, m := compacted(t, keys, roomy)
	d := watch(fs)
	db := open(t, d, roomy)
	defer db.Close()
	m.checkAll(t, db.Live(), keys)
	if n := d.reads.Load(); n > keys/3 {
		t.Errorf("%d reads for %d keys in order", n, keys)
	}
}

func TestResidentBlocksAreNotReadAgain(t *testing.T) {
	const keys = 300
	fs, m := compacted(t, keys, keeping)
	for _, worth := range []bool{true, false} {
		o := keeping
		o.WorthKeeping = func([]byte) bool { return worth }
		d := watch(fs.Reboot())
		db := open(t, d, o)
		m.checkAll(t, db.Live(), keys)
		clear(db.tables.runs[:])
		d.reads.Store(0)
		m.checkAll(t, db.Live(), keys)
		if reads := d.reads.Load(); (reads == 0) != worth {
			t.Errorf("worth keeping: %v; the second round of lookups made %d reads", worth, reads)
		}
		must(t, db.Close())
	}
}

func TestResidentBlocksGiveWayToIndexes(t *testing.T) {
	const keys = 2000
	fs, m := compacted(t, keys, keeping)
	db := open(t, watch(fs), keeping)
	defer db.Close()
	residentBytes := func() (sum int64) {
		for _, table := range slices.Concat(db.tables.current.Load().levels...) {
			if r := table.resident.Load(); r != nil {
				sum += r.bytes.Load()
			}
		}
		return sum
	}
	m.checkAll(t, db.Live(), keys)
	const oneBlock = 512
	if got, room := residentBytes(), keeping.Memory-db.IndexStats().Bytes; got == 0 || got > room+oneBlock {
		t.Errorf("blocks take %d bytes, want some of the %d that the indexes leave", got, room)
	}
	later := model{}
	for i := range 4 * keys {
		later[fmt.Sprint("c", i)] = "value"
	}
	must(t, m.write(db, later))
	must(t, errors.Join(m.write(db, model{"c": "makes the compaction wait for the flush"}), db.CompactRange(util.Range{Start: []byte("c")})))
	if got := residentBytes(); got > 0 {
		t.Errorf("blocks take %d bytes beside indexes of %d, want none", got, db.IndexStats().Bytes)
	}
}
