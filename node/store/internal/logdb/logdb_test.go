package logdb

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"
	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/internal/testing/crashfs"
	"github.com/quoratedb/quorate/internal/testing/leaktest"
)

func TestMain(m *testing.M) {
	leaktest.Exit(m.Run())
}

const summarySize = 4

// small makes checkpoints frequent. Keys whose prefix ends in 'v' are separable, and with 'zv' compressible.
func small() Options {
	tree := leveldisk.Defaults()
	tree.WriteBuffer = 256 << 10
	return Options{Tree: leveldisk.Options{DB: tree, OnFatal: func(error) {}},
		SegmentSize: 8 << 10, BufferSize: 4 << 10, OpenSegments: 2, LargeValue: 100,
		Separable:    func(prefix uint64) bool { return byte(prefix) == 'v' },
		Compressible: func(prefix uint64) bool { return byte(prefix>>8) == 'z' },
		Embedded:     bracketed,
		Summarize:    func(dst, _, value []byte) []byte { return append(dst, value[:summarySize]...) },
		Free:         func() int64 { return 1 << 40 }, OnDamage: func(error) {}}
}

// bracketed takes what a value has between "<" and ">" for embedded.
func bracketed(_, value []byte) []Part {
	from, to := bytes.IndexByte(value, '<')+1, bytes.IndexByte(value, '>')
	if from == 0 || to < from {
		return nil
	}
	return []Part{{from, to - from}}
}

type failer interface {
	Helper()
	Fatal(...any)
}

func must(t failer, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(fs *crashfs.FS, o Options) (*DB, error) {
	o.Tree.Format = len(fs.Dir("tree").Names()) == 0
	return Open(fs.Dir("tree"), fs.Dir("log"), o)
}

func started(t failer, fs *crashfs.FS, o Options) *DB {
	t.Helper()
	db, err := open(fs, o)
	must(t, err)
	return db
}

func key(i int) string             { return fmt.Sprintf("%04dv%d", i%3, i) }
func value(stamp, size int) string { return strings.Repeat(fmt.Sprint(stamp, " "), size)[:size] }

// model is what a database must hold. As a batch, the value gone deletes its key.
type model map[string]string

const gone = "gone"

func (m model) write(db *DB, batch model) error {
	var b leveldb.Batch
	for _, k := range slices.Sorted(maps.Keys(batch)) {
		m[k] = batch[k]
		if m[k] == gone {
			b.Delete([]byte(k))
			delete(m, k)
		} else {
			b.Put([]byte(k), []byte(m[k]))
		}
	}
	return db.Write(&b)
}

func randomKey(rng *rand.Rand) string {
	return fmt.Sprintf("000%c%c%d", "01z"[rng.IntN(3)], "avv"[rng.IntN(3)], rng.IntN(1+rng.IntN(40)))
}

func randomBatch(rng *rand.Rand) model {
	b := model{}
	for range 1 + rng.IntN(6) {
		v := gone
		if rng.IntN(5) > 0 {
			v = value(rng.Int(), []int{0, 20, 99, 100, 700}[rng.IntN(5)])
		}
		switch common := value(rng.IntN(2), 200); rng.IntN(8) { // so that values often share their bytes
		case 0:
			v = "<" + common + ">"
		case 1:
			v = common
		}
		b[randomKey(rng)] = v
	}
	return b
}

func readAll(it *Iterator) (model, error) {
	defer it.Release()
	out, last := model{}, ""
	for it.Next() {
		v, err := it.Value()
		if err != nil {
			return nil, err
		}
		if string(it.Key()) <= last {
			return nil, fmt.Errorf("%q after %q", it.Key(), last)
		}
		last = string(it.Key())
		out[last] = string(v)
	}
	return out, it.Error()
}

type reader interface {
	Get([]byte) ([]byte, error)
	NewIterator(*util.Range) *Iterator
}

func (m model) check(r reader) error {
	got, err := readAll(r.NewIterator(nil))
	if err != nil || !maps.Equal(got, m) {
		return fmt.Errorf("iterating gives other rows: %d, want %d: %w", len(got), len(m), err)
	}
	for k, want := range m {
		if v, err := r.Get([]byte(k)); v == nil || string(v) != want {
			return fmt.Errorf("%s is %.20q, want %.20q: %w", k, v, want, err)
		}
	}
	return nil
}

// checkRange also covers absent keys, seeks, empty ranges and reverse order.
func (m model) checkRange(db *DB, from, to, seek string) error {
	_, has := m[seek]
	if v, err := db.Get([]byte(seek)); err != nil || has != (v != nil) {
		return fmt.Errorf("%s is %q: %w", seek, v, err)
	}
	want := slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(k string) bool { return k < max(from, seek) || k >= to })
	it := db.NewIterator(&util.Range{Start: []byte(from), Limit: []byte(to)})
	defer it.Release()
	var got []string
	for ok := it.Seek([]byte(seek)); ok; ok = it.Next() {
		got = append(got, string(it.Key()))
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("[%s, %s) from %s: %q, want %q", from, to, seek, got, want)
	}
	return errors.Join(it.Error(), m.checkReverse(db, max(from, seek), to, want))
}

func (m model) checkReverse(db *DB, from, to string, want []string) error {
	it := db.NewListing(util.Range{Start: []byte(from), Limit: []byte(to)}, true)
	defer it.Release()
	var got []string
	for it.Next() {
		if v, err := it.Value(); err != nil || string(v) != m[string(it.Key())] {
			return fmt.Errorf("in reverse, %s is %.20q: %w", it.Key(), v, err)
		}
		got = append(got, string(it.Key()))
	}
	slices.Reverse(got)
	if !slices.Equal(got, want) {
		return fmt.Errorf("[%s, %s) in reverse: %q, want %q", from, to, got, want)
	}
	return it.Error()
}

// Whatever happens in the background, the database is a sorted map and a snapshot is a copy of it.
func TestBehavesLikeAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		fs := crashfs.New(1)
		m := model{}
		db, err := open(fs, small())
		must(t, err)
		defer func() { _ = db.Close() }()
		write := func(t *rapid.T) {
			for range rng.IntN(10) {
				must(t, m.write(db, randomBatch(rng)))
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"write":   write,
			"reclaim": func(t *rapid.T) { must(t, errors.Join(db.Reclaim(), audit(db))) },
			"compact": func(t *rapid.T) { must(t, db.Compact()) },
			"restart": func(t *rapid.T) {
				must(t, db.Close())
				db = started(t, fs, small())
			},
			"snapshot": func(t *rapid.T) {
				s, err := db.Snapshot()
				must(t, err)
				defer s.Release()
				then := maps.Clone(m)
				for range 2 {
					write(t)
					must(t, db.Reclaim())
				}
				must(t, then.check(s))
			},
			"": func(t *rapid.T) {
				must(t, m.check(db))
				must(t, m.checkRange(db, randomKey(rng), randomKey(rng), randomKey(rng)))
			},
		})
	})
}

// Writers read their own writes while checkpoints run and values are moved.
func TestConcurrentUse(t *testing.T) {
	db := started(t, crashfs.New(1), small())
	var writers, reclaimer sync.WaitGroup
	for w := range 3 {
		writers.Go(func() {
			rng, m := rand.New(rand.NewPCG(uint64(w), 0)), model{}
			for i := range 400 {
				err := m.write(db, model{key(w + 3*rng.IntN(40)): value(i, 300)})
				got, readErr := readAll(db.NewIterator(util.BytesPrefix([]byte(key(w)[:PrefixSize]))))
				if err = errors.Join(err, readErr); err != nil || !maps.Equal(got, m) {
					t.Errorf("writer %d sees other rows after write %d: %v", w, i, err)
					return
				}
			}
		})
	}
	reclaimer.Go(func() {
		for db.Reclaim() == nil {
		}
	})
	writers.Wait()
	must(t, db.err())
	db.stop(ErrClosed)
	reclaimer.Wait()
	must(t, db.Close())
}

func TestLargeValuesAreWrittenOnce(t *testing.T) {
	o := small()
	o.SegmentSize = 64 << 10
	db, m := started(t, crashfs.New(1), o), model{}
	defer db.Close()
	const n, size = 200, 2000
	for i := range n {
		must(t, m.write(db, model{key(i): value(i, size)}))
	}
	must(t, errors.Join(db.Compact(), db.Reclaim(), m.check(db)))
	if written := db.Stats().Disk.BytesWritten; written > n*size*11/10 {
		t.Errorf("%d bytes written for %d", written, n*size)
	}
	it := db.NewIterator(nil)
	defer it.Release()
	for it.Next() {
		if b, err := it.Brief(); err != nil || string(b) != m[string(it.Key())][:summarySize] {
			t.Fatalf("the summary of %s is %.20q, %v", it.Key(), b, err)
		}
	}
}

// Shared values outlive those that they lie in, and are moved like any other.
func TestEmbeddedValuesAreShared(t *testing.T) {
	o := small()
	o.SegmentSize, o.BufferSize = 1<<20, 1<<20
	fs, m := crashfs.New(1), model{}
	db := started(t, fs, o)
	defer db.Close()
	const n, size = 30, 2000
	for i := range n {
		must(t, m.write(db, model{key(n + i): "<" + value(i, size) + ">"}))
	}
	for i := n - 1; i >= 0; i-- {
		must(t, m.write(db, model{key(i): value(i, size), key(n + i): gone}))
	}
	if db.log.size > n*size*11/10 {
		t.Errorf("%d bytes logged for %d", db.log.size, n*size)
	}
	must(t, errors.Join(db.Reclaim(), audit(db), m.check(db)))
	for i := range 2 * n / 3 {
		must(t, m.write(db, model{key(i): gone}))
	}
	must(t, errors.Join(db.Reclaim(), audit(db), m.check(db)))
	if _, kept := db.ledger.usageOf(1); kept {
		t.Error("the sparse segment was not emptied")
	}
}

func TestValueThatLooksLikeAPointer(t *testing.T) {
	db, m := started(t, crashfs.New(1), small()), model{}
	defer db.Close()
	if (model{}).write(db, model{key(1): "\xff"}) == nil {
		t.Error("it was accepted for a separable key")
	}
	must(t, m.write(db, model{"0000a": "\xff"}))
	must(t, m.check(db))
}

// FuzzFrame gives arbitrary rows and values a valid header.
func FuzzFrame(f *testing.F) {
	b := frameBuilder{separable: small().Separable, sharedRow: (&DB{}).sharedRow}
	b.reset()
	b.Put([]byte(key(1)), []byte("apart"))
	b.Put([]byte("0000a"), []byte("inline"))
	b.Delete([]byte(key(2)))
	b.putMoved([]byte(key(3)), pointer{firstCopy, headerSize, 1, 0}.appendTo(nil))
	f.Add(bytes.Clone(b.head[headerSize:]), bytes.Clone(b.rows))
	f.Fuzz(func(t *testing.T, values, rows []byte) {
		b.reset()
		b.head, b.rows = append(b.head, values...), append(b.rows, rows...)
		frame := b.finish(segmentID{number: 1}, 0)
		_ = frame.each(func(c change) {
			if c.kind == rowApart && !bytes.Equal(frame.bytes[c.at.offset:][:c.at.size], c.value) {
				t.Fatalf("%+v does not point to its value", c)
			}
		})
		if p, _, _ := (&DB{o: small()}).pointerIn([]byte(key(1)), append([]byte{pointerTag}, rows...)); p.size > maxBatch {
			t.Fatalf("got pointer %+v, want a size of at most %d", p, maxBatch)
		}
	})
}

func TestBriefReturnsOnlyAcceptedSummaries(t *testing.T) {
	db, large := started(t, crashfs.New(1), small()), value(1, 1000)
	defer db.Close()
	must(t, model{}.write(db, model{key(1): large}))
	for accepted, want := range map[bool]string{true: large[:summarySize], false: large} {
		if got, err := db.Brief([]byte(key(1)), func([]byte) bool { return accepted }); err != nil || string(got) != want {
			t.Errorf("accepted %v: %d bytes, %v", accepted, len(got), err)
		}
	}
}
