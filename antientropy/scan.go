package antientropy

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
)

// A scan computes exact digests by reading all leaf rows in slices while writes continue. A slice may miss
// writes that were not durable when it was requested. So Put keeps a note of each written key, which
// overrides the slice. A note is dropped if its batch is durable when the next slice is requested.
//
// Rereading a leaf after each write would be simpler, but would never finish with a hot key.

// Limits of a scan.
const (
	// ScanRows bounds the rows in a slice to a few milliseconds of reading.
	ScanRows = 4096
	// ScanBytes bounds the bytes in a slice.
	ScanBytes = 256 << 10
	// MaxNotes bounds the notes. Beyond it the slice is discarded, and its leaf is read again once the
	// noted writes are durable.
	MaxNotes = 64 << 10
)

type scan struct {
	from     uint16 // leaves below it are done
	after    Pos    // the last row received
	held     []Row  // rows of leaf from that came in earlier slices
	inFlight bool
	spoiled  bool   // the slice in flight must be discarded
	floor    uint64 // request no slice until this batch is durable
	notes    map[uint16][]fresh
	count    int
	drift    []uint16
}

// fresh is a note: the newest version of a key that was written before its leaf was scanned.
type fresh struct {
	bucket  hashring.BucketID
	hash    uint64
	version uint64
	seq     uint64
}

func newScan() *scan { return &scan{notes: make(map[uint16][]fresh)} }

func (s *scan) wants(leaf uint16) bool { return leaf >= s.from }

func (s *scan) note(leaf uint16, f fresh) {
	row := s.notes[leaf]
	if i := findFresh(row, f.bucket, f.hash); i >= 0 {
		row[i] = f
		return
	}
	if s.count >= MaxNotes {
		clear(s.notes)
		s.count, row = 0, nil
		s.spoiled, s.floor = s.inFlight, f.seq // the discarded notes are durable by then
		s.held, s.after = nil, Pos{Leaf: s.from}
	}
	s.notes[leaf] = append(row, f)
	s.count++
}

func findFresh(row []fresh, b hashring.BucketID, hash uint64) int {
	return slices.IndexFunc(row, func(f fresh) bool { return f.bucket == b && f.hash == hash })
}

// settle drops the notes that every later slice will reflect. A partly read leaf keeps its notes, because
// its rows are older.
func (s *scan) settle(durable uint64) {
	for leaf, row := range s.notes { // order-free: each leaf by itself
		if leaf == s.from && len(s.held) > 0 {
			continue
		}
		row = slices.DeleteFunc(row, func(f fresh) bool { return f.seq <= durable })
		s.count -= len(s.notes[leaf]) - len(row)
		s.notes[leaf] = row
		if len(row) == 0 {
			delete(s.notes, leaf)
		}
	}
}

// Check starts verifying a known tree against the leaf rows (D5). The caller drives it with Next and
// Absorb, and the tree stays usable. Check does nothing during a scan.
func (t *Tree) Check() {
	if t.scan == nil {
		t.scan = newScan()
	}
}

// Scanning returns the first unscanned leaf, and whether a scan is in progress.
func (t *Tree) Scanning() (from uint16, yes bool) {
	if t.scan == nil {
		return 0, false
	}
	return t.scan.from, true
}

// Next returns the position after which to read the next slice, of at most ScanRows and ScanBytes. durable
// is the newest synced batch, numbered as in Put. Next returns false if there is no scan, a slice is in
// flight, or a later batch must be synced first.
func (t *Tree) Next(durable uint64) (after Pos, yes bool) {
	s := t.scan
	if s == nil || s.inFlight || durable < s.floor {
		return Pos{}, false
	}
	s.floor = 0
	s.settle(durable)
	s.inFlight = true
	return s.after, true
}

// Failed records that the slice could not be read. Next will ask for it again.
func (t *Tree) Failed() {
	if t.scan != nil {
		t.scan.inFlight = false
		t.scan.spoiled = false
	}
}

// Absorb adds a slice to the scan. rows are those of this tree's n, in order; last is the position of the
// last row read, whatever its n. done means that the scan is over and the tree is known. After a Check,
// drift lists the leaves in which tree and rows differ.
func (t *Tree) Absorb(rows []Row, last Pos, more bool) (drift []uint16, done bool) {
	s := t.scan
	if s == nil || !s.inFlight {
		return nil, false
	}
	s.inFlight = false
	if s.spoiled {
		s.spoiled = false
		return nil, false
	}
	for i := range rows {
		r := &rows[i]
		leaf := LeafOf(r.Hash)
		assert.That(r.Pos().Compare(s.after) > 0, "D5", "leaf row %v follows %v", r.Pos(), s.after)
		s.after = r.Pos()
		t.finishBelow(leaf)
		s.held = append(s.held, Row{Bucket: r.Bucket, Hash: r.Hash, Version: r.Version})
	}
	if more {
		if last.Compare(s.after) > 0 {
			t.finishBelow(last.Leaf)
			s.after = last
		}
		return nil, false
	}
	t.finishBelow(Leaves)
	t.scan, t.known = nil, true
	return s.drift, true
}

// finishBelow completes all leaves below the given one.
func (t *Tree) finishBelow(leaf uint16) {
	s := t.scan
	for ; s.from < leaf; s.from++ {
		d := s.digest()
		switch {
		case !t.known:
			t.fill(s.from, d)
		case t.Leaf(s.from) != d:
			s.drift = append(s.drift, s.from)
		}
		s.held = s.held[:0]
		s.count -= len(s.notes[s.from])
		delete(s.notes, s.from)
	}
}

// digest sums the current leaf's rows and notes. A note overrides its key's row.
func (s *scan) digest() (d Digest) {
	notes := s.notes[s.from]
	for i := range s.held {
		if r := &s.held[i]; findFresh(notes, r.Bucket, r.Hash) < 0 {
			d.add(EntryHash(r.Bucket, r.Hash, r.Version))
		}
	}
	for _, f := range notes {
		if f.version != 0 {
			d.add(EntryHash(f.bucket, f.hash, f.version))
		}
	}
	return d
}
