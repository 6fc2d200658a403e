package logdb

import (
	"bytes"
	"io"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
)

const (
	// One slice of moving copies at most sliceValues values or about sliceBytes, and passes at most sliceSpan bytes.
	// Publishing it adds about 0.1 ms to a client's commit.
	sliceValues = 128
	sliceBytes  = 128 << 10
	sliceSpan   = 8 * sliceBytes
	// commitWait is how long a slice waits for a client's commit to join, before it makes its own.
	commitWait = 2 * time.Millisecond
)

// victim is a segment that the mover empties.
type victim struct {
	number uint64
	live   []uint32        // offsets, as of openVictim
	misses uint64          // the ledger's, as of then
	died   map[uint32]bool // offsets, since then; guarded by the ledger's mu
}

// openVictim reads a segment's live offsets, and follows its deaths until the next call.
func (l *ledger) openVictim(number uint64) (*victim, error) {
	l.updating.Lock()
	defer l.updating.Unlock()
	live, err := l.liveOffsets(number)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.victim = &victim{number: number, live: live, misses: l.misses, died: map[uint32]bool{}}
	return l.victim, nil
}

// mover copies the live values of victims to segments of its own. Only the holder of reclaimer.mu uses it.
type mover struct {
	db   *DB
	next uint64    // the number of its next segment
	out  logWriter // without a file while no segment is open
}

// evacuation is the work on one victim.
type evacuation struct {
	*mover
	victim *victim
	// gain is the share of each slice that counts as freed. A slice's own share would leave a run of live values without
	// a pause, and so would that of a segment which is moved only because it is small.
	gain    float64
	scanner scanner
	pending []storedValue // of the current slice
	size    int64         // of pending
	passed  int64         // the offset at which the current slice began
	began   time.Time     // and the time

	found   int   // live values whose keys the scanner has read
	settled int   // live values that were moved, or turned out to be dead
	copied  int64 // bytes written
}

// evacuate moves a victim's live values. It returns the bytes that it wrote, and whether all values are out.
// A damaged value stays, and so do those of a frame whose keys are damaged.
func (m *mover) evacuate(v *victim) (copied int64, emptied bool, err error) {
	if len(v.live) == 0 {
		return 0, true, nil
	}
	u, _ := m.db.ledger.usageOf(v.number)
	e := evacuation{mover: m, victim: v, gain: 1 - min(u.liveShare(), sparseShare), began: time.Now()}
	err = m.db.withSegment(v.number, func(file io.ReaderAt, size int64) error {
		e.scanner = scanner{file: file, id: segmentID{v.number, m.db.salt}, size: size, withShared: true}
		return e.run()
	})
	return e.copied, e.settled == len(v.live), err
}

func (e *evacuation) run() error {
	for !e.scanner.done() && e.found < len(e.victim.live) {
		values, _ := e.scanner.next()
		for _, v := range values {
			if err := e.consider(v); err != nil {
				return err
			}
		}
		if e.scanner.offset-e.passed >= sliceSpan {
			if err := e.endSlice(e.scanner.offset); err != nil {
				return err
			}
		}
	}
	return e.endSlice(e.scanner.size)
}

// consider adds a value to the slice if it is live.
func (e *evacuation) consider(v storedValue) error {
	if !contains(e.victim.live, uint32(v.at.offset)) {
		return nil
	}
	e.found++
	if e.victim.misses > 0 { // the ledger may lack this value's death
		current, err := e.db.isCurrent(v)
		if err != nil {
			return err
		}
		if !current {
			e.settled++
			return nil
		}
	}
	e.pending = append(e.pending, storedValue{bytes.Clone(v.key), v.at})
	e.size += int64(v.at.size)
	if len(e.pending) < sliceValues && e.size < sliceBytes {
		return nil
	}
	return e.endSlice(max(int64(v.at.end()), e.passed+e.size)) // shared values lie behind the scanner
}

// isCurrent looks up whether a key's row points to this value.
func (db *DB) isCurrent(v storedValue) (bool, error) {
	db.mu.RLock()
	now := db.current()
	db.mu.RUnlock()
	defer now.Release()
	row, err := now.row(v.key)
	p, _, _ := db.pointerIn(v.key, row)
	return p == v.at, err
}

// endSlice moves the pending values, which lie before this offset, and pauses.
func (e *evacuation) endSlice(offset int64) error {
	if len(e.pending) > 0 {
		if err := e.move(); err != nil {
			return err
		}
	}
	e.db.reclaimer.rest(time.Since(e.began), int64(e.gain*float64(max(0, offset-e.passed))))
	e.pending = e.pending[:0]
	e.size = 0
	e.passed = offset
	e.began = time.Now()
	return e.db.err()
}

// move writes the pending values as one synced frame, and then publishes their new places.
func (e *evacuation) move() error {
	if err := e.ensureRoom(); err != nil {
		return err
	}
	p := &publication{victim: e.victim, done: make(chan error, 1)}
	frame := &e.out.builder
	frame.reset()
	e.scanner.read(e.pending, func(v storedValue, stored []byte) {
		if stored == nil {
			return
		}
		plain, err := e.db.values.codec.Expand(stored)
		if err != nil {
			return
		}
		to := v.at
		to.segment = e.out.id.number
		to.offset = uint64(e.out.size) + uint64(len(frame.head))
		frame.putApart(v.key, stored, to.sum)
		p.moves = append(p.moves, move{v, e.db.o.Summarize(to.appendTo(nil), v.key, plain)})
	})
	if len(p.moves) == 0 {
		return nil
	}
	f, err := e.out.commit()
	if err != nil {
		return err
	}
	e.copied += int64(len(f.bytes))
	e.db.ledger.grow(e.out.id.number, int64(len(f.bytes)))
	if err := e.db.publish(p); err != nil {
		return err
	}
	e.db.ledger.settleBy(e.out.id.number, p.publishedIn)
	e.settled += p.settled
	e.db.reclaimer.moved.Add(int64(len(f.bytes)))
	return nil
}

// ensureRoom begins a segment unless an open one has room.
func (m *mover) ensureRoom() error {
	if m.out.file != nil && m.out.size < int64(m.db.o.SegmentSize) {
		return nil
	}
	if err := m.closeSegment(); err != nil {
		return err
	}
	file, err := m.db.logFiles.Create(segmentFile(m.next))
	if err != nil {
		return err
	}
	m.out.id = segmentID{m.next, m.db.salt}
	m.out.file = file
	m.out.size = 0
	m.db.ledger.grow(m.next, 0) // so that it is removed even if it stays empty
	m.next++
	return nil
}

// closeSegment ends the open segment, if there is one. It needs no end frame, because it is never replayed.
func (m *mover) closeSegment() error {
	file := m.out.file
	if file == nil {
		return nil
	}
	m.out.file = nil
	return file.Close()
}

// publication asks a commit to point keys to the copies of their values.
type publication struct {
	victim *victim
	moves  []move
	done   chan error // receives the commit's result; the fields below are valid then

	publishedIn uint64 // the segment of the log
	settled     int    // moves that were made, or that a write had overtaken
}

// move is a value in a victim, and the row that points to its copy.
type move struct {
	from storedValue
	row  []byte
}

// publish has the next commit make the moves whose keys have not been written meanwhile.
func (db *DB) publish(p *publication) error {
	wait := time.NewTimer(commitWait)
	defer wait.Stop()
	select {
	case db.publications <- p:
		return <-p.done
	case <-wait.C:
	}
	db.writing.Lock()
	defer db.writing.Unlock()
	if err := db.prepare(); err != nil {
		return err
	}
	return db.append(new(leveldb.Batch), nil, p)
}

// addMoves adds a publication's rows to the frame that is being built. The caller holds writing.
//
// A key that was written since its value was born is in one of the buffers, or else its checkpoint has reported the
// death to the victim. A buffer goes only after that report, so the buffers are asked first.
func (db *DB) addMoves(p *publication) {
	db.mu.RLock()
	active, frozen := db.active.view(), db.frozen.view()
	db.mu.RUnlock()
	p.publishedIn = db.log.id.number
	db.ledger.mu.Lock()
	defer db.ledger.mu.Unlock()
	if db.ledger.misses != p.victim.misses {
		return // a death may have gone unreported
	}
	p.settled = len(p.moves)
	for _, m := range p.moves {
		key := m.from.key
		_, inActive := active.get(key)
		_, inFrozen := frozen.get(key)
		if inActive || inFrozen || p.victim.died[uint32(m.from.at.offset)] {
			continue
		}
		db.log.builder.putMoved(key, m.row)
		db.recent.note(db.active, key, m.from.at.placement(key))
	}
}
