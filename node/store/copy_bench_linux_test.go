package store

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/node/step"
)

// BenchmarkReceiveCopies is the store's share of a fill: for each sorted batch of 100-byte values, a range read and a
// commit, in two partitions at a time. An operation is a key. Give a count, such as -benchtime 4000000x, since
// compactions cost more as the store grows.
func BenchmarkReceiveCopies(b *testing.B) {
	s, err := Open(b.TempDir(), Options{Memtable: 64 << 20})
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	random := rand.NewChaCha8([32]byte{})
	before := processorTime(b)
	for n := 0; n < b.N; {
		p := uint32(n / bulk.DefaultLimits.BatchRows % 2)
		batch := &step.Batch{}
		for range min(bulk.DefaultLimits.BatchRows, b.N-n) {
			n++
			var value [100]byte
			_, _ = random.Read(value[:])
			w := record(p, 1, fmt.Sprintf("key-%016d", n), object(uint64(n), string(value[:])))
			w.Leaf = step.LeafOf(random.Uint64())
			w.Quiet = true
			batch.Records = append(batch.Records, w)
		}
		found := s.Load(step.Load{Partition: p, Query: step.RangeQuery{
			Buckets:  []hashring.BucketID{1},
			From:     step.AppendPosition(nil, 1, batch.Records[0].Key),
			Before:   step.PositionAfter(1, batch.Records[len(batch.Records)-1].Key),
			KeysOnly: true,
		}})
		if len(found.Rows) > 0 || found.Err != nil {
			b.Fatalf("got %d rows and error %v in an empty range", len(found.Rows), found.Err)
		}
		if err := s.Commit(0, []*step.Batch{batch}); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(processorTime(b)-before)/float64(b.N), "cpu-ns/op")
}

func processorTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
