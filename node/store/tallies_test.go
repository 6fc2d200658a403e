package store

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/syndtr/goleveldb/leveldb"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/crashfs"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
)

// someTallyWrite adds to a tally or subtracts from it, and now and then empties it.
func someTallyWrite(rng *rand.Rand, p uint32, b hashring.BucketID) step.TallyWrite {
	if rng.IntN(10) == 0 {
		return step.TallyWrite{Partition: p, Bucket: b, Clear: true}
	}
	return step.TallyWrite{
		Partition: p,
		Bucket:    b,
		Leaf:      uint16(rng.IntN(4) * (step.Leaves - 1) / 3),
		Digest:    antientropy.Digest{Sum: rng.Uint64(), Keys: rng.Uint32N(3) - 1},
		Totals:    step.Totals{Keys: rng.Uint64N(3) - 1, Expiring: rng.Uint64N(2), LiveBytes: rng.Uint64N(1000) - 300},
	}
}

// tallyAfter returns the tally that the batches make.
func tallyAfter(batches []*step.Batch, p uint32, b hashring.BucketID) (t step.Tally) {
	for _, batch := range batches {
		for i := range batch.Tallies {
			if w := &batch.Tallies[i]; w.Partition == p && w.Bucket == b {
				t.Apply(w)
			}
		}
	}
	return t
}

func sameTally(a, b step.Tally) bool { return a.Totals == b.Totals && maps.Equal(a.Leaves, b.Leaves) }

// checkTallies compares the tallies of buckets 1 and 2 with those that the batches make.
func checkTallies(s *Store, batches []*step.Batch, partitions ...uint32) error {
	for _, p := range partitions {
		for b := hashring.BucketID(1); b <= 2; b++ {
			got, _, err := s.Tally(p, b)
			if err != nil {
				return err
			}
			want := tallyAfter(batches, p, b)
			summary := want.Summary(b)
			if !sameTally(got, want) || slices.Contains(s.Buckets(p), summary) == summary.Empty() {
				return wrong("partition %d, bucket %d: the tally is %v and the summaries are %v, want %v", p, b, got, s.Buckets(p), want)
			}
		}
	}
	return nil
}

func countRows(t *testing.T, s *Store, kind layout.Kind) (n int) {
	t.Helper()
	all, err := allRows(s)
	if err != nil {
		t.Fatal(err)
	}
	for key := range all {
		if layout.Kind(key[layout.HeadSize-1]) == kind {
			n++
		}
	}
	return n
}

func openOnMemory(t *testing.T, fs *crashfs.FS, o Options) *Store {
	t.Helper()
	s, err := OpenOn(memDisk{fs}, o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// However much is written, the journal stays short, and the tallies of buckets that are gone leave nothing behind. A
// reader beside the commits gets exactly the batches up to the one that it is told.
func TestTalliesStayBoundedAndExact(t *testing.T) {
	s := openOnMemory(t, crashfs.New(1), Options{TallyBytes: 2 << 10})
	defer shut(t, s)
	rng := rand.New(rand.NewPCG(1, 2))
	var batches []*step.Batch
	for seq := range uint64(2000) {
		w := someTallyWrite(rng, 0, 1)
		if seq < 100 { // 50 other buckets come and go
			w = step.TallyWrite{Bucket: hashring.BucketID(10 + seq/2), Totals: step.Totals{Keys: 1}, Clear: seq%2 == 1}
		}
		batches = append(batches, &step.Batch{Seq: seq + 1, Tallies: []step.TallyWrite{w}})
	}
	var reader sync.WaitGroup
	wanted := make(chan struct{}, 1)
	reader.Go(func() {
		for range wanted {
			got, seq, err := s.Tally(0, 1)
			if want := tallyAfter(batches[:seq], 0, 1); err != nil || !sameTally(got, want) {
				t.Errorf("after batch %d: got %v, %v; want %v", seq, got, err, want)
			}
		}
	})
	for _, b := range batches {
		wanted <- struct{}{}
		commitAll(t, s, 0, b)
	}
	close(wanted)
	reader.Wait()
	if journal, tallies := countRows(t, s, layout.KindTallyChanges), countRows(t, s, layout.KindTally); journal > 50 || tallies > 1 {
		t.Errorf("got %d rows in the journal and %d tallies, want at most 50 and 1", journal, tallies)
	}
}

func TestDamagedTalliesAreRefused(t *testing.T) {
	for name, damage := range map[string]func(*leveldb.Batch){
		"a tally":               func(b *leveldb.Batch) { b.Put(layout.AppendTallyKey(nil, 0, 1), []byte("not a tally")) },
		"a journal row":         func(b *leveldb.Batch) { b.Put(layout.AppendTallyChangesKey(nil, 2), []byte("no changes")) },
		"a journal row is gone": func(b *leveldb.Batch) { b.Delete(layout.AppendTallyChangesKey(nil, 2)) },
	} {
		fs := crashfs.New(1)
		s := openOnMemory(t, fs, Options{})
		for range 3 {
			commitAll(t, s, 0, &step.Batch{Tallies: []step.TallyWrite{{Bucket: 1, Totals: step.Totals{Keys: 1}}}})
		}
		var b leveldb.Batch
		damage(&b)
		if err := s.db.Write(&b); err != nil {
			t.Fatal(err)
		}
		shut(t, s)
		if _, err := OpenOn(memDisk{fs}, Options{}); !errors.As(err, new(*DamagedError)) {
			t.Errorf("%s: got %v, want a DamagedError", name, err)
		}
	}
}

// The leaf rows of one bucket are found among many of its neighbours, in slices of bounded work.
func TestLeafRowsOfOneBucket(t *testing.T) {
	s := fresh(t)
	var batch step.Batch
	var want []uint16
	add := func(leaf uint16, b hashring.BucketID, key string) {
		batch.Records = append(batch.Records, step.RecordWrite{Bucket: b, Key: []byte(key), Leaf: leaf, Object: object(1, "v")})
	}
	for leaf := range uint16(300) {
		for i := range 18 {
			add(leaf, 1, fmt.Sprint(leaf, "-", i))
		}
		add(leaf, 3, fmt.Sprint(leaf))
		if leaf%140 == 0 {
			add(leaf, 2, fmt.Sprint(leaf))
			want = append(want, leaf)
		}
	}
	commitAll(t, s, 0, &batch)
	for wantSlices, leaves := range map[int][]uint16{1: want, 2: nil} {
		var got []uint16
		loads := 0
		for out := (step.Loaded{More: true}); out.More; loads++ {
			out = s.Load(step.Load{Query: step.LeafRowsQuery{Bucket: 2, Leaves: leaves, After: out.Last}})
			for _, row := range out.Rows {
				got = append(got, row.Leaf)
			}
		}
		if !slices.Equal(got, want) || loads != wantSlices {
			t.Errorf("leaves %v: got rows in %v from %d slices, want %v from %d", leaves, got, loads, want, wantSlices)
		}
	}
}
