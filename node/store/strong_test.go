package store

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/crashfs"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/quorum/strong"
)

func strongValue(epoch, index uint64, data string) *strong.Value {
	return &strong.Value{
		Version:     strong.Version{Incarnation: 1, Epoch: epoch, Index: index},
		Data:        []byte(data),
		ContentType: "text/plain",
		Sum:         7,
	}
}

func strongEntry(epoch, index uint64, key, data string) *strong.Entry {
	return &strong.Entry{
		Epoch:  epoch,
		Index:  index,
		Kind:   strong.Effect,
		TimeMS: 1000 + int64(index),
		Bucket: 2,
		Key:    []byte(key),
		Value:  strongValue(epoch, index, data),
	}
}

func completion(stamp int64) *strong.Completion {
	return &strong.Completion{ID: strong.RequestID{StampMS: stamp, Nonce: [16]byte{byte(stamp), 1}}, Digest: 5, Count: stamp}
}

// strongBatch is one step's writes to partition p.
func strongBatch(p uint32, writes ...strong.Write) *step.Batch {
	b := &step.Batch{}
	for _, w := range writes {
		b.Strong = append(b.Strong, step.StrongWrite{Partition: p, Write: w})
	}
	return b
}

func putHard(h strong.Hard) strong.Write    { return strong.Write{Kind: strong.PutHard, Hard: h} }
func putEntry(e *strong.Entry) strong.Write { return strong.Write{Kind: strong.PutEntry, Entry: e} }
func putValue(g uint64, key string, v *strong.Value) strong.Write {
	return strong.Write{Kind: strong.PutValue, Generation: g, Row: strong.Row{Bucket: 2, Key: []byte(key), Value: v}}
}
func putDone(g uint64, c *strong.Completion) strong.Write {
	return strong.Write{Kind: strong.PutCompletion, Generation: g, Row: strong.Row{Done: c}}
}

// strongFixture is a partition with a log of entries 3 to 6, two values and a
// completion record, committed in partition 1.
func strongFixture(t testing.TB, s *Store) strong.Hard {
	t.Helper()
	return strongFixtureOf(t, s, "2")
}

// strongFixtureOf has data as the value of its entry 4, and in the same write those of
// partition 2.
func strongFixtureOf(t testing.TB, s *Store, data string, beside ...strong.Write) strong.Hard {
	t.Helper()
	h := strong.Hard{Promised: 4, Base: strong.Position{Epoch: 2, Index: 2}, Commit: 5, Applied: 5, LogTimeMS: 1005, Generation: 9, Sum: 3}
	gone := strongEntry(4, 6, "b", "")
	gone.Value = &strong.Value{Version: gone.Value.Version, Tombstone: true}
	two := strongBatch(2)
	if len(beside) > 0 {
		two = strongBatch(2, append(beside, putHard(strong.Hard{Promised: 4}))...)
	}
	commitAll(t, s, 0, two, strongBatch(1, putHard(h), putEntry(strongEntry(2, 3, "a", "1")), putEntry(strongEntry(2, 4, "b", data)),
		putEntry(&strong.Entry{Epoch: 4, Index: 5, Kind: strong.Barrier, TimeMS: 1004}), putEntry(gone),
		putValue(9, "a", strongValue(2, 3, "1")), putValue(9, "b", strongValue(2, 4, "2")), putDone(9, completion(700))))
	return h
}

// The index of expiries follows the values, and a load starts at the expiry that its cursor names.
func TestStrongExpiries(t *testing.T) {
	s := openMem(t, crashfs.New(1), Options{})
	put := func(key string, oldMS, ms int64) strong.Write {
		w := putValue(9, key, strongValue(1, 1, "v"))
		w.OldExpiryMS, w.Row.Value.ExpiryMS = oldMS, ms
		return w
	}
	drop := strong.Write{Kind: strong.DropValue, Generation: 9, Row: strong.Row{Bucket: 2, Key: []byte("dropped")}, OldExpiryMS: 40}
	commitAll(t, s, 0, strongBatch(1, put("renewed", 0, 10), put("kept", 0, 20), put("persisted", 0, 30),
		put("dropped", 0, 40), put("early", 0, 19), put("never", 0, 0)),
		strongBatch(1, put("renewed", 10, 300), put("kept", 20, 20), put("persisted", 30, 0), drop))
	got := ""
	query := step.StrongPartQuery{Part: strong.PartExpiries, Generation: 9, After: []byte{7: 20}}
	for _, row := range s.Load(step.Load{Partition: 1, MaxRows: 10, MaxBytes: 1000, Query: query}).Strong.Rows {
		got += fmt.Sprintf("%s@%d ", row.Key, row.Value.ExpiryMS)
	}
	if want := "kept@20 renewed@300 "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The entry, its note for the history and the value's row have the same bytes in the log.
func TestAStrongValueIsLoggedOnce(t *testing.T) {
	for _, size := range []int{2000, 2 * packedMax} {
		fs := crashfs.New(1)
		s := openMem(t, fs, Options{})
		data := make([]byte, size)
		_, _ = rand.Read(data) // so that it is not compressed
		e := strongEntry(1, 1, "k", string(data))
		e.More = []strong.Change{{Key: []byte("small"), Value: strongValue(1, 1, "v")}}
		before := s.db.Stats().Disk.BytesWritten
		commitAll(t, s, 0, strongBatch(1, putHard(strong.Hard{Generation: 9}), putEntry(e)))
		commitAll(t, s, 0, strongBatch(1, putValue(9, "k", e.Value), strong.Write{Kind: strong.CutHead, Index: 1},
			putHard(strong.Hard{Generation: 9, Base: e.At(), Commit: 1, Applied: 1})))
		if written := int(s.db.Stats().Disk.BytesWritten - before); written < size || written > size+500 {
			t.Errorf("%d bytes are written for a value of %d", written, size)
		}
		s = openMem(t, fs.Reboot(), Options{})
		if v, err := s.StrongValue(1, 9, 2, e.Key); err != nil || !reflect.DeepEqual(v, e.Value) {
			t.Errorf("after a power cut the value of %d bytes differs: %v", size, err)
		}
		kept := s.Load(step.Load{Partition: 1, MaxRows: 1, MaxBytes: 1 << 20, Query: step.EntriesQuery{Upto: 1}})
		if !reflect.DeepEqual(kept.Entries, []*strong.Entry{e}) {
			t.Errorf("the history lacks the entry of %d bytes: %v", size, kept.Err)
		}
	}
}

func TestStrongEngine(t *testing.T) {
	fs := crashfs.New(1)
	s := openMem(t, fs, Options{})
	if saved, err := s.StrongSaved(1); err != nil || !reflect.DeepEqual(saved, strong.Saved{}) {
		t.Fatalf("of nothing: %+v, %v", saved, err)
	}
	h := strongFixture(t, s)
	for life := range 2 {
		saved, err := s.StrongSaved(1)
		if err != nil || !saved.Hard.Equal(&h) || len(saved.Log) != 4 || saved.Suspect {
			t.Fatalf("got saved state %+v, %v; want hard state %+v, 4 entries and not suspect", saved, err, h)
		}
		if last := saved.Log[3]; last.Epoch != 4 || !last.Tombstone || saved.Log[0].Epoch != 2 ||
			saved.Log[0].Tombstone || saved.Log[0] != strong.HeaderOf(strongEntry(2, 3, "a", "1")) {
			t.Fatalf("got log %+v, want it to begin with the write of a in epoch 2 and end with a tombstone of epoch 4", saved.Log)
		}
		for range 2 { // from the database, then from the cache
			if v, err := s.StrongValue(1, 9, 2, []byte("b")); err != nil || !reflect.DeepEqual(v, strongValue(2, 4, "2")) {
				t.Fatalf("got value %+v, %v; want %+v", v, err, strongValue(2, 4, "2"))
			}
		}
		if e, err := s.StrongEntry(1, 4); err != nil || !reflect.DeepEqual(e, strongEntry(2, 4, "b", "2")) {
			t.Fatalf("got entry %+v, %v; want %+v", e, err, strongEntry(2, 4, "b", "2"))
		}
		if c, err := s.StrongCompletion(1, 9, completion(700).ID); err != nil || !reflect.DeepEqual(c, completion(700)) {
			t.Fatalf("got completion record %+v, %v; want %+v", c, err, completion(700))
		}
		v, err1 := s.StrongValue(1, 8, 2, []byte("b"))
		w, err2 := s.StrongValue(2, 9, 2, []byte("b"))
		e, err3 := s.StrongEntry(1, 7)
		c, err4 := s.StrongCompletion(1, 9, completion(701).ID)
		if v != nil || w != nil || e != nil || c != nil || errors.Join(err1, err2, err3, err4) != nil {
			t.Fatal("what is absent is not:", v, w, e, c, err1, err2, err3, err4)
		}
		if life == 0 {
			s = openMem(t, fs.Reboot(), Options{})
		}
	}
	commitAll(t, s, 0, strongBatch(1, strong.Write{Kind: strong.DropValue, Generation: 9, Row: strong.Row{Bucket: 2, Key: []byte("b")}}))
	if v, err := s.StrongValue(1, 9, 2, []byte("b")); v != nil || err != nil {
		t.Fatal("a dropped value:", v, err)
	}
	_ = s.Close()
	if _, err := s.StrongSaved(1); !errors.Is(err, ErrClosed) {
		t.Fatal(err)
	}
}

// Cut entries never reappear, from packs or rows, even if the partition was not loaded before the cut.
func TestStrongLogCuts(t *testing.T) {
	for name, c := range map[string]struct {
		writes []strong.Write
		base   uint64
		want   []uint64
	}{
		"tail":              {[]strong.Write{{Kind: strong.CutTail, Index: 5}}, 2, []uint64{3, 4}},
		"tail, a row":       {[]strong.Write{{Kind: strong.CutTail, Index: 4}}, 2, []uint64{3}},
		"head":              {[]strong.Write{{Kind: strong.CutHead, Index: 4}}, 4, []uint64{5, 6}},
		"all by the tail":   {[]strong.Write{{Kind: strong.CutTail, Index: 0}}, 2, nil},
		"all, base and all": {[]strong.Write{{Kind: strong.CutTail, Index: 0}}, 0, nil},
		"all by the head":   {[]strong.Write{{Kind: strong.CutHead, Index: 100}}, 100, nil},
		"nothing":           {[]strong.Write{{Kind: strong.CutTail, Index: 7}, {Kind: strong.CutHead, Index: 2}}, 2, []uint64{3, 4, 5, 6}},
		"tail and new ones": {[]strong.Write{{Kind: strong.CutTail, Index: 6}, putEntry(strongEntry(5, 6, "x", "")),
			putEntry(strongEntry(5, 7, "y", ""))}, 2, []uint64{3, 4, 5, 6, 7}},
		"new ones, then not": {[]strong.Write{putEntry(strongEntry(5, 7, "x", "")),
			putEntry(strongEntry(5, 8, "y", "")), {Kind: strong.CutTail, Index: 8}}, 2, []uint64{3, 4, 5, 6, 7}},
		"put over": {[]strong.Write{putEntry(strongEntry(5, 4, "x", ""))}, 2, []uint64{3, 4, 5, 6}},
		"put over, larger": {[]strong.Write{putEntry(strongEntry(5, 4, "x", largeValue)), putEntry(strongEntry(5, 5, "x", largeValue))},
			2, []uint64{3, 4, 5, 6}},
		"all, then a suffix": {[]strong.Write{{Kind: strong.CutTail, Index: 0}, putEntry(strongEntry(5, 90, "x", "")),
			{Kind: strong.CutHead, Index: 89}}, 89, []uint64{90}},
	} {
		for _, reboot := range []bool{false, true} {
			fs := crashfs.New(1)
			s := openMem(t, fs, Options{})
			h := strongFixtureOf(t, s, largeValue, putEntry(strongEntry(2, 1, "z", "of another partition: it keeps the pack")))
			if reboot {
				fs = fs.Reboot()
				s = openMem(t, fs, Options{})
			}
			h.Base.Index = c.base
			commitAll(t, s, 0, strongBatch(1, append(c.writes, putHard(h))...))
			for range 2 {
				var got []uint64
				saved, err := s.StrongSaved(1)
				for i := range saved.Log {
					at := c.base + 1 + uint64(i)
					e, err := s.StrongEntry(1, at)
					if err != nil || e == nil || strong.HeaderOf(e) != saved.Log[i] {
						t.Errorf("%s, reboot %v: entry %d is not what is listed as %+v: %v", name, reboot, at, saved.Log[i], err)
					}
					got = append(got, at)
				}
				if err != nil || !slices.Equal(got, c.want) {
					t.Errorf("%s, reboot %v: entries %d, want %d, %v", name, reboot, got, c.want, err)
				}
				for i := range uint64(120) {
					if e, err := s.StrongEntry(1, i); (e != nil) != slices.Contains(c.want, i) || err != nil {
						t.Errorf("%s, reboot %v: entry %d is there: %v, %v", name, reboot, i, e != nil, err)
					}
				}
				if saved, err := s.StrongSaved(2); err != nil || len(saved.Log) != 1 {
					t.Errorf("%s, reboot %v: beside it %+v, %v", name, reboot, saved, err)
				}
				fs = fs.Reboot()
				s = openMem(t, fs, Options{})
			}
			_ = s.Close()
		}
	}
}

// largeValue makes an entry too large for a pack.
var largeValue = strings.Repeat("v", packedMax)

// A corrupt or missing required row is an error, never "absent" (D4), and must not trigger a sweep.
func TestStrongDamage(t *testing.T) {
	id := completion(700).ID
	saved := func(s *Store) error { _, err := s.StrongSaved(1); return err }
	load := func(q step.Query) func(*Store) error {
		return func(s *Store) error { return s.Load(step.Load{Partition: 1, Query: q}).Err }
	}
	flip := func(v []byte) []byte { v[len(v)/2] ^= 4; return v }
	drop := func([]byte) []byte { return nil }
	other := func(v []byte) []byte { return bytes.Clone(v) }
	for name, c := range map[string]struct {
		key    []byte
		change func([]byte) []byte // nil: the row goes
		at     []byte              // where the changed row goes, nil: to its place
		reads  []func(*Store) error
	}{
		"hard row":    {layout.AppendHardKey(nil, 1), flip, nil, []func(*Store) error{saved}},
		"no hard row": {layout.AppendHardKey(nil, 1), drop, nil, []func(*Store) error{saved}},
		"pack": {layout.AppendPackKey(nil, 1), flip, nil, []func(*Store) error{saved, func(s *Store) error {
			_, err := s.StrongEntry(1, 3)
			return err
		}}},
		"no pack":         {layout.AppendPackKey(nil, 1), drop, nil, []func(*Store) error{saved}},
		"pack of another": {layout.AppendPackKey(nil, 1), other, layout.AppendPackKey(nil, 2), []func(*Store) error{saved}},
		"entry": {layout.AppendEntryKey(nil, 1, 4), flip, nil, []func(*Store) error{saved, func(s *Store) error {
			_, err := s.StrongEntry(1, 4)
			return err
		}}},
		"no entry": {layout.AppendEntryKey(nil, 1, 4), drop, nil, []func(*Store) error{saved}},
		"entry of another": {layout.AppendEntryKey(nil, 1, 4), other, layout.AppendEntryKey(nil, 1, 5),
			[]func(*Store) error{saved, func(s *Store) error { _, err := s.StrongEntry(1, 4); return err }}},
		"value": {layout.AppendValueKey(nil, 1, 9, 2, []byte("a")), flip, nil, []func(*Store) error{func(s *Store) error {
			_, err := s.StrongValue(1, 9, 2, []byte("a"))
			return err
		}, load(step.StrongPartQuery{Generation: 9}), load(step.LiveValuesQuery{Listing: step.Listing{Bucket: 2}, Generation: 9})}},
		"completion record": {layout.AppendDoneKey(nil, 1, 9, id), flip, nil, []func(*Store) error{func(s *Store) error {
			_, err := s.StrongCompletion(1, 9, id)
			return err
		}, load(step.StrongPartQuery{Part: strong.PartCompletions, Generation: 9})}},
	} {
		fs := crashfs.New(1)
		s := openMem(t, fs, Options{})
		strongFixtureOf(t, s, largeValue)
		v, err := s.db.Get(c.key)
		if err != nil {
			t.Fatal(err)
		}
		v = c.change(v)
		if v == nil {
			err = deleteRow(s, c.key)
		} else if c.at != nil {
			err = s.put(c.at, v)
		} else {
			err = s.put(c.key, v)
		}
		if err != nil {
			t.Fatal(err)
		}
		before, err := allRows(s)
		if err != nil {
			t.Fatal(err)
		}
		s = openMem(t, fs.Reboot(), Options{})
		for i, read := range c.reads {
			if err := read(s); !errors.Is(err, step.ErrCorrupt) {
				t.Errorf("%s, read %d: got %v, want ErrCorrupt", name, i, err)
			}
		}
		s.sweeper.done.Wait()
		if after, err := allRows(s); err != nil || len(after) < len(before) {
			t.Errorf("%s: %d rows, then %d, %v", name, len(before), len(after), err)
		}
		_ = s.Close()
	}
}

// A value is pulled in slices of any size, in the order of bucket and key; so are
// completion records, in the order of their stamps.
func TestLoadStrong(t *testing.T) {
	s := fresh(t)
	b := &step.Batch{}
	var keys []string
	for i := range 60 {
		key := fmt.Sprintf("%c%02d\x00", 'a'+i%3, i)
		keys = append(keys, key)
		v := strongValue(1, uint64(i+1), strings.Repeat(key, i%7))
		if i%5 == 0 {
			v = &strong.Value{Version: v.Version, Tombstone: true}
		}
		for _, bucket := range []hashring.BucketID{1, 2, 300} {
			w := putValue(9, key, v)
			w.Row.Bucket = bucket
			b.Strong = append(b.Strong, step.StrongWrite{Partition: 7, Write: w})
			w.Generation = 8
			b.Strong = append(b.Strong, step.StrongWrite{Partition: 7, Write: w})
		}
		b.Strong = append(b.Strong, step.StrongWrite{
			Partition: 7,
			Write:     putDone(9, completion(int64(10*i))),
		}, step.StrongWrite{Partition: 8, Write: putDone(9, completion(3))})
	}
	commitAll(t, s, 0, b)
	slices.Sort(keys)
	rapid.Check(t, func(t *rapid.T) {
		l := step.Load{
			Partition: 7,
			MaxRows:   rapid.IntRange(1, 200).Draw(t, "rows"),
			MaxBytes:  rapid.IntRange(1, 9000).Draw(t, "bytes"),
		}
		rows := strongPages(t, s, l, step.StrongPartQuery{Part: strong.PartValues, Generation: 9})
		if len(rows) != 3*len(keys) {
			t.Fatalf("got %d values, want %d", len(rows), 3*len(keys))
		}
		for i, r := range rows {
			if want := [3]hashring.BucketID{1, 2, 300}[i/len(keys)]; r.Bucket != want ||
				string(r.Key) != keys[i%len(keys)] || r.Done != nil || r.Value.Live() && r.Value.Sum != 7 {
				t.Fatalf("row %d: got %+v, want bucket %d, key %q, no completion record, and sum 7 if live", i, r, want, keys[i%len(keys)])
			}
		}
		rows = strongPages(t, s, l, step.StrongPartQuery{Part: strong.PartCompletions, Generation: 9})
		if len(rows) != len(keys) {
			t.Fatalf("%d completion records", len(rows))
		}
		for i, r := range rows {
			if !reflect.DeepEqual(r.Done, completion(int64(10*i))) {
				t.Fatalf("row %d: got completion record %+v, want %+v", i, r.Done, completion(int64(10*i)))
			}
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		draw := rapid.SampledFrom([]string{"", "a", "b", "b1", "b11\x00", "b11\x00x", "c", "d"})
		prefix, start := draw.Draw(t, "prefix"), draw.Draw(t, "start")
		q := step.Listing{
			Bucket: 2,
			Prefix: []byte(prefix),
			Start:  []byte(start),
			Brief:  rapid.Bool().Draw(t, "brief"),
		}
		l := step.Load{
			Partition: 7,
			MaxRows:   rapid.IntRange(1, 30).Draw(t, "rows"),
			MaxBytes:  rapid.IntRange(1, 2000).Draw(t, "bytes"),
		}
		end := draw.Draw(t, "end")
		q.End, q.Reverse = []byte(end), rapid.Bool().Draw(t, "reverse")
		var want, got []string
		for _, k := range keys {
			if strings.HasPrefix(k, prefix) && k >= start && (end == "" || k < end) && k[2] != '0' && k[2] != '5' {
				want = append(want, k)
			}
		}
		if q.Reverse {
			slices.Reverse(want)
		}
		for more := true; more; {
			l.Query = step.LiveValuesQuery{Listing: q, Generation: 9}
			out := s.Load(l)
			if out.Err != nil || len(out.Rows) > l.MaxRows {
				t.Fatalf("got %d rows, %v; want at most %d and no error", len(out.Rows), out.Err, l.MaxRows)
			}
			for _, r := range out.Rows {
				if r.Bucket != 2 || !r.Strong.Live() || r.Strong.Version.Epoch != 1 || q.Brief && r.Strong.Data != nil {
					t.Fatalf("got row %+v, want a live value of bucket 2 and epoch 1, without data in a brief listing", r)
				}
				got = append(got, string(r.Key))
				if q.Reverse {
					q.End = r.Key
				} else {
					q.After = r.Key
				}
			}
			more = out.More
		}
		if !slices.Equal(got, want) {
			t.Fatalf("prefix %q, start %q: %q, want %q", prefix, start, got, want)
		}
	})
}

func strongPages(t *rapid.T, s *Store, l step.Load, q step.StrongPartQuery) (all []strong.Row) {
	for {
		l.Query = q
		out := s.Load(l)
		if out.Err != nil || len(out.Strong.Rows) == 0 || len(out.Strong.Rows) > l.MaxRows {
			t.Fatalf("%d rows, more %v, %v", len(out.Strong.Rows), out.More, out.Err)
		}
		all, q.After = append(all, out.Strong.Rows...), out.Strong.Next
		if !out.More {
			return all
		}
	}
}

// The sweeper deletes dropped generations, even after a crash, and expired records, but nothing else.
func TestSweep(t *testing.T) {
	const rows = 3 * sweepRows
	fs := crashfs.New(1)
	s := openMem(t, fs, crashOptions)
	count := func(s *Store) map[garbageKey]int {
		s.sweeper.done.Wait()
		out := map[garbageKey]int{}
		all, err := allRows(s)
		if err != nil {
			t.Fatal(err)
		}
		for key := range all {
			if k, err := layout.DecodeKey([]byte(key)); err == nil && (k.Kind == layout.KindValue || k.Kind == layout.KindDone) {
				out[garbageKey{k.Partition, k.Kind, k.Generation}]++
			}
		}
		return out
	}
	fill := func(s *Store, p uint32, g uint64) {
		b := strongBatch(p, putHard(strong.Hard{Promised: 1, Generation: 5}))
		for i := range rows {
			b.Strong = append(b.Strong, step.StrongWrite{Partition: p, Write: putValue(g, fmt.Sprint("key", i), strongValue(1, 1, "v"))},
				step.StrongWrite{Partition: p, Write: putDone(g, completion(int64(i)))})
		}
		commitAll(t, s, 0, b)
	}
	for g := uint64(4); g <= 6; g++ {
		fill(s, 1, g)
	}
	fill(s, 2, 5)
	commitAll(t, s, 0, strongBatch(1, putHard(strong.Hard{Promised: 2, Generation: 5}),
		strong.Write{Kind: strong.DropGeneration, Generation: 4}, strong.Write{Kind: strong.Expire, Generation: 5, StampMS: 100}))
	commitAll(t, s, 0, strongBatch(1, strong.Write{
		Kind:       strong.Expire,
		Generation: 5,
		StampMS:    1000,
	}, strong.Write{Kind: strong.Expire, Generation: 5, StampMS: -5}))
	value5, done5 := garbageKey{1, layout.KindValue, 5}, garbageKey{1, layout.KindDone, 5}
	want := map[garbageKey]int{
		value5:                   rows,
		done5:                    rows - 1000,
		{1, layout.KindValue, 6}: rows,
		{1, layout.KindDone, 6}:  rows,
		{2, layout.KindValue, 5}: rows,
		{2, layout.KindDone, 5}:  rows,
	}
	if got := count(s); !reflect.DeepEqual(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if len(s.sweeper.waiting) != 0 || len(s.sweeper.swept) != 1 {
		t.Errorf("waiting %v, swept %v", s.sweeper.waiting, s.sweeper.swept)
	}
	s = openMem(t, fs.Reboot(), crashOptions)
	for p := range uint32(4) {
		if _, err := s.StrongSaved(p); err != nil {
			t.Fatal(err)
		}
	}
	delete(want, garbageKey{1, layout.KindValue, 6})
	delete(want, garbageKey{1, layout.KindDone, 6})
	if got := count(s); !reflect.DeepEqual(got, want) {
		t.Errorf("after a start: %v, want %v", got, want)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// What the sweeper has deleted is durable, as is every record before the next one begins.
func TestSweepIsSynced(t *testing.T) {
	for seed := range uint64(20) {
		fs := crashfs.New(seed)
		s := openMem(t, fs, crashOptions)
		b := strongBatch(1, putHard(strong.Hard{Promised: 1, Generation: 5}))
		for i := range 20 {
			b.Strong = append(b.Strong, step.StrongWrite{Partition: 1, Write: putValue(4, fmt.Sprint("key", i), strongValue(1, 1, "v"))})
		}
		commitAll(t, s, 0, b)
		commitAll(t, s, 0, strongBatch(1, strong.Write{Kind: strong.DropGeneration, Generation: 4}))
		s.sweeper.done.Wait()
		fs.PowerCut()
		_ = s.Close() // without power it cannot end well
		s = openMem(t, fs.Reboot(), crashOptions)
		if left, err := s.generations(1, layout.KindValue); err != nil || len(left) > 0 {
			t.Fatalf("seed %d: generations %v are back, %v", seed, left, err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
