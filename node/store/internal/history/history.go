package history

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/fields"
)

// Options configures a History. All fields are required.
type Options struct {
	// Keep is how long a file is kept after its newest change.
	Keep time.Duration
	// MaxBytes limits the size of the files.
	MaxBytes int64
	// MaxBlocks limits the blocks in them, each of which takes BlockMemory.
	MaxBlocks int
	// Room returns the bytes that the disk has above its reserve. They are negative when it is below.
	Room func() int64
	// Now returns the time by which files age.
	Now func() time.Time
}

// BlockMemory is about the memory that one block takes, in bytes.
const BlockMemory = 64

// maxRuns is the number of starts whose positions stay valid.
const maxRuns = 64

// History is one store's history. It is safe for concurrent use.
type History struct {
	o   Options
	dir leveldisk.Base

	run       atomic.Uint64 // the newest of runs
	published atomic.Uint64 // the last stamp that readers see

	mu      sync.Mutex // never held during I/O
	stamp   uint64     // the last one given
	runs    []run      // oldest first
	streams map[streamID]*stream
	open    *file   // takes the changes since the last Seal
	saved   []*file // oldest first, with consecutive numbers
	bytes   int64   // of the saved files
	blocks  int     // in all streams
	backlog []byte  // see addLater

	failures atomic.Int64
}

// run is one start of the store.
type run struct {
	id    uint64
	after uint64 // the last stamp of the run before it
}

// New returns a history that keeps its files in dir. Resume must be its first call.
func New(dir leveldisk.Base, o Options) *History {
	return &History{o: o, dir: dir, streams: map[streamID]*stream{}, open: &file{number: 1}}
}

// Note adds the changes of an encoded Note, which is durable. Notes come in the order of the log.
func (h *History) Note(note []byte, valueOf func(key []byte) []byte) (held int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	d := fields.Read(note)
	timeMS := int64(0)
	var row []byte
	for d.More() {
		kind, field := byte(d.Uvarint()), d.Uvarint()
		switch kind {
		case eventRun:
			h.beginRun(field)
		case eventTime:
			timeMS = int64(field)
		case eventChange:
			h.stamp = step.NextStamp(h.stamp, timeMS)
			h.addLater(eventualStream(field), h.stamp, hashring.BucketID(d.Uvarint()), d.Bytes())
		case eventBreak:
			h.stamp = step.NextStamp(h.stamp, timeMS)
			h.distribute()
			h.cutFrom(eventualStream(field), 0).last = h.stamp
		case eventEntry:
			index, at, size := d.Uvarint(), d.Uvarint(), d.Uvarint()
			// A row that the write has put twice may be shorter. A later event replaces that entry.
			entry := row[min(at, uint64(len(row))):min(at+size, uint64(len(row)))]
			h.addEntry(strongStream(field), index, entry)
			held += len(entry)
		case eventRow:
			row = valueOf(d.Bytes())
		case eventCutTail:
			h.cutFrom(strongStream(field), d.Uvarint())
		default:
			d.Fail()
		}
	}
	assert.That(!d.Bad(), "D14", "a note that has passed its checksum must decode")
	return held + len(note)
}

// Publish lets readers see the eventual changes noted so far. The caller makes their records readable first.
func (h *History) Publish() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.published.Store(h.stamp)
}

// End returns the position after the newest change that can be read.
func (h *History) End() step.HistoryPosition {
	return step.HistoryPosition{Run: h.run.Load(), Stamp: h.published.Load()}
}

func (h *History) beginRun(id uint64) {
	h.runs = append(h.runs, run{id: id, after: h.stamp})
	h.runs = h.runs[max(0, len(h.runs)-maxRuns):]
	h.run.Store(id)
}

// reached reports whether this store has been at a position. A rolled-back one has left the position's run earlier, or
// has never begun it.
func (h *History) reached(at step.HistoryPosition) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	last := h.stamp
	for i := len(h.runs) - 1; i >= 0; i-- {
		if h.runs[i].id == at.Run {
			return at.Stamp <= last
		}
		last = h.runs[i].after
	}
	return false
}

func (h *History) stream(id streamID) *stream {
	s := h.streams[id]
	if s == nil {
		s = &stream{}
		h.streams[id] = s
	}
	return s
}

// addEntry adds an entry of a strong log, in place of those from its index on.
func (h *History) addEntry(id streamID, index uint64, entry []byte) {
	s := h.stream(id)
	switch {
	case index <= s.last:
		h.cutFrom(id, index)
	case index > s.last+1: // the log begins anew, after a snapshot
		h.cutFrom(id, 0)
	}
	s.last = index - 1
	h.add(id, index, 0, entry)
}

// maxBacklog is about 2,000 changes.
const maxBacklog = 64 << 10

// addLater is add for an eventual stream. A commit has about one change for each stream that it touches, which misses the
// processor's cache five times. So changes wait in one backlog until there are many, or somebody needs the streams.
func (h *History) addLater(id streamID, stamp uint64, bucket hashring.BucketID, key []byte) {
	h.backlog = fields.AppendUvarints(h.backlog, uint64(id), stamp, uint64(bucket))
	h.backlog = fields.AppendBytes(h.backlog, key)
	if len(h.backlog) >= maxBacklog {
		h.distribute()
	}
}

// distribute moves the backlog to its streams.
func (h *History) distribute() {
	d := fields.Read(h.backlog)
	for d.More() {
		h.add(streamID(d.Uvarint()), d.Uvarint(), hashring.BucketID(d.Uvarint()), d.Bytes())
	}
	h.backlog = h.backlog[:0]
}

// add appends an item to a stream.
func (h *History) add(id streamID, number uint64, bucket hashring.BucketID, item []byte) {
	s, f := h.stream(id), h.open
	if !s.open || len(s.blocks) == 0 || s.blocks[len(s.blocks)-1].file != f {
		s.blocks = append(s.blocks, block{span: span{after: s.last}, file: f, slot: len(f.drafts)})
		f.drafts = append(f.drafts, draft{stream: id})
		h.blocks++
	}
	b := &s.blocks[len(s.blocks)-1]
	b.last = number
	b.buckets |= bitOf(bucket)

	d := &f.drafts[b.slot]
	d.span = b.span
	d.body = binary.AppendUvarint(d.body, number-s.last)
	d.body = binary.AppendUvarint(d.body, uint64(bucket))
	d.body = fields.AppendBytes(d.body, item)
	s.last = number
	s.open = len(d.body) < id.blockBytes()
}

// cutFrom drops a stream's items from a number on. The open file records that, since earlier files may have them.
func (h *History) cutFrom(id streamID, from uint64) *stream {
	s := h.stream(id)
	if from > s.last {
		return s
	}
	// A crash may bring deleted files back. Stamps never repeat, so their keys would do no harm, but their entries would.
	if len(s.blocks) > 0 || id.strong() {
		h.open.drafts = append(h.open.drafts, draft{stream: id, span: span{after: from}})
	}
	h.blocks -= s.cutFrom(from)
	return s
}

// Stats describes a History.
type Stats struct {
	Bytes    int64         // of its files
	Reach    time.Duration // the age of the oldest of them
	Failures int64         // files that could not be written, and indexes or blocks that could not be read
}

// Stats returns the current figures.
func (h *History) Stats() Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := Stats{Bytes: h.bytes, Failures: h.failures.Load()}
	if len(h.saved) > 0 {
		out.Reach = max(0, h.o.Now().Sub(h.saved[0].sealed))
	}
	return out
}
