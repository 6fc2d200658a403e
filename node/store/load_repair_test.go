package store

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/quorum/version"
)

// Leaf rows come in order for any choice of leaves, bounds and slices.
func TestLoadLeafRows(t *testing.T) {
	s := fresh(t)
	batch := &step.Batch{}
	var all []antientropy.Pos
	versions := map[string]uint64{}
	for i := range 300 {
		for b := hashring.BucketID(1); b < 3; b++ {
			w := record(7, b, fmt.Sprint("key-", i), object(uint64(i+1), "v"))
			w.Leaf = uint16(i*i) % 40 * 100
			batch.Records = append(batch.Records, w)
			pos := antientropy.Pos{Leaf: w.Leaf, Bucket: b, Key: w.Key}
			all = append(all, pos)
			versions[pos.String()] = w.Object.Hash()
		}
	}
	batch.Records = append(batch.Records, record(6, 1, "other", object(1, "x")), record(8, 1, "other", object(1, "x")))
	commitAll(t, s, 0, batch)
	slices.SortFunc(all, antientropy.Pos.Compare)
	rapid.Check(t, func(t *rapid.T) {
		l := step.Load{
			Partition: 7,
			MaxRows:   rapid.IntRange(1, 200).Draw(t, "rows"),
			MaxBytes:  rapid.IntRange(1, 5000).Draw(t, "bytes"),
		}
		var q step.LeafRowsQuery
		if rapid.Bool().Draw(t, "some leaves") {
			q.Leaves = rapid.SliceOfNDistinct(rapid.Map(rapid.Uint16Max(41), func(n uint16) uint16 {
				return min(n*100, step.Leaves-1)
			}), 1, 30, rapid.ID).Draw(t, "leaves")
			slices.Sort(q.Leaves)
		}
		if rapid.Bool().Draw(t, "behind") {
			q.After = rapid.SampledFrom(all).Draw(t, "after")
		}
		switch rapid.IntRange(0, 2).Draw(t, "end") {
		case 1:
			q.Upto = rapid.SampledFrom(all).Draw(t, "upto")
		case 2:
			q.Upto = antientropy.End
		}
		var want []antientropy.Pos
		for _, p := range all {
			in := q.Leaves == nil || slices.Contains(q.Leaves, p.Leaf)
			if in && p.Compare(q.After) > 0 && (q.Upto.Compare(antientropy.Pos{}) == 0 || p.Compare(q.Upto) <= 0) {
				want = append(want, p)
			}
		}
		var got []antientropy.Pos
		for {
			l.Query = q
			out := s.Load(l)
			if out.Err != nil || len(out.Rows) > l.MaxRows || out.More && len(out.Rows) == 0 {
				t.Fatalf("got page %+v, want no error, at most %d rows, and at least one if more follow", out, l.MaxRows)
			}
			for _, r := range out.Rows {
				pos := antientropy.Pos{Leaf: r.Leaf, Bucket: r.Bucket, Key: r.Key}
				if r.Version != versions[pos.String()] {
					t.Fatalf("%v has version %x, not %x", pos, r.Version, versions[pos.String()])
				}
				got = append(got, pos)
			}
			if !out.More {
				break
			}
			if out.Last.Compare(got[len(got)-1]) != 0 {
				t.Fatalf("last is %v, the last row %v", out.Last, got[len(got)-1])
			}
			q.After = out.Last
		}
		if !slices.EqualFunc(got, want, func(a, b antientropy.Pos) bool { return a.Compare(b) == 0 }) {
			t.Fatalf("got %v\nwant %v", got, want)
		}
	})
}

// Rows come in key order. Absent keys have no object, and damaged ones are flagged.
func TestLoadObjects(t *testing.T) {
	s := fresh(t)
	batch := &step.Batch{}
	for i := range 10 {
		batch.Records = append(batch.Records, record(7, 1, fmt.Sprint(i), object(uint64(i+1), "value")))
	}
	commitAll(t, s, 0, batch)
	at := layout.AppendRecordKey(nil, 7, 1, []byte("3"))
	row, err := s.db.Get(at)
	if err != nil {
		t.Fatal(err)
	}
	row[9] ^= 4
	if err := s.put(at, row); err != nil {
		t.Fatal(err)
	}
	s.rows.drop(at)
	keys := []step.Row{
		{Bucket: 1, Key: []byte("5")},
		{Bucket: 1, Key: []byte("3")},
		{Bucket: 1, Key: []byte("none")},
		{Bucket: 2, Key: []byte("5")},
		{Bucket: 1, Key: []byte("0")},
	}
	query := step.ObjectsQuery{Keys: keys}
	out := s.Load(step.Load{Partition: 7, Query: query})
	if out.Err != nil || out.More || len(out.Rows) != len(keys) {
		t.Fatalf("got %+v, want all %d rows in one page", out, len(keys))
	}
	for i, r := range out.Rows {
		present := string(keys[i].Key) == "0" || string(keys[i].Key) == "5" && keys[i].Bucket == 1
		if !bytes.Equal(r.Key, keys[i].Key) || r.Bucket != keys[i].Bucket || (r.Object != nil) != present || r.Damaged != (i == 1) {
			t.Errorf("row %d: got %+v, want key %q of bucket %d, present = %v, damaged = %v",
				i, r, keys[i].Key, keys[i].Bucket, present, i == 1)
		}
	}
	if out := s.Load(step.Load{Partition: 7, Query: query, MaxRows: 2}); len(out.Rows) != 2 || !out.More {
		t.Errorf("with MaxRows 2: got %+v, want 2 rows and More", out)
	}
	if out := s.Load(step.Load{Partition: 7, Query: query, MaxBytes: 1}); len(out.Rows) != 1 || !out.More {
		t.Errorf("with MaxBytes 1: got %+v, want 1 row and More", out)
	}
}

// A load caches its lookups for the next read, including absent keys.
func TestLoadObjectsWarms(t *testing.T) {
	s := fresh(t)
	key := []byte("k")
	load := func() {
		s.Load(step.Load{Partition: 7, Query: step.ObjectsQuery{Keys: []step.Row{{Bucket: 1, Key: key}}, Brief: true}})
	}
	known := func() bool { _, _, ok := s.rows.get(layout.AppendRecordKey(nil, 7, 1, key)); return ok }
	for _, o := range []*version.Object{object(1, "value"), nil, object(2, "again")} {
		load()
		if !known() {
			t.Error("it is looked up again")
		}
		commitAll(t, s, 0, &step.Batch{Records: []step.RecordWrite{record(7, 1, "k", o)}})
		if got, err := s.Record(7, 1, key); err != nil || (got == nil) != (o == nil) {
			t.Errorf("%v, %v after %v was written", got, err, o)
		}
	}
}
