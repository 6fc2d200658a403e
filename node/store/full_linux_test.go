package store

import (
	"fmt"
	"github.com/quoratedb/quorate/node/step"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"
)

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // cannot fail with these arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkLargeValue compares values in the tree with values in the log: processor time of
// an insert (a read and a write, 64 to a commit) and of a read that misses the row cache.
func BenchmarkLargeValue(b *testing.B) {
	for _, size := range []int{80, 160, 320, 1024} {
		b.Run(fmt.Sprint(size, "/tree"), func(b *testing.B) { fillAndRead(b, size, 1<<30) })
		b.Run(fmt.Sprint(size, "/log"), func(b *testing.B) { fillAndRead(b, size, 1) })
	}
}

func fillAndRead(b *testing.B, size, large int) {
	const keys, reads = 512_000, 50_000
	for b.Loop() {
		s, err := Open(b.TempDir(), Options{LargeValue: large, CacheBytes: 1 << 20})
		if err != nil {
			b.Fatal(err)
		}
		read := func(batch *step.Batch, want bool) {
			w := &batch.Records[0]
			if o, err := s.Record(w.Partition, w.Bucket, w.Key); err != nil || (o != nil) != want {
				b.Fatalf("got record %v, %v; want present = %v and no error", o, err, want)
			}
		}
		random := rand.NewChaCha8([32]byte{})
		value := make([]byte, size)
		turn := make([]*step.Batch, 64)
		began := cpuTime()
		for i := range keys {
			_, _ = random.Read(value)
			turn[i%64] = load100(i*7919%keys, string(value))
			read(turn[i%64], false)
			if i%64 == 63 {
				commitAll(b, s, 0, turn...)
			}
		}
		filled := cpuTime()
		for range reads {
			read(load100(int(random.Uint64()%keys), ""), true)
		}
		b.ReportMetric(float64((filled-began).Microseconds())/keys, "us/put")
		b.ReportMetric(float64((cpuTime()-filled).Microseconds())/reads, "us/get")
		b.ReportMetric(float64(s.Stats().Written)/keys, "written-B/put")
		if err := s.Close(); err != nil {
			b.Fatal(err)
		}
	}
}
