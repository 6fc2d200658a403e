package history

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/syndtr/goleveldb/leveldb/storage"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/crashfs"
	"github.com/quoratedb/quorate/node/memhistory"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/quorum/strong"
)

// rig plays the store's log for a History.
type rig struct {
	*History
	t     testing.TB
	fs    *crashfs.FS
	limit Options
	now   time.Time
	room  int64
	read  int // bytes

	state []byte   // of the last checkpoint
	notes [][]byte // after it
}

func newRig(t testing.TB) *rig {
	r := &rig{t: t, fs: crashfs.New(1), now: time.Unix(1_800_000_000, 0), room: 1 << 40}
	r.limit = Options{
		Keep:      time.Hour,
		MaxBytes:  1 << 40,
		MaxBlocks: 1 << 20,
		Room:      func() int64 { return r.room },
		Now:       func() time.Time { return r.now },
	}
	r.restart()
	return r
}

// countedDir counts the bytes that are read.
type countedDir struct {
	*crashfs.Dir
	read *int
}

type countedFile struct {
	storage.Reader
	read *int
}

func (d countedDir) Open(fd storage.FileDesc) (storage.Reader, error) {
	r, err := d.Dir.Open(fd)
	return countedFile{r, d.read}, err
}

func (f countedFile) ReadAt(p []byte, offset int64) (int, error) {
	*f.read += len(p)
	return f.Reader.ReadAt(p, offset)
}

func (r *rig) files() *crashfs.Dir { return r.fs.Dir("history") }

// restart cuts the power, and starts again.
func (r *rig) restart() {
	r.fs = r.fs.Reboot()
	r.History = New(countedDir{r.files(), &r.read}, r.limit)
	if err := r.Resume(r.state); err != nil {
		r.t.Fatal(err)
	}
	for _, note := range r.notes {
		r.Note(note, keyAsValue)
	}
	r.write(func(n *Note) { n.Run(rand.Uint64() | 1) })
}

func (r *rig) write(fill func(*Note)) {
	var n Note
	n.SetTime(r.now.UnixMilli())
	fill(&n)
	r.notes = append(r.notes, n.Bytes())
	r.Note(n.Bytes(), keyAsValue)
	r.Publish()
}

func (r *rig) checkpoint() {
	r.state = r.Seal()()
	r.notes = nil
}

// change notes count changes of a bucket, with keys of 200 bytes.
func (r *rig) change(p uint32, b hashring.BucketID, count int) {
	r.write(func(n *Note) {
		for range count {
			n.Change(p, b, make([]byte, 200))
		}
	})
}

// changes reads all slices of a query.
func (r *rig) changes(p uint32, q step.ChangesQuery) (rows []step.Row, err error) {
	for {
		got := r.Changes(&step.Load{Partition: p, MaxRows: 50, MaxBytes: 1}, q)
		rows = append(rows, got.Rows...)
		if !got.More {
			return rows, got.Err
		}
		q.After = got.Next
	}
}

const gone = -1

func (r *rig) expect(what string, p uint32, after step.HistoryPosition, want int) {
	r.t.Helper()
	rows, err := r.changes(p, step.ChangesQuery{After: after})
	got := len(rows)
	if errors.Is(err, step.ErrHistoryGone) {
		got = gone
	}
	if got != want {
		r.t.Errorf("%s: got %d changes, want %d (%d stands for gone)", what, got, want, gone)
	}
}

// randomBatch returns a batch with its note. last has the last index of each strong log.
func randomBatch(rng *rand.Rand, last []uint64, n *Note) *step.Batch {
	b := &step.Batch{TimeMS: 1000 + rng.Int64N(1000)}
	n.SetTime(b.TimeMS)
	p := uint32(rng.IntN(len(last)))
	switch rng.IntN(40) {
	case 0:
		b.HistoryBreaks = []uint32{p}
		n.Break(p)
	case 1, 2, 3:
		last[p] -= min(last[p], rng.Uint64N(8))
		b.Strong = append(b.Strong, step.StrongWrite{Partition: p, Write: strong.Write{Kind: strong.CutTail, Index: last[p] + 1}})
		n.CutTail(p, last[p]+1)
	case 4: // a snapshot, which may end where the log did
		b.Strong = append(b.Strong, step.StrongWrite{Partition: p, Write: strong.Write{Kind: strong.CutTail}})
		n.CutTail(p, 0)
		last[p] += rng.Uint64N(2)
	}
	for range rng.IntN(4) {
		w := step.RecordWrite{Partition: p, Bucket: hashring.BucketID(1 + rng.IntN(3)), Key: fmt.Appendf(nil, "%0900d", rng.Int())}
		b.Records = append(b.Records, w)
		n.Change(p, w.Bucket, w.Key)

		last[p]++
		e := &strong.Entry{Kind: strong.Barrier, Index: last[p], Epoch: 1 + rng.Uint64N(1000)}
		b.Strong = append(b.Strong, step.StrongWrite{Partition: p, Write: strong.Write{Kind: strong.PutEntry, Entry: e}})
		row := wire.AppendStrongEntry([]byte("pack"), e)
		n.Entry(p, e.Index, row, len("pack"), len(row)-len("pack"))
	}
	return b
}

func TestHistoryAgreesWithPlainLists(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	r := newRig(t)
	var model memhistory.History
	model.Start(r.End().Run)
	last := make([]uint64, 3)
	positions := []step.HistoryPosition{r.End()}
	for i := range 2000 {
		r.write(func(n *Note) { model.Apply(randomBatch(rng, last, n)) })
		switch rng.IntN(100) {
		case 0, 1:
			r.checkpoint()
		case 2:
			r.Seal()() // the power goes before the checkpoint is recorded
			fallthrough
		case 3:
			r.restart()
			model.Start(r.End().Run)
		}
		positions = append(positions, r.End())

		l := &step.Load{Partition: uint32(rng.IntN(len(last))), MaxRows: 1000, MaxBytes: 1 << 20}
		q := step.ChangesQuery{After: positions[max(0, i-rng.IntN(150))], Bucket: hashring.BucketID(rng.IntN(4))}
		rows, err := r.changes(l.Partition, q)
		want := model.Changes(l, q)
		sameRow := func(a, b step.Row) bool { return a.Gen == b.Gen && a.Bucket == b.Bucket && bytes.Equal(a.Key, b.Key) }
		if !errors.Is(err, want.Err) || !slices.EqualFunc(rows, want.Rows, sameRow) {
			t.Fatalf("step %d, %+v: got %d changes and %v, want %d and %v", i, q, len(rows), err, len(want.Rows), want.Err)
		}

		upto := last[l.Partition]
		entries := step.EntriesQuery{After: upto - min(upto, rng.Uint64N(40)), Upto: upto}
		got, want := r.Entries(l, entries), model.Entries(l, entries)
		sameEntry := func(a, b *strong.Entry) bool { return a.Index == b.Index && a.Epoch == b.Epoch }
		if !errors.Is(got.Err, want.Err) || !slices.EqualFunc(got.Entries, want.Entries, sameEntry) {
			t.Fatalf("step %d, %+v: got %d entries and %v, want %d and %v",
				i, entries, len(got.Entries), got.Err, len(want.Entries), want.Err)
		}
	}
}

func TestPositionsOfOtherHistoriesAreRefused(t *testing.T) {
	r := newRig(t)
	r.change(0, 1, 1)
	copied, notesThen := r.End(), len(r.notes)
	r.change(0, 1, 1)
	undone := r.End()
	r.restart()
	ofUndoneStart := r.End()

	r.notes = r.notes[:notesThen]
	r.restart()
	r.change(0, 1, 5)
	r.expect("before the rollback", 0, copied, 5)
	r.expect("undone by the rollback", 0, undone, gone)
	r.expect("of a start that was undone", 0, ofUndoneStart, gone)
	r.expect("of another store", 0, newRig(t).End(), gone)
	r.expect("zero", 0, step.HistoryPosition{}, gone)
}

func TestOldestFilesAreCut(t *testing.T) {
	const perFile = 7000 // changes, which take 1.4 MB
	for name, squeeze := range map[string]func(*rig){
		"by time":        func(r *rig) { r.now = r.now.Add(45 * time.Minute) },
		"by size":        func(r *rig) { r.o.MaxBytes = 2 << 20 },
		"by a full disk": func(r *rig) { r.room = 1 << 20 },
		"by memory":      func(r *rig) { r.o.MaxBlocks = 100 },
	} {
		r := newRig(t)
		var before []step.HistoryPosition
		for range 2 {
			before = append(before, r.End())
			r.change(0, 1, perFile)
			r.checkpoint()
			r.now = r.now.Add(10 * time.Minute)
		}
		squeeze(r)
		r.Cut()
		if got := r.files().Names(); len(got) != 1 {
			t.Errorf("%s: got the files %v, want only the newest", name, got)
		}
		_ = r.files().SyncDir() // or a power cut may bring the file back
		for range 2 {
			r.expect(name+", in the oldest file", 0, before[0], gone)
			r.expect(name+", in the newest file", 0, before[1], perFile)
			r.expect(name+", a partition without changes", 1, before[0], 0)
			r.restart()
		}
	}
}

func TestIdleHistoryGivesAllSpaceBack(t *testing.T) {
	r := newRig(t)
	before := r.End()
	r.change(0, 1, 10)
	after := r.End()
	r.checkpoint()
	r.now = r.now.Add(2 * time.Hour)
	r.Cut()
	if names := r.files().Names(); len(names) != 0 || r.Stats().Bytes != 0 {
		t.Errorf("got the files %v with %d bytes, want none", names, r.Stats().Bytes)
	}
	_ = r.files().SyncDir()
	r.restart()
	r.expect("before the changes", 0, before, gone)
	r.expect("after them", 0, after, 0)
}

func TestFailuresCostOnlyHistory(t *testing.T) {
	const second = "000002.log"
	for name, spoil := range map[string]func(*rig){
		"a damaged block": func(r *rig) { r.checkpoint(); r.files().Flip(second, 3, 0) },
		"a damaged index": func(r *rig) { r.checkpoint(); r.files().Flip(second, r.files().Size(second)-10, 0) },
		"a short file":    func(r *rig) { r.checkpoint(); r.files().Truncate(second, 2) },
		"a missing file":  func(r *rig) { r.checkpoint(); r.files().Delete(second) },
		"a failed sync":   func(r *rig) { r.fs.Fail(crashfs.OpSync, 1); r.checkpoint() },
	} {
		r := newRig(t)
		r.change(0, 1, 10)
		r.checkpoint()
		before := r.End()
		r.change(0, 1, 10)
		spoil(r)
		after := r.End()
		r.change(0, 1, 10)
		r.checkpoint()
		r.restart()
		r.expect(name+", before it", 0, before, gone)
		r.expect(name+", after it", 0, after, 10)
	}
}

func TestReadingCostsWhatHasChanged(t *testing.T) {
	r := newRig(t)
	start := r.End()
	for range 10 {
		r.change(0, 1, 10)
		r.change(0, 2, 2000)
		r.change(1, 1, 2000)
		r.checkpoint()
	}
	r.restart()
	if all := int(r.Stats().Bytes); r.read > all/500 {
		t.Errorf("a start read %d of %d bytes, want at most 0.2 %%", r.read, all)
	}

	r.read = 0
	got := r.Changes(&step.Load{MaxRows: 2000, MaxBytes: 1 << 20}, step.ChangesQuery{After: start, Bucket: 1})
	if most := 11 * keyBlockBytes; len(got.Rows) != 100 || r.read > most {
		t.Errorf("got %d changes for %d bytes, want 100 for at most %d", len(got.Rows), r.read, most)
	}
}

// BenchmarkChange is what one change adds to a commit of ten, with its share of the checkpoints.
func BenchmarkChange(b *testing.B) {
	r := newRig(b)
	var n Note
	key := make([]byte, 20)
	for i := 0; b.Loop(); i++ {
		n.Change(uint32(i%150), 1, key)
		if i%10 == 9 {
			r.Note(n.Bytes(), keyAsValue)
			r.Publish()
			n.Reset()
		}
		if i%50_000 == 49_999 {
			r.checkpoint()
		}
	}
}

// keyAsValue stands for a write whose rows hold their own keys, so that a note needs nothing beside it.
func keyAsValue(key []byte) []byte { return key }
