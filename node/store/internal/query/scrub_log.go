package query

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/syndtr/goleveldb/leveldb"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
)

// saveEvery is how many bytes of the log a restart makes the scrub read again, at most.
const saveEvery = 16 << 20

// LogScrub is the check of the value log, which the scrubs of all shards carry on together. It is safe for concurrent use.
//
// A bad sector takes the keys with it, so the log can only tell which segment is suspect. The scrub of the partitions
// passes every pointer anyway, and reads the values of those that lead there.
type LogScrub struct {
	db *logdb.DB

	mu       sync.Mutex
	at       logdb.LogPosition
	unsaved  int64    // bytes checked since the position was saved
	found    []uint64 // the suspect segments of this pass
	earlier  []uint64 // and of the one before
	findings uint64   // see step.ScrubSlice

	suspects atomic.Pointer[map[uint64]bool] // both lists, for reading without the lock
}

// OpenLogScrub reads where the check has stopped. If that is unreadable, a new pass begins.
func OpenLogScrub(db *logdb.DB) *LogScrub {
	s := &LogScrub{db: db}
	row, _ := db.Get(layout.AppendMetaKey(nil, layout.MetaScrub))
	if numbers := decodeNumbers(row); len(numbers) >= 4 {
		s.at = logdb.LogPosition{Segment: numbers[0], Offset: int64(numbers[1]), LastWritten: numbers[2], LastMoved: numbers[3]}
		s.found = numbers[4:]
	}
	s.publish()
	return s
}

// load runs a step.ScrubLogQuery.
func (s *LogScrub) load(l *step.Load) step.Loaded {
	s.mu.Lock()
	defer s.mu.Unlock()
	check, err := s.db.CheckLog(s.at, l.MaxBytes)
	if err != nil && check.Bytes == 0 { // a segment that cannot be opened must not keep the check from the others
		check.Suspect = []uint64{check.Next.Segment}
		check.Next.Segment++
		check.Next.Offset = 0
	}
	err = errors.Join(err, s.advance(&check))
	return step.Loaded{
		Token: l.Token,
		More:  !check.Done,
		Err:   layout.ReadError(err),
		Scrub: step.ScrubSlice{Bytes: uint64(check.Bytes), LogBytes: uint64(check.Total), Findings: s.findings},
	}
}

func (s *LogScrub) advance(check *logdb.LogCheck) error {
	s.at = check.Next
	s.unsaved += check.Bytes
	mustSave := s.unsaved >= saveEvery
	for _, segment := range check.Suspect {
		if !slices.Contains(s.found, segment) {
			s.suspect(segment)
			mustSave = true
		}
	}
	if check.Done {
		s.at = logdb.LogPosition{}
		s.found, s.earlier = nil, s.found
		s.publish()
		mustSave = s.unsaved > 0
	}
	if !mustSave {
		return nil
	}
	return s.save()
}

func (s *LogScrub) suspect(segment uint64) {
	if !slices.Contains(s.earlier, segment) {
		s.findings++
	}
	s.found = append(s.found, segment)
	s.publish()
}

func (s *LogScrub) publish() {
	suspects := map[uint64]bool{}
	for _, segment := range slices.Concat(s.found, s.earlier) {
		suspects[segment] = true
	}
	s.suspects.Store(&suspects)
}

// doubts reports whether the iterator's value lies in a suspect segment, or in one for which the check cannot vouch.
func (s *LogScrub) doubts(it *logdb.Iterator) bool {
	suspects := *s.suspects.Load()
	return it.Unchecked() || len(suspects) > 0 && suspects[it.Segment()]
}

// save writes the position and all suspect segments, durably.
func (s *LogScrub) save() error {
	s.unsaved = 0
	row := layout.BeginSeal(nil)
	position := []uint64{s.at.Segment, uint64(s.at.Offset), s.at.LastWritten, s.at.LastMoved}
	for _, n := range slices.Concat(position, s.found, s.earlier) {
		row = binary.BigEndian.AppendUint64(row, n)
	}
	var b leveldb.Batch
	b.Put(layout.AppendMetaKey(nil, layout.MetaScrub), layout.EndSeal(row, 0))
	return s.db.Write(&b)
}

// decodeNumbers returns the numbers that save has written, or none.
func decodeNumbers(row []byte) (numbers []uint64) {
	body, _ := layout.Unseal(row)
	for ; len(body) >= 8; body = body[8:] {
		numbers = append(numbers, binary.BigEndian.Uint64(body))
	}
	return numbers
}
