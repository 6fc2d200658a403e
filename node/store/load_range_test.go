package store

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
)

// A RangeQuery returns what a sorted list has, for any buckets, bounds and slicing, and nothing of other partitions.
func TestLoadRange(t *testing.T) {
	s := fresh(t)
	batch := &step.Batch{}
	var all []step.Row
	for b := range hashring.BucketID(4) {
		for i, key := range []string{"\x00", "a", "a\x00", "\xff\xff"} {
			o := object(uint64(i+1), fmt.Sprintf("%0*d", 1+200*i, b)) // the larger ones stay in the log
			all = append(all, step.Row{Bucket: b, Key: []byte(key), Object: o})
			batch.Records = append(batch.Records, record(6, b, key, o), record(7, b, key, o), record(8, b, key, o))
		}
	}
	if err := s.Commit(0, []*step.Batch{batch}); err != nil {
		t.Fatal(err)
	}
	positions := [][]byte{nil}
	for _, r := range all {
		positions = append(positions, step.AppendPosition(nil, r.Bucket, r.Key), step.PositionAfter(r.Bucket, r.Key))
	}
	rapid.Check(t, func(t *rapid.T) {
		q := step.RangeQuery{
			Buckets:  rapid.SliceOfDistinct(rapid.SampledFrom([]hashring.BucketID{0, 1, 2, 3, 4}), rapid.ID).Draw(t, "buckets"),
			From:     rapid.SampledFrom(positions).Draw(t, "from"),
			Before:   rapid.SampledFrom(positions).Draw(t, "before"),
			KeysOnly: rapid.Bool().Draw(t, "keys only"),
		}
		slices.Sort(q.Buckets)
		want := slices.DeleteFunc(slices.Clone(all), func(r step.Row) bool {
			return !slices.Contains(q.Buckets, r.Bucket) || !q.Selects(step.AppendPosition(nil, r.Bucket, r.Key))
		})
		l := step.Load{Partition: 7, MaxRows: rapid.IntRange(1, 9).Draw(t, "rows"), MaxBytes: rapid.IntRange(1, 900).Draw(t, "bytes")}
		var got []step.Row
		for more := true; more; {
			l.Query = q
			out := s.Load(l)
			if out.Err != nil || len(out.Rows) > l.MaxRows {
				t.Fatalf("got %d rows and error %v, want at most %d rows", len(out.Rows), out.Err, l.MaxRows)
			}
			got = append(got, out.Rows...)
			more = out.More
			if more {
				q.From = step.PositionAfter(got[len(got)-1].Bucket, got[len(got)-1].Key)
			}
		}
		same := func(got, want step.Row) bool {
			whole := got.Object.Hash() == want.Object.Hash() && !got.Object.IsSummary()
			return step.CompareRows(got, want) == 0 && whole != q.KeysOnly
		}
		if !slices.EqualFunc(got, want, same) {
			t.Fatalf("got rows %v, want %v", got, want)
		}
	})
}

// The records of a fill stay out of the row cache, and what it has of their keys is forgotten.
func TestQuietRecordsAreNotCached(t *testing.T) {
	s := fresh(t)
	copied := record(7, 1, "copied", object(2, "new"))
	copied.Quiet = true
	for _, records := range [][]step.RecordWrite{
		{record(7, 1, "copied", object(1, "old"))},
		{copied, record(7, 1, "written", object(3, "v"))},
	} {
		if err := s.Commit(0, []*step.Batch{{Records: records}}); err != nil {
			t.Fatal(err)
		}
	}
	for key, want := range map[string]bool{"copied": false, "written": true} {
		if _, _, got := s.rows.get(layout.AppendRecordKey(nil, 7, 1, []byte(key))); got != want {
			t.Errorf("%s is cached: %v, want %v", key, got, want)
		}
	}
}
