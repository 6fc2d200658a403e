package httpapi

import (
	"math/bits"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// A Meter's histogram has four bins for each doubling of the latency, from 16 µs to 67 s. Nodes of
// different builds exchange bins by index, so these numbers cannot change.
const (
	firstDoubling = 4 // 2⁴ µs
	latencyBins   = 4 * 22
)

// latencyBounds holds the upper bound of each bin in microseconds. The last bin also holds longer times.
var latencyBounds = func() (us [latencyBins]int64) {
	for i := range us {
		us[i] = int64(5+i%4) << (i/4 + firstDoubling - 2)
	}
	return us
}()

func latencyBin(took time.Duration) int {
	us := uint64(max(took.Microseconds(), 1<<firstDoubling))
	doubling := bits.Len64(us) - 1
	return min(4*(doubling-firstDoubling)+int(us>>(doubling-2)&3), latencyBins-1)
}

// Meter counts the data requests of all of a node's front ends for /v1/overview. The Prometheus metrics
// would cost too much to collect every few seconds, and their bins are too wide for a p99.9. The zero Meter
// is ready to use, and safe for concurrent use.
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

// Observe counts one answered request.
func (m *Meter) Observe(code protocol.Code, took time.Duration) {
	m.latency[latencyBin(took)].Add(1)
	if code != protocol.OK {
		m.codes[code].Add(1)
	}
}

// Activity returns the counts of a node that started at the given time.
func (m *Meter) Activity(started time.Time) *protocol.Activity {
	var counts [latencyBins]uint64
	used := 0
	for i := range counts {
		if counts[i] = m.latency[i].Load(); counts[i] > 0 {
			used = i + 1
		}
	}
	a := &protocol.Activity{UptimeMS: time.Since(started).Milliseconds(), Latency: slices.Clone(counts[:used]), Codes: map[string]uint64{}}
	for code := range protocol.CodeCount {
		if n := m.codes[code].Load(); n > 0 {
			a.Codes[code.String()] = n
		}
	}
	if b := m.backup.Load(); b != nil {
		a.Backup = &protocol.BackupActivity{Bucket: b.bucket, Partition: b.partition, AgoMS: time.Since(b.at).Milliseconds()}
	}
	return a
}
