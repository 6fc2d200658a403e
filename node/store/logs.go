package store

import (
	"fmt"
	"slices"
	"sync"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/quorum/strong"
)

// logs indexes the log entries of all strong partitions. Each entry is in a pack or in its own row. Packs
// also hold dead entries, which Open must recognize from the rows alone:
//   - Entries at or below Hard.Base are dead. The hard row is in the same batch as the CutHead, so nothing
//     else needs to be written.
//   - Entries cut from the tail would look live again. So the same batch moves the live entries out of the
//     affected packs and deletes those packs.
//   - A log that is cut entirely starts over, possibly at a lower index. A metaLog row names the first
//     pack that may hold its live entries.
type logs struct {
	host logHost
	db   *logdb.DB

	// turn is held by a commit from its first log change until it is durable. It guards the fields that mu
	// does not.
	turn sync.Mutex

	mu             sync.Mutex // never held during I/O
	parts          map[uint32]*partLog
	begins         map[uint32]uint64 // the metaLog rows
	oldest, newest *pack
	next           uint64 // the next pack number: above those of all packs and all begins
	bytes, live    int    // total and live bytes of all packs
	broken         error  // a pack is unreadable, so no log can be trusted
	fresh          []*pack
	open           *pack // the fresh pack that accepts entries, or nil
	cut            []*pack

	spare [][]byte // reusable buffers for pack bodies
	slack int      // packSlack
	stuck bool     // a pack could not be moved, so packs are no longer compacted
}

// logHost is what the logs need of their store: its point reads, and its handling of damage.
type logHost interface {
	row(key []byte) ([]byte, error)
	hard(p uint32) (*strong.Hard, error)
	explain(what string, err error) error
	damagedRow(what string, err error) error
	checkDamage(err error)
	ReportDamage(why error)
}

// partLog is the log of one partition.
type partLog struct {
	first     uint64     // index of locations[0]
	locations []location // by index
	begin     uint64     // entries in earlier packs are dead
	packed    bool       // packs from begin on hold or once held its entries
	err       error      // the log is inconsistent; all its packed entries are kept
}

// location says where an entry is stored.
type location struct {
	pack     *pack // nil if the entry has its own row
	at, size uint32
	head     strong.Header
}

func (l *partLog) index(i uint64) (location, bool) {
	if i < l.first || i-l.first >= uint64(len(l.locations)) {
		return location{}, false
	}
	return l.locations[i-l.first], true
}

// isLive reports whether the entry at this offset of pack k is still part of the log.
func (l *partLog) isLive(index uint64, k *pack, at int) bool {
	if l.err != nil {
		return k.number >= l.begin
	}
	is, ok := l.index(index)
	return ok && is.pack == k && int(is.at) == at
}

// change applies one write to a partition's log.
func (l *logs) change(c *commit, p uint32, w *strong.Write) error {
	lg, err := l.logOf(p)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch w.Kind {
	case strong.PutEntry:
		return l.put(c, p, lg, w.Entry)
	case strong.CutTail:
		c.note.CutTail(p, w.Index)
		l.cutTail(c, p, lg, w.Index)
	case strong.CutHead:
		l.cutHead(c, p, lg, w.Index)
	}
	return nil
}

func (l *logs) put(c *commit, p uint32, lg *partLog, e *strong.Entry) error {
	if len(lg.locations) == 0 {
		lg.first = e.Index
	}
	switch at := e.Index - lg.first; {
	case at > uint64(len(lg.locations)):
		return fmt.Errorf("strong partition %d: entry %d is not contiguous with a log of %d entries starting at %d",
			p, e.Index, len(lg.locations), lg.first)
	case at == uint64(len(lg.locations)):
		lg.locations = append(lg.locations, l.store(c, p, lg, e))
	default:
		l.drop(c, p, e.Index, &lg.locations[at], true)
		lg.locations[at] = l.store(c, p, lg, e)
	}
	return nil
}

// store puts an entry into the open pack or into its own row.
func (l *logs) store(c *commit, p uint32, lg *partLog, e *strong.Entry) location {
	c.value = wire.AppendStrongEntry(c.value[:0], e)
	if e.Size() <= packedMax {
		packed := l.add(p, lg, c.value, strong.HeaderOf(e))
		c.key = layout.AppendPackKey(c.key[:0], packed.pack.number)
		c.note.Entry(p, e.Index, c.key, int(packed.at), len(c.value))
		return packed
	}
	c.key = layout.AppendEntryKey(c.key[:0], p, e.Index)
	c.batch.Put(c.key, c.value)
	c.note.Entry(p, e.Index, c.key, 0, len(c.value))
	return location{head: strong.HeaderOf(e)}
}

// add puts an encoded entry into the open pack.
func (l *logs) add(p uint32, lg *partLog, b []byte, head strong.Header) location {
	if l.open == nil {
		l.openNext()
	}
	k := l.open
	k.body = append(appendFrame(k.body, p, len(b)), b...)
	at := location{k, uint32(len(k.body) - len(b)), uint32(len(b)), head}
	k.size += frameSize + len(b)
	l.bytes += frameSize + len(b)
	l.count(at, 1)
	lg.packed = true
	if len(k.body) >= packBytes {
		l.open = nil
	}
	return at
}

// count adds an entry to its pack's live totals (n = 1) or subtracts it (n = -1).
func (l *logs) count(at location, n int) {
	bytes := n * (frameSize + int(at.size))
	at.pack.live += n
	at.pack.liveBytes += bytes
	l.live += bytes
}

func (l *logs) openNext() {
	var buf []byte
	if n := len(l.spare); n > 0 {
		buf, l.spare = l.spare[n-1], l.spare[:n-1]
	}
	l.open = &pack{number: l.next, body: beginPack(buf, l.next)}
	l.next++
	l.link(l.open)
	l.fresh = append(l.fresh, l.open)
}

func (l *logs) link(k *pack) {
	k.older = l.newest
	if k.older != nil {
		k.older.newer = k
	} else {
		l.oldest = k
	}
	l.newest = k
	l.bytes += k.size
}

func (l *logs) unlink(k *pack) {
	if k.older != nil {
		k.older.newer = k.newer
	} else {
		l.oldest = k.newer
	}
	if k.newer != nil {
		k.newer.older = k.older
	} else {
		l.newest = k.older
	}
	l.bytes -= k.size
}

// drop removes an entry from its log. With tail, it schedules the entry's pack to be rewritten, so that
// Open cannot find the entry again.
func (l *logs) drop(c *commit, p uint32, index uint64, at *location, tail bool) {
	k := at.pack
	if k == nil {
		c.key = layout.AppendEntryKey(c.key[:0], p, index)
		c.batch.Delete(c.key)
		return
	}
	l.count(*at, -1)
	if tail && k == l.open {
		l.open = nil // add no more entries to this pack
	}
	switch {
	case k.live == 0:
		l.remove(c, k)
	case tail && !k.cut:
		k.cut = true
		l.cut = append(l.cut, k)
	}
}

// remove deletes a pack without live entries. A fresh pack is left to closePacks, since it may receive more.
func (l *logs) remove(c *commit, k *pack) {
	if k.body == nil {
		l.unlink(k)
		c.key = layout.AppendPackKey(c.key[:0], k.number)
		c.batch.Delete(c.key)
	}
}

// cutTail drops the entries at and after from. goleveldb has no range deletion, so rows are deleted one by
// one.
func (l *logs) cutTail(c *commit, p uint32, lg *partLog, from uint64) {
	keep := uint64(0)
	if from > lg.first {
		keep = min(from-lg.first, uint64(len(lg.locations)))
	}
	for i := keep; i < uint64(len(lg.locations)); i++ {
		l.drop(c, p, lg.first+i, &lg.locations[i], keep > 0)
	}
	clear(lg.locations[keep:])
	lg.locations = lg.locations[:keep]
	if keep == 0 && lg.packed {
		l.open = nil // its number is below the new begin
		lg.begin, lg.packed = l.next, false
		c.key = layout.AppendMetaLogKey(c.key[:0], p)
		c.value = appendBegin(c.value[:0], lg.begin)
		c.batch.Put(c.key, c.value)
	}
}

// cutHead drops the entries up to and including to.
func (l *logs) cutHead(c *commit, p uint32, lg *partLog, to uint64) {
	if to < lg.first {
		return
	}
	n := min(to-lg.first+1, uint64(len(lg.locations)))
	for i := range n {
		l.drop(c, p, lg.first+i, &lg.locations[i], false)
	}
	lg.locations = slices.Delete(lg.locations, 0, int(n))
	lg.first += n
}

// headers returns a log's first index and its entry headers.
func (l *logs) headers(lg *partLog) (first uint64, out []strong.Header) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(lg.locations) == 0 {
		return 0, nil
	}
	out = make([]strong.Header, len(lg.locations))
	for i := range lg.locations {
		out[i] = lg.locations[i].head
	}
	return lg.first, out
}

// find returns an entry's location. If its pack is not durable yet, b is a copy of the entry.
func (l *logs) find(lg *partLog, index uint64) (at location, b []byte, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, ok = lg.index(index)
	if ok && at.pack != nil && at.pack.body != nil {
		b = append([]byte(nil), at.pack.body[at.at:at.at+at.size]...)
	}
	return at, b, ok
}

// StrongEntry returns a log entry, or nil if there is none. Errors: step.ErrCorrupt.
func (s *Store) StrongEntry(p uint32, index uint64) (*strong.Entry, error) {
	if !s.inUse.enter() {
		return nil, ErrClosed
	}
	defer s.inUse.leave()
	b, err := s.logs.entry(p, index)
	if b == nil || err != nil {
		return nil, err
	}
	e, err := wire.DecodeStrongEntry(b)
	if err == nil && e.Index != index {
		err = fmt.Errorf("%w: found entry %d instead of %d", step.ErrCorrupt, e.Index, index)
	}
	if err != nil {
		return nil, err
	}
	return e, nil
}

// entry returns an encoded entry, or nil if there is none.
func (l *logs) entry(p uint32, index uint64) ([]byte, error) {
	lg, err := l.logOf(p)
	if err != nil {
		return nil, err
	}
	at, b, ok := l.find(lg, index)
	if !ok || b != nil {
		return b, nil
	}
	return l.entryFrom(lg, p, index, at)
}

// entryFrom reads an entry from its last known location, and looks it up again if it has moved.
func (l *logs) entryFrom(lg *partLog, p uint32, index uint64, at location) ([]byte, error) {
	for {
		b, err := l.entryAt(p, index, at)
		if b != nil || err != nil {
			return b, err
		}
		now, b, ok := l.find(lg, index)
		if !ok || b != nil {
			return b, nil
		}
		if now == at {
			return nil, fmt.Errorf("%w: entry %d of strong partition %d is missing", step.ErrCorrupt, index, p)
		}
		at = now
	}
}

// entryAt reads the encoded entry at a location. It returns nil if the row does not exist.
func (l *logs) entryAt(p uint32, index uint64, at location) ([]byte, error) {
	var buf [keyBufSize]byte
	if at.pack == nil {
		return l.host.row(layout.AppendEntryKey(buf[:0], p, index))
	}
	row, err := l.host.row(layout.AppendPackKey(buf[:0], at.pack.number))
	if row == nil || err != nil {
		return nil, err
	}
	row, err = openPack(row, at.pack.number)
	if err != nil {
		return nil, err
	}
	if uint64(at.at)+uint64(at.size) > uint64(len(row)) {
		return nil, fmt.Errorf("%w: pack %d has only %d bytes", step.ErrCorrupt, at.pack.number, len(row))
	}
	return slices.Clone(row[at.at : at.at+at.size]), nil
}
