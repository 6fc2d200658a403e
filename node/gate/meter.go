package gate

import (
	"math/bits"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// A Meter's histogram has four bins for each doubling of the latency, from 16 µs to 67 s. Nodes exchange bins by
// index, so these numbers are part of the peer protocol.
const (
	firstDoubling   = 4 // 2⁴ µs
	binsPerDoubling = 4
	latencyBins     = binsPerDoubling * 22
)

// LatencyBounds returns the upper bound of each bin of a Meter, in microseconds. The last bin also holds longer times.
func LatencyBounds() []int64 {
	bounds := make([]int64, latencyBins)
	for i := range bounds {
		lower := int64(1) << (firstDoubling + i/binsPerDoubling)
		bounds[i] = lower + lower/binsPerDoubling*int64(1+i%binsPerDoubling)
	}
	return bounds
}

func latencyBin(took time.Duration) int {
	us := uint64(max(took.Microseconds(), 1<<firstDoubling))
	doubling := bits.Len64(us) - 1
	quarter := int(us >> (doubling - 2) & 3) // the two bits below the highest
	return min(binsPerDoubling*(doubling-firstDoubling)+quarter, latencyBins-1)
}

// Meter counts the data requests of all ports for the cluster's overview. The Prometheus metrics would cost too much
// to collect every few seconds, and their bins are too wide for a p99.9. It is safe for concurrent use.
type Meter struct {
	latency [latencyBins]atomic.Uint64
	codes   [protocol.CodeCount]atomic.Uint64
	backup  atomic.Pointer[backupRead]
}

// backupRead is where a backup was reading at some time.
type backupRead struct {
	bucket    string
	partition uint32
	at        time.Time
}

func (m *Meter) observe(code protocol.Code, took time.Duration) {
	m.latency[latencyBin(took)].Add(1)
	if code != protocol.OK {
		m.codes[code].Add(1)
	}
}

// NoteBackup records that a backup is reading a partition of a bucket now.
func (m *Meter) NoteBackup(bucket string, partition uint32) {
	m.backup.Store(&backupRead{bucket: bucket, partition: partition, at: time.Now()})
}

// Activity returns the counts of a node that started at the given time.
func (m *Meter) Activity(started time.Time) *protocol.Activity {
	var counts [latencyBins]uint64
	used := 0
	for i := range counts {
		counts[i] = m.latency[i].Load()
		if counts[i] > 0 {
			used = i + 1
		}
	}
	activity := &protocol.Activity{
		UptimeMS: time.Since(started).Milliseconds(),
		Latency:  slices.Clone(counts[:used]),
		Codes:    map[string]uint64{},
	}
	for code := range protocol.CodeCount {
		if count := m.codes[code].Load(); count > 0 {
			activity.Codes[code.String()] = count
		}
	}
	if read := m.backup.Load(); read != nil {
		activity.Backup = &protocol.BackupActivity{
			Bucket:    read.bucket,
			Partition: read.partition,
			AgoMS:     time.Since(read.at).Milliseconds(),
		}
	}
	return activity
}
