package logdb

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/node/store/internal/fields"
)

// ledger knows which values of the log the tree points to (D9). A value is born when a checkpoint writes a pointer to
// it, and dies when a later one replaces that row. Each checkpoint adds one entry for each segment that it affects,
// with the offsets of both. A value that was replaced within its write buffer is never born.
//
// The entries alone decide what is live. The totals of bytes only choose which segment is worth emptying.
type ledger struct {
	db *DB
	// updating is held from reading the ledger to writing it, which includes a sync of the tree.
	updating sync.Mutex

	mu       sync.Mutex
	segments map[uint64]usage // by number
	total    usage
	covered  uint64  // the last covered segment of the log
	misses   uint64  // how many replaced rows could not be read; each may be a death that the entries lack
	victim   *victim // the segment that the mover works on, or nil
}

// usage is the ledger's summary of a segment, in bytes.
type usage struct {
	size int64 // known to be durable, and counted
	live int64

	// uncounted is what the mover has appended since the last checkpoint. It is not durable state.
	uncounted int64
	// settledBy is the segment of the log that must be covered before no more values can be born in this one.
	settledBy uint64
}

// placement is where a value lies, and the space that it takes there.
type placement struct {
	segment           uint64
	offset, footprint uint32
}

// entry is what one checkpoint changes in one segment.
type entry struct {
	born, died []uint32 // offsets
	live       int64    // the change in bytes
	end        int64    // the segment has at least this size
}

// entrySet holds the entries of one checkpoint.
type entrySet struct {
	bySegment map[uint64]*entry
	misses    uint64
}

func (s *entrySet) of(segment uint64) *entry {
	e := s.bySegment[segment]
	if e == nil {
		e = new(entry)
		s.bySegment[segment] = e
	}
	return e
}

func (s *entrySet) addBirth(key []byte, p pointer) {
	e := s.of(p.segment)
	e.born = append(e.born, uint32(p.offset))
	e.live += p.footprint(key)
	e.end = max(e.end, int64(p.end()))
}

func (s *entrySet) addDeath(at placement) {
	e := s.of(at.segment)
	e.died = append(e.died, at.offset)
	e.live -= int64(at.footprint)
}

func (s *entrySet) empty() bool { return len(s.bySegment) == 0 && s.misses == 0 }

// madeDead returns the dead bytes that the checkpoint of a segment of the log leaves for the mover. A move adds none:
// it is a death and a birth.
func (s *entrySet) madeDead(number uint64) (n int64) {
	for _, e := range s.bySegment {
		n -= e.live
	}
	if e := s.bySegment[number]; e != nil && len(e.born) > 0 {
		n += e.end
	}
	return max(0, n)
}

// entriesOf finds the births and deaths that a buffer's rows cause. The tree must have the rows of all earlier
// buffers, and none of this one's.
func (l *ledger) entriesOf(b *buffer) *entrySet {
	set := &entrySet{bySegment: map[uint64]*entry{}}
	for _, at := range b.replaced {
		set.addDeath(at)
	}
	if !l.empty() {
		l.lookUpDeaths(b, set)
	}
	all := b.view()
	for _, g := range b.ordered {
		if !l.db.o.Separable(g.prefix) {
			continue
		}
		for _, r := range g.keys {
			key := b.entries.at(r)
			if p, _, ok := l.db.pointerIn(key, all.rowOf(r)); ok {
				set.addBirth(key, p)
			}
		}
	}
	return set
}

// sliceLookups is about a millisecond of work.
const sliceLookups = 256

// lookUpDeaths asks the tree for the rows that were replaced without having just been read.
func (l *ledger) lookUpDeaths(b *buffer, set *entrySet) {
	began := time.Now()
	for i, r := range b.unknown {
		key := b.entries.at(r)
		row, err := l.db.tree.Live().Get(key)
		if err != nil {
			// Failing would turn one bad block into a store that cannot start.
			l.db.reportDamage(err)
			set.misses++
		}
		if p, _, ok := l.db.pointerIn(key, row); ok {
			set.addDeath(p.placement(key))
		}
		if i%sliceLookups == sliceLookups-1 {
			l.db.pace(time.Since(began))
			began = time.Now()
		}
	}
}

// entryID tells the entries of one segment apart.
type entryID uint64

// checkpointID names the entries of the checkpoint of a segment of the log.
func checkpointID(number uint64) entryID { return entryID(2 * number) }

// lastFrameID names those of the last frame that a start finds, which it counts apart from its segment.
func lastFrameID(number uint64) entryID { return entryID(2*number + 1) }

func entriesPrefix(segment uint64) []byte { return numberedKey(keyEntry, segment) }

// record makes the entries durable, by adding them to b and passing that to write.
func (l *ledger) record(id entryID, set *entrySet, b *leveldb.Batch, write func(*leveldb.Batch) error) error {
	l.updating.Lock()
	defer l.updating.Unlock()
	changed := map[uint64]usage{}
	for _, number := range slices.Sorted(maps.Keys(set.bySegment)) {
		e := set.bySegment[number]
		u, exists := l.usageOf(number)
		if !exists && e.end == 0 {
			continue // these values were moved, and their segment is gone
		}
		u.size = max(u.size+u.uncounted, e.end)
		u.live = max(0, u.live+e.live)
		changed[number] = u
		b.Put(numberedKey(keySegment, number), fields.AppendUvarints(nil, uint64(u.size), uint64(u.live)))
		if len(e.born)+len(e.died) > 0 {
			key := binary.BigEndian.AppendUint64(entriesPrefix(number), uint64(id))
			b.Put(key, appendOffsets(appendOffsets(nil, e.born), e.died))
		}
	}
	if set.misses > 0 {
		b.Put([]byte(keyMisses), fields.AppendUvarints(nil, l.missCount()+set.misses))
	}
	if err := write(b); err != nil {
		return err
	}
	l.adopt(changed, set)
	return nil
}

// adopt brings memory up to date with what record has written.
func (l *ledger) adopt(changed map[uint64]usage, set *entrySet) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for number, recorded := range changed {
		u := l.segments[number] // the mover may have appended meanwhile
		u.uncounted = max(0, u.size+u.uncounted-recorded.size)
		u.size = recorded.size
		u.live = recorded.live
		l.set(number, u)
	}
	l.misses += set.misses
	if v := l.victim; v != nil && set.bySegment[v.number] != nil {
		for _, offset := range set.bySegment[v.number].died {
			v.died[offset] = true
		}
	}
}

// set replaces a segment's usage. The caller holds mu.
func (l *ledger) set(number uint64, u usage) {
	old := l.segments[number]
	l.total.size += u.size - old.size
	l.total.live += u.live - old.live
	l.total.uncounted += u.uncounted - old.uncounted
	l.segments[number] = u
}

// appendOffsets sorts offsets, and appends their number and their differences.
func appendOffsets(dst []byte, offsets []uint32) []byte {
	slices.Sort(offsets)
	dst = binary.AppendUvarint(dst, uint64(len(offsets)))
	previous := uint32(0)
	for _, offset := range offsets {
		dst = binary.AppendUvarint(dst, uint64(offset-previous))
		previous = offset
	}
	return dst
}

// offsets decodes the result of appendOffsets, and appends it to dst.
func (d *decoder) offsets(dst []uint32) []uint32 {
	offset := uint32(0)
	for n := d.uvarint(); n > 0 && !d.bad; n-- {
		offset += uint32(d.uvarint())
		dst = append(dst, offset)
	}
	return dst
}

// liveOffsets returns the sorted offsets of a segment's values that were born and have not died.
func (l *ledger) liveOffsets(segment uint64) ([]uint32, error) {
	it := l.db.tree.Live().NewIterator(util.BytesPrefix(entriesPrefix(segment)))
	defer it.Release()
	var born, died []uint32
	for it.Next() {
		d := decoder{b: it.Value()}
		born = d.offsets(born)
		died = d.offsets(died)
		if d.bad || len(d.b) > 0 {
			return nil, errState
		}
	}
	slices.Sort(born)
	slices.Sort(died)
	return slices.DeleteFunc(born, func(offset uint32) bool { return contains(died, offset) }), it.Error()
}

func contains(sorted []uint32, offset uint32) bool {
	_, found := slices.BinarySearch(sorted, offset)
	return found
}

// remove forgets a segment that no current row points into, and then removes its file.
//
// It records the number of the mover's next segment, so that no start uses a number again. After damage to the last frame
// the tree may keep a pointer into a removed segment, and its death would be taken for that of a value in the new one.
func (l *ledger) remove(segment, nextCopy uint64) error {
	l.updating.Lock()
	defer l.updating.Unlock()
	var b leveldb.Batch
	b.Put([]byte(keyNextCopy), fields.AppendUvarints(nil, nextCopy))
	b.Delete(numberedKey(keySegment, segment))
	it := l.db.tree.Live().NewIterator(util.BytesPrefix(entriesPrefix(segment)))
	for it.Next() {
		b.Delete(it.Key())
	}
	err := it.Error()
	it.Release()
	if err != nil {
		return err
	}
	if err := l.db.writeTree(&b); err != nil {
		return err
	}
	l.mu.Lock()
	l.set(segment, usage{})
	delete(l.segments, segment)
	l.mu.Unlock()
	l.db.removeLater(segment)
	return nil
}

// grow records that the mover has appended n durable bytes to its segment.
func (l *ledger) grow(segment uint64, n int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	u := l.segments[segment]
	u.uncounted += n
	l.set(segment, u)
}

// settleBy records that a segment of the log has pointers into the mover's segment.
func (l *ledger) settleBy(segment, publishedIn uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	u := l.segments[segment]
	u.settledBy = publishedIn
	l.set(segment, u)
}

func (l *ledger) setCovered(number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.covered = number
}

func (l *ledger) usageOf(segment uint64) (u usage, exists bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	u, exists = l.segments[segment]
	return u, exists
}

func (l *ledger) totals() usage {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

// empty reports whether the log holds no values, as in a store of small ones. Then no row can be a pointer.
func (l *ledger) empty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.segments) == 0
}

func (l *ledger) missCount() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.misses
}

// dead returns the bytes that hold no live value.
func (u usage) dead() int64 { return max(0, u.size-u.live) }
