package backup

import (
	"sync"

	"github.com/quoratedb/quorate/node/snapshot"
)

// A call has at most batchRecords records and batchBytes of them, unless a single record is larger.
const (
	batchRecords = snapshot.MaxRecords
	batchBytes   = 1 << 20
)

// batchSize adapts the size of calls to the cluster and to the way there. A proxy may limit bodies, and a small or
// distant cluster may not finish a full batch before the deadline, however often it is repeated. The zero value is
// ready for use, and it is safe for concurrent use.
type batchSize struct {
	mu        sync.Mutex
	refused   int // the bytes of the smallest batch that was refused as too large, or 0
	halvings  int // of both limits, after calls that ran out of time or broke off
	successes int // since halvings has changed
}

const (
	halvingsMax = 8
	// growAfter is the number of successful calls after which one halving is undone.
	growAfter = 50
)

// responseBytes returns the size that a slice should have.
func (s *batchSize) responseBytes() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return batchBytes >> s.halvings
}

// take returns as many of the first records as one call should have, and at least one if there is any.
func (s *batchSize) take(records []snapshot.Record) []snapshot.Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	room := batchBytes >> s.halvings
	if s.refused > 0 {
		room = min(room, s.refused/2)
	}
	records = records[:min(len(records), batchRecords>>s.halvings)]
	for i := range records {
		room -= records[i].Size()
		if room < 0 {
			return records[:max(i, 1)]
		}
	}
	return records
}

// tooLarge notes that a call with these records was refused because of its size.
func (s *batchSize) tooLarge(records []snapshot.Record) {
	bytes := 0
	for i := range records {
		bytes += records[i].Size()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refused == 0 || bytes < s.refused {
		s.refused = bytes
	}
}

// tooSlow notes that a call ran out of time or broke off.
func (s *batchSize) tooSlow() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.halvings = min(s.halvings+1, halvingsMax)
	s.successes = 0
}

func (s *batchSize) succeeded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.successes++
	if s.successes >= growAfter && s.halvings > 0 {
		s.halvings--
		s.successes = 0
	}
}
