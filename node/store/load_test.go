package store

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/query"
)

// pages walks a load to its end, checking the bounds of each slice.
func pages(t *rapid.T, s *Store, l step.Load) (rows []step.Row) {
	for range 1000 {
		out := s.Load(l)
		if out.Err != nil || len(out.Rows) > l.MaxRows || out.More && len(out.Rows) == 0 {
			t.Fatalf("got page %+v, want no error, at most %d rows, and at least one if more follow", out, l.MaxRows)
		}
		rows = append(rows, out.Rows...)
		if !out.More {
			return rows
		}
		last := out.Rows[len(out.Rows)-1]
		switch q := l.Query.(type) {
		case step.HintsQuery:
			q.After = last.Cursor
			l.Query = q
		case step.RecordsQuery:
			if q.Reverse {
				q.End = last.Key
			} else {
				q.Start, q.After = nil, last.Key
			}
			l.Query = q
		}
	}
	t.Fatal("the walk does not end")
	return nil
}

// TestLoads compares both kinds of load with a sorted list, for any slicing.
func TestLoads(t *testing.T) {
	s := fresh(t)
	var keys []string
	for _, a := range []string{"a", "b", "\x00", "\xff"} {
		for _, b := range []string{"", "\x00", "a", "\xff", "\xff\xff"} {
			keys = append(keys, a+b)
		}
	}
	targets := []hashring.SID{{}, {1}, {1, 1}}
	batch := &step.Batch{}
	for i, k := range keys {
		for b := range hashring.BucketID(3) {
			batch.Records = append(batch.Records, record(7, b, k, object(uint64(i+1), fmt.Sprint(k, b))))
			for _, target := range targets {
				batch.Hints = append(batch.Hints, step.HintWrite{
					Partition: 7,
					Bucket:    b,
					Key:       []byte(k),
					Target:    target,
					Gen:       uint64(i + 1),
					Object:    object(uint64(i+1), fmt.Sprint(k, b)),
				})
			}
		}
	}
	batch.Records = append(batch.Records, record(6, 1, "other", object(1, "x")), record(8, 1, "other", object(1, "x")))
	commitAll(t, s, 0, batch)
	slices.Sort(keys)
	draw := rapid.Map(rapid.SliceOfN(rapid.SampledFrom([]byte{0, 'a', 'b', 0xff}), 0, 2), func(b []byte) string { return string(b) })
	rapid.Check(t, func(t *rapid.T) {
		l := step.Load{
			Partition: 7,
			MaxRows:   rapid.IntRange(1, 30).Draw(t, "rows"),
			MaxBytes:  rapid.IntRange(1, 2000).Draw(t, "bytes"),
		}
		q := step.Listing{Bucket: 1, Brief: rapid.Bool().Draw(t, "brief")}
		prefix, start := draw.Draw(t, "prefix"), draw.Draw(t, "start")
		q.Prefix, q.Start = []byte(prefix), []byte(start)
		end := draw.Draw(t, "end")
		q.End, q.Reverse = []byte(end), rapid.Bool().Draw(t, "reverse")
		var want []string
		for _, k := range keys {
			if len(k) >= len(prefix) && k[:len(prefix)] == prefix && k >= start && (end == "" || k < end) {
				want = append(want, k)
			}
		}
		if q.Reverse {
			slices.Reverse(want)
		}
		l.Query = step.RecordsQuery{Listing: q}
		var got []string
		for _, r := range pages(t, s, l) {
			got = append(got, string(r.Key))
			wantValue := fmt.Sprint(string(r.Key), 1)
			if q.Brief {
				wantValue = ""
			}
			if r.Bucket != 1 || string(r.Object.Siblings[0].Value) != wantValue {
				t.Fatalf("got row %+v, want bucket 1 and value %q", r, wantValue)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("prefix %q, start %q: %q, want %q", prefix, start, got, want)
		}

		target := rapid.SampledFrom(targets).Draw(t, "target")
		l.Query = step.HintsQuery{Target: target}
		rows := pages(t, s, l)
		if len(rows) != 3*len(keys) {
			t.Fatalf("%d hints, want %d", len(rows), 3*len(keys))
		}
		for i, r := range rows {
			if r.Target != target || r.Bucket != hashring.BucketID(i/len(keys)) ||
				string(r.Key) != keys[i%len(keys)] || r.Gen != r.Object.Siblings[0].Dot.Counter {
				t.Fatalf("hint %d: got %+v, want the target asked for, bucket %d, key %q and Gen equal to its counter",
					i, r, i/len(keys), keys[i%len(keys)])
			}
		}
	})
}

func TestLoadBounds(t *testing.T) {
	s := fresh(t)
	batch := &step.Batch{}
	for i := range 1200 {
		batch.Records = append(batch.Records, record(1, 1, fmt.Sprintf("%05d", i), object(1, "v")))
	}
	for i := range 3 {
		batch.Records = append(batch.Records, record(1, 2, fmt.Sprint(i), object(1, string(bytes.Repeat([]byte("x"), 300<<10)))))
	}
	commitAll(t, s, 0, batch)
	list := func(b hashring.BucketID) step.Loaded {
		return s.Load(step.Load{Partition: 1, Query: step.RecordsQuery{Listing: step.Listing{Bucket: b}}})
	}
	if out := list(1); len(out.Rows) != query.DefaultRows || !out.More {
		t.Fatalf("%d rows, more %v", len(out.Rows), out.More)
	}
	if out := list(2); len(out.Rows) != 1 || !out.More {
		t.Fatalf("%d big rows, more %v", len(out.Rows), out.More)
	}
	if out := s.Load(step.Load{}); out.Err == nil {
		t.Fatal("a load without a query was accepted")
	}
}

// A damaged hint is reported and does not block the following ones (D4).
func TestADamagedHintIsARow(t *testing.T) {
	s := fresh(t)
	target := hashring.SID{4}
	batch := &step.Batch{Seq: 1}
	for i, k := range []string{"a", "b", "c"} {
		batch.Hints = append(batch.Hints, step.HintWrite{
			Partition: 7,
			Bucket:    2,
			Key:       []byte(k),
			Target:    target,
			Gen:       uint64(i + 1),
			Object:    object(1, k),
		})
	}
	commitAll(t, s, 0, batch)
	at := layout.AppendHintKey(nil, 7, target, 2, []byte("b"))
	v, err := s.db.Get(at)
	if err != nil {
		t.Fatal(err)
	}
	v[len(v)/2] ^= 1
	if err := s.put(at, v); err != nil {
		t.Fatal(err)
	}
	l := s.Load(step.Load{Partition: 7, Query: step.HintsQuery{Target: target}})
	if l.Err != nil || len(l.Rows) != 3 {
		t.Fatalf("got %+v, want 3 rows, the damaged hint among them, and no error", l)
	}
	for i, r := range l.Rows {
		if r.Damaged != (i == 1) || (r.Object == nil) != r.Damaged || r.Target != target || len(r.Cursor) != 9 ||
			string(r.Key) != []string{"a", "b", "c"}[i] {
			t.Errorf("row %d: got %+v; want keys a, b, c with the target and 9-byte cursors, only b damaged and without an object", i, r)
		}
	}
}
