package failover

import "testing"

// BenchmarkControllerIdle evaluates 4,000 partitions that need no change. The Raft leader does that every
// few hundred milliseconds and after every report.
func BenchmarkControllerIdle(b *testing.B) {
	at := newFixture(b, 4000, 3, "abcde")
	at.changes()
	b.ReportAllocs()
	for b.Loop() {
		if at.changes() != "" {
			b.Fatal("something is wanted")
		}
	}
}
