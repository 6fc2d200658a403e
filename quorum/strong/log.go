package strong

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
)

// log is a partition's log as staged by this replica. It has a header for every entry after base, and
// keeps the entries themselves at least until they are applied and synced.
type log struct {
	base  Position
	head  []Header // of the entries base.Index+1, +2, ...
	tail  []*Entry // the newest of them
	bytes int      // of all entries
	kept  int      // bytes of tail
	open  int      // bytes of unapplied entries

	// Indexes of the unapplied entries by key and by request id. They are nil until buildIndex is called,
	// since most followers never need them.
	newest map[string]keyInLog
	ids    map[RequestID]uint64
}

// keyInLog describes a key's unapplied effects: the value of the newest, and their number.
type keyInLog struct {
	value *Value
	count int
}

func newLog(base Position) log {
	return log{base: base}
}

// keyBufSize fits nearly every key, so that lookups do not allocate.
const keyBufSize = 128

func appendKey(buf []byte, b hashring.BucketID, key []byte) []byte {
	return append(binary.BigEndian.AppendUint64(buf, uint64(b)), key...)
}

// buildIndex indexes the entries after applied, and those appended from now on.
func (l *log) buildIndex(applied uint64) {
	if l.newest != nil {
		return
	}
	l.newest, l.ids = make(map[string]keyInLog), make(map[RequestID]uint64)
	for n := applied + 1; n <= l.lastIndex(); n++ {
		l.note(l.cached(n)) // unapplied entries are always cached
	}
}

// dropIndex undoes buildIndex.
func (l *log) dropIndex() { l.newest, l.ids = nil, nil }

// of looks up a key's unapplied effects. Call buildIndex first.
func (l *log) of(b hashring.BucketID, key []byte) (keyInLog, bool) {
	var buf [keyBufSize]byte
	k, ok := l.newest[string(appendKey(buf[:0], b, key))]
	return k, ok
}

func (l *log) lastIndex() uint64 { return l.base.Index + uint64(len(l.head)) }

func (l *log) last() Position {
	i := l.lastIndex()
	return Position{l.epochAt(i), i}
}

// epochAt returns the epoch of entry i, or 0 if the entry was cut or does not exist yet.
func (l *log) epochAt(i uint64) uint64 {
	switch {
	case i == l.base.Index:
		return l.base.Epoch
	case i < l.base.Index || i > l.lastIndex():
		return 0
	}
	return l.head[i-l.base.Index-1].Epoch
}

// runStart returns the first index in the log that has the same epoch as i.
func (l *log) runStart(i uint64) uint64 {
	for i > l.base.Index+1 && l.epochAt(i-1) == l.epochAt(i) {
		i--
	}
	return i
}

// cached returns entry i, or nil if it is not in memory.
func (l *log) cached(i uint64) *Entry {
	first := l.lastIndex() + 1 - uint64(len(l.tail))
	if i < first || i > l.lastIndex() {
		return nil
	}
	return l.tail[i-first]
}

func header(e *Entry) Header {
	h := Header{Epoch: e.Epoch, Size: uint32(e.Size())}
	for c := range e.Changes {
		h.Tombstone = h.Tombstone || c.Value.Tombstone
	}
	return h
}

// append adds an unapplied entry.
func (l *log) append(e *Entry) {
	if last := l.last(); e.Index != last.Index+1 || e.Epoch < last.Epoch {
		assert.Fail("S4", "entry %v behind %v", e.At(), last)
	}
	l.head = append(l.head, header(e))
	l.hold(e)
	l.open += e.Size()
	if l.newest != nil {
		l.note(e)
	}
}

func (l *log) hold(e *Entry) {
	l.tail = append(l.tail, e)
	l.bytes += e.Size()
	l.kept += e.Size()
}

// note adds an unapplied entry to the indexes.
func (l *log) note(e *Entry) {
	for c := range e.Changes {
		k := string(appendKey(nil, e.Bucket, c.Key))
		l.newest[k] = (keyInLog{c.Value, l.newest[k].count + 1})
		if plant.Is(plant.AtomicHalfPending) {
			break
		}
	}
	if e.Done != nil {
		l.ids[e.Done.ID] = e.Index
	}
}

// applied removes e from the unapplied entries.
func (l *log) applied(e *Entry) {
	l.open -= e.Size()
	if l.newest == nil {
		return
	}
	for c := range e.Changes {
		if n, _ := l.of(e.Bucket, c.Key); n.count <= 1 {
			var buf [keyBufSize]byte
			delete(l.newest, string(appendKey(buf[:0], e.Bucket, c.Key)))
		} else {
			l.newest[string(appendKey(nil, e.Bucket, c.Key))] = keyInLog{n.value, n.count - 1}
		}
	}
	if e.Done != nil && l.ids[e.Done.ID] == e.Index {
		delete(l.ids, e.Done.ID)
	}
}

// cutTail drops the entries from i on. appliedTo is the applied index.
func (l *log) cutTail(i, appliedTo uint64) {
	for n := l.lastIndex(); n >= i; n-- {
		l.bytes -= int(l.head[n-l.base.Index-1].Size)
		if e := l.cached(n); e != nil {
			l.kept -= e.Size()
			l.tail = l.tail[:len(l.tail)-1]
		}
		l.head = l.head[:n-l.base.Index-1]
	}
	l.open = 0
	for n := appliedTo + 1; n <= l.lastIndex(); n++ {
		l.open += l.cached(n).Size() // unapplied entries are always cached
	}
	l.dropIndex()
}

// cutHead drops the entries up to i, all of them applied.
func (l *log) cutHead(i uint64) {
	epoch := l.epochAt(i)
	n := i - l.base.Index
	for _, h := range l.head[:n] {
		l.bytes -= int(h.Size)
	}
	l.shed(func(index uint64) bool { return index <= i })
	l.head = append(make([]Header, 0, len(l.head)-int(n)+64), l.head[n:]...)
	l.base = Position{epoch, i}
}

// shed evicts cached entries from the front while may returns true.
func (l *log) shed(may func(index uint64) bool) {
	first, n := l.lastIndex()+1-uint64(len(l.tail)), 0
	for n < len(l.tail) && may(first+uint64(n)) {
		l.kept -= l.tail[n].Size()
		n++
	}
	if n > 0 {
		l.tail = append(make([]*Entry, 0, len(l.tail)-n+64), l.tail[n:]...)
	}
}
