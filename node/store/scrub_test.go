package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/crashfs"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// noise returns a value that stays in the log, and is not compressed there.
func noise(seed byte) []byte {
	value := make([]byte, 2000)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(value)
	return value
}

func damagedKeys(s *Store, q step.Query) string {
	out := s.Load(step.Load{Partition: 1, Query: q})
	var keys []string
	for _, row := range out.Rows {
		keys = append(keys, string(row.Key))
	}
	return fmt.Sprint(keys, out.Err)
}

// The scrubs of both modes pass over values in the log, until the check of the log finds damage. That check and its
// suspicion survive a restart.
func TestScrubOfTheLog(t *testing.T) {
	fs := crashfs.New(1)
	s := openMem(t, fs, Options{})
	value := &strong.Value{Data: noise(9)}
	commitAll(t, s, 0, &step.Batch{
		Records: []step.RecordWrite{record(1, 2, "a", object(1, string(noise(1)))), record(1, 2, "b", object(1, string(noise(2))))},
		Strong: []step.StrongWrite{
			{Partition: 1, Write: strong.Write{Kind: strong.PutValue, Row: strong.Row{Bucket: 3, Key: []byte("c"), Value: value}}},
		},
	})
	for i := range byte(3) {
		commitAll(t, s, 0, &step.Batch{Records: []step.RecordWrite{record(2, 2, fmt.Sprint(i), object(1, string(noise(3+i))))}})
	}
	if err := s.db.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	log := fs.Dir(logdb.SegmentsDir)
	segment, _ := log.ReadFile("000001.log")
	log.Flip("000001.log", bytes.Index(segment, noise(2)), 0)
	log.Flip("000001.log", bytes.Index(segment, value.Data), 0)

	records := step.ScrubRecordsQuery{Names: map[hashring.BucketID]string{2: "b"}}
	values := step.Load{Partition: 1, Query: step.StrongPartQuery{Part: strong.PartValues, Scrub: true}}
	if got := damagedKeys(s, records); got != "[] <nil>" {
		t.Errorf("the scrub of records has read the log: %s", got)
	}
	out := s.Load(values)
	if out.Err != nil || strong.SumOf(3, []byte("c"), out.Strong.Rows[0].Value) != strong.SumOf(3, []byte("c"), value) {
		t.Errorf("got %+v, want a summary with the sum of the strong value", out)
	}
	first := s.Load(step.Load{MaxBytes: 1000, Query: step.ScrubLogQuery{}})
	if !first.More || first.Scrub.Findings != 1 {
		t.Errorf("got %+v for the first values, want a finding", first)
	}

	shut(t, s)
	s = openMem(t, fs, Options{})
	defer shut(t, s)
	if got := damagedKeys(s, records); got != "[b] <nil>" {
		t.Errorf("got the damaged records %s, want b", got)
	}
	if out := s.Load(values); !errors.Is(out.Err, step.ErrCorrupt) {
		t.Errorf("got %+v, want the strong value found damaged", out)
	}
	if rest := s.Load(step.Load{Query: step.ScrubLogQuery{}}); first.Scrub.Bytes+rest.Scrub.Bytes != rest.Scrub.LogBytes {
		t.Errorf("checked %d and %d bytes of %d, want each once", first.Scrub.Bytes, rest.Scrub.Bytes, rest.Scrub.LogBytes)
	}
}

// Records and leaf rows are compared only in the leaves that the shard names.
func TestScrubLooksCloserAtSomeLeaves(t *testing.T) {
	s := fresh(t)
	leaf := func(key string) uint16 { return step.LeafOf(protocol.Hash("b", []byte(key))) }
	commitAll(t, s, 0, &step.Batch{Records: []step.RecordWrite{record(1, 2, "a", object(1, "v")), record(1, 2, "b", object(1, "v"))}})
	if err := s.put(layout.AppendLeafKey(nil, 1, leaf("b"), 2, []byte("b")), []byte("mismatch")); err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{"a": "[] <nil>", "b": "[b] <nil>"} {
		leaves := []uint16{leaf(key)}
		for _, q := range []step.Query{
			step.ScrubRecordsQuery{Names: map[hashring.BucketID]string{2: "b"}, Leaves: leaves},
			step.ScrubLeavesQuery{Leaves: leaves},
		} {
			if got := damagedKeys(s, q); got != want {
				t.Errorf("%T in the leaf of %s: got %s, want %s", q, key, got, want)
			}
		}
	}
}
