package frames

import (
	"context"
	"sync"
	"testing"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

// Measures client and server together, without a node. It reports CPU time, since wall time depends on
// other load.
func BenchmarkRoundTrip(b *testing.B) {
	for _, c := range []struct {
		name    string
		callers int
	}{{"1", 1}, {"64", 64}, {"256", 256}} {
		b.Run(c.name, func(b *testing.B) {
			r := newRig(b, nil)
			conn := r.dial(client.FramesConfig{})
			do(b, conn, put("user:0000012345", make([]byte, 80)))
			b.ReportAllocs()
			before := processCPU()
			b.ResetTimer()
			var all sync.WaitGroup
			for i := range c.callers {
				n := b.N / c.callers
				if i == 0 {
					n += b.N % c.callers
				}
				all.Go(func() {
					q := get("user:0000012345")
					var rep protocol.Reply
					for range n {
						if err := conn.Do(context.Background(), &q, &rep); err != nil || rep.Status != 200 {
							b.Errorf("the get returned status %d, error %v; want 200", rep.Status, err)
							return
						}
					}
				})
			}
			all.Wait()
			b.StopTimer()
			b.ReportMetric(float64((processCPU()-before).Microseconds())/float64(b.N), "cpu-µs/op")
			b.ReportMetric(float64(r.s.writes.Load())/float64(b.N), "writes/op")
		})
	}
}
