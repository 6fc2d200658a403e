package logdb

import (
	"io"
	"slices"
)

// LogPosition is a place in a pass of CheckLog. The zero position begins a pass. A position stays valid across restarts
// and after its segment is removed.
type LogPosition struct {
	Segment uint64
	Offset  int64
	// The newest segments of the log and of the mover when the pass began. It leaves out later ones, so that it ends
	// however fast the store is written.
	LastWritten, LastMoved uint64
}

// LogCheck is the result of one call of CheckLog.
type LogCheck struct {
	Next  LogPosition // where the next call begins
	Done  bool        // the pass has ended
	Bytes int64       // of the log that this call went through
	Total int64       // bytes in the whole log

	// Suspect holds the segments in which a live value, or the frame around it, fails its checksum or cannot be read.
	// Reading the values of such a segment by their keys tells which are lost.
	Suspect []uint64
}

// CheckLog verifies about maxBytes of the log, in file order and whole frames. It leaves out the segments that have had
// no checkpoint. Errors: those of opening a segment, and of reading the tree.
func (db *DB) CheckLog(from LogPosition, maxBytes int) (LogCheck, error) {
	db.mu.RLock()
	now := db.current() // keeps the segment's file
	db.mu.RUnlock()
	defer now.Release()
	from, found := db.ledger.advance(from)
	c := LogCheck{Next: from, Done: !found, Total: db.ledger.totals().size}
	if c.Done {
		return c, nil
	}
	u, _ := db.ledger.usageOf(from.Segment)
	s := scanner{id: segmentID{from.Segment, db.salt}, offset: from.Offset}
	var bad []span
	err := db.withSegment(from.Segment, func(file io.ReaderAt, size int64) error {
		s.file = file
		s.size = max(size, u.size) // a file that was cut short is damaged too
		bad = s.badSpans(min(from.Offset+int64(max(1, maxBytes)), u.size))
		return nil
	})
	if err != nil {
		return c, err
	}
	c.Bytes = max(0, min(s.offset, u.size)-from.Offset)
	c.Next.Offset = s.offset
	if s.offset >= u.size {
		c.Next.Segment++
		c.Next.Offset = 0
	}
	if len(bad) == 0 {
		return c, nil
	}
	live, err := db.ledger.liveOffsets(from.Segment)
	mayBeLive := err != nil || slices.ContainsFunc(bad, func(b span) bool { return b.holdsAny(live) })
	if mayBeLive {
		c.Suspect = []uint64{from.Segment}
	}
	return c, err
}

// Unchecked reports whether the current value lies in a segment that CheckLog does not visit. That has had no checkpoint
// yet, or it is gone: damage to the log's last frame can leave a pointer into a segment that was removed.
func (it *Iterator) Unchecked() bool {
	segment := it.Segment()
	if segment == 0 {
		return false
	}
	_, known := it.db.ledger.usageOf(segment)
	return !known
}

// advance moves a position on to the next segment of its pass, unless it is in one.
func (l *ledger) advance(p LogPosition) (next LogPosition, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p == (LogPosition{}) {
		for n := range l.segments {
			if n < firstCopy {
				p.LastWritten = max(p.LastWritten, n)
			} else {
				p.LastMoved = max(p.LastMoved, n)
			}
		}
	}
	inPass := func(n uint64) bool { return n <= p.LastWritten || n >= firstCopy && n <= p.LastMoved }
	if _, exists := l.segments[p.Segment]; exists && inPass(p.Segment) {
		return p, true
	}
	next = p
	for n := range l.segments {
		if n > p.Segment && inPass(n) && (!found || n < next.Segment) {
			next.Segment = n
			next.Offset = 0
			found = true
		}
	}
	return next, found
}

// span is the offsets [from, to) of a segment.
type span struct{ from, to int64 }

func (s span) holdsAny(sorted []uint32) bool {
	i, _ := slices.BinarySearch(sorted, uint32(s.from))
	return i < len(sorted) && int64(sorted[i]) < s.to
}

// badSpans reads the frames that begin before an offset, and returns the parts that cannot be trusted.
func (s *scanner) badSpans(until int64) (bad []span) {
	for s.offset < until {
		start := s.offset
		values, ok := s.next()
		if !ok {
			bad = append(bad, span{start, s.offset})
		}
		s.read(values, func(v storedValue, stored []byte) {
			if stored == nil {
				bad = append(bad, span{int64(v.at.offset), int64(v.at.end())})
			}
		})
	}
	return bad
}
