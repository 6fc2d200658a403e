package store

import (
	"testing"

	"github.com/quoratedb/quorate/internal/testing/crashfs"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// Of the records of a busy key only the last is written, even if that one is not marked or drops the key.
func TestBusyRecordsAreWrittenOnce(t *testing.T) {
	for _, dropped := range []bool{false, true} {
		var batches []*step.Batch
		last := step.RecordWrite{Bucket: 1, Key: []byte("k")}
		for i := range uint64(10) {
			last.Object = version.Write(nil, nil, version.Sibling{Dot: version.Dot{Actor: 1, Counter: i + 1}})
			last.Busy = i < 9
			if !last.Busy && dropped {
				last.Object = nil
			}
			batches = append(batches, &step.Batch{Seq: i + 1, Records: []step.RecordWrite{last}})
		}
		var c commit
		for _, b := range batches {
			c.add(0, b)
		}
		if c.batch.Len() != 0 || len(c.busy) != 1 {
			t.Errorf("%d rows are encoded and %d held back", c.batch.Len(), len(c.busy))
		}
		s := openMem(t, crashfs.New(1), Options{})
		if err := s.Commit(0, batches); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Record(0, 1, last.Key); err != nil || !version.Same(got, last.Object) {
			t.Errorf("read %v, %v; want %v", got, err, last.Object)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
