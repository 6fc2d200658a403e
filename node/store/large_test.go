package store

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/syndtr/goleveldb/leveldb/storage"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/internal/testing/crashfs"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
)

// Summaries and key listings do not read the log. A damaged value there affects only its record, not the
// whole store.
func TestLargeValueIsDamaged(t *testing.T) {
	fs := crashfs.New(1)
	s := openMem(t, fs, Options{})
	defer shut(t, s)
	noise := make([]byte, 50_000) // too large for the row cache, and not compressed
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	value := string(noise)
	commitAll(t, s, 0, &step.Batch{Records: []step.RecordWrite{record(1, 2, "a", object(1, value)), record(1, 2, "b", object(2, value))}})
	log := fs.Dir(logdb.SegmentsDir)
	segment, _ := log.ReadFile("000001.log")
	log.Flip("000001.log", bytes.Index(segment, []byte(value)), 0)

	if o, err := s.Summary(1, 2, []byte("a")); err != nil || !o.IsSummary() || o.Size() != object(1, value).Size() {
		t.Errorf("got %v, %v; want a summary with the full size although the value is damaged", o, err)
	}
	if !s.RecordCached(1, 2, []byte("a"), true) || s.RecordCached(1, 2, []byte("a"), false) {
		t.Error("the row cache must have the summary, and must not take it for the record")
	}
	list := step.Load{Partition: 1, Query: step.RecordsQuery{Listing: step.Listing{Bucket: 2}}}
	if _, err := s.Record(1, 2, []byte("a")); !errors.Is(err, step.ErrCorrupt) || !errors.Is(s.Load(list).Err, step.ErrCorrupt) {
		t.Error("the damage was not reported:", err)
	}
	list.Query = step.RecordsQuery{Listing: step.Listing{Bucket: 2, Brief: true}}
	if out := s.Load(list); out.Err != nil || len(out.Rows) != 2 || out.Rows[0].Object.Hash() != object(1, value).Hash() {
		t.Errorf("brief listing: got %+v, want 2 rows, the first with the hash of the undamaged object", out)
	}
	if out := s.Load(step.Load{
		Partition: 1,
		Query:     step.ScrubRecordsQuery{Names: map[hashring.BucketID]string{2: "b"}, Values: true},
	}); out.Err != nil || len(out.Rows) != 1 || string(out.Rows[0].Key) != "a" {
		t.Errorf("scrub: got %+v, want key a as the only row", out)
	}
	if len(s.Damaged()) > 0 {
		t.Errorf("one damaged value was reported as damage to the store: %v", <-s.Damaged())
	}
}

func TestShippedRowsAreNotCached(t *testing.T) {
	s := fresh(t)
	commitAll(t, s, 0, &step.Batch{Records: []step.RecordWrite{record(1, 2, "a", object(1, "v"))}})
	s.rows = newRowCache(0)
	for _, merging := range []bool{false, true} {
		s.Load(step.Load{Partition: 1, Query: step.ObjectsQuery{Keys: []step.Row{{Bucket: 2, Key: []byte("a")}}, Brief: merging}})
		if _, _, cached := s.rows.get(layout.AppendRecordKey(nil, 1, 2, []byte("a"))); cached != merging {
			t.Errorf("merging %v, cached %v", merging, cached)
		}
	}
}

// unreadableLog is a disk whose segments can be written but not read.
type unreadableLog struct {
	memDisk
	err error
}

func (d unreadableLog) Database(create bool) (tree, log leveldisk.Base, err error) {
	tree, log, err = d.memDisk.Database(create)
	return tree, unreadableDir{log, d.err}, err
}

type unreadableDir struct {
	leveldisk.Base
	err error
}

func (d unreadableDir) Open(storage.FileDesc) (storage.Reader, error) { return nil, d.err }

// What the scrub reports is replaced by the copies of other owners, which may be older. That
// is right for a bad sector, and wrong for a moment without file descriptors.
func TestScrubTellsFailedReadsFromDamage(t *testing.T) {
	for cause, damaged := range map[error]int{syscall.EIO: 1, syscall.EMFILE: 0} {
		s, err := OpenOn(unreadableLog{memDisk{crashfs.New(1)}, cause}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		commitAll(t, s, 0, &step.Batch{Records: []step.RecordWrite{record(1, 2, "a", object(1, strings.Repeat("large", 100)))}})
		for _, q := range []step.Query{step.ScrubRecordsQuery{Values: true}, step.ScrubLeavesQuery{}} {
			out := s.Load(step.Load{Partition: 1, Query: q})
			if len(out.Rows) != damaged || errors.Is(out.Err, cause) != (damaged == 0) {
				t.Errorf("%v: %d rows are called damaged: %v", cause, len(out.Rows), out.Err)
			}
		}
		shut(t, s)
	}
}
