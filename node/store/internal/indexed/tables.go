package indexed

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/syndtr/goleveldb/leveldb/cache"
	"github.com/syndtr/goleveldb/leveldb/storage"

	"github.com/quoratedb/quorate/internal/leveldisk"
)

// tables follows goleveldb's manifest, and finds keys in the tables that it lists.
type tables struct {
	dir     leveldisk.Base
	memory  int64
	open    *cache.Cache // of openFile, by table.id
	current atomic.Pointer[version]
	readers sync.Pool // of *reader
	runs    runs

	worthKeeping func(value []byte) bool // Options.WorthKeeping
	room         atomic.Int64            // bytes left for resident blocks

	// Only follow uses the rest, and goleveldb commits one change at a time.
	listed map[int64]*table // by number
	lastID uint64
}

// version is the tables at one moment. It never changes.
type version struct {
	levels     [][]*table // level 0 with the newest table first, the others in key order
	flushed    uint64
	indexBytes int64
}

// table is one of goleveldb's tables.
type table struct {
	first, last []byte // its keys, without the suffix
	number      int64
	size        int64  // where its index begins
	id          uint64 // unlike the number, it is never used again
	after       uint64 // if it was added to level 0, all its rows have higher sequence numbers

	index    atomic.Pointer[index]    // nil before the first lookup
	resident atomic.Pointer[resident] // or nil
	fits     atomic.Bool              // the index may be in memory
	reads    atomic.Int64             // lookups that read the index from the file although it fits
	retired  atomic.Bool              // the manifest lists it no longer

	// Only follow uses the rest.
	level      int
	indexBytes int64 // -1 if unknown
}

func newTables(dir leveldisk.Base, o Options) *tables {
	ts := &tables{
		dir:          dir,
		memory:       o.Memory,
		open:         cache.NewCache(cache.NewLRU(max(1, o.OpenFiles))),
		listed:       map[int64]*table{},
		worthKeeping: o.WorthKeeping,
	}
	ts.readers.New = func() any { return &reader{tables: ts} }
	ts.current.Store(&version{levels: make([][]*table, 1)})
	return ts
}

func (ts *tables) close() { ts.open.EvictAll() }

// usualSpan is how many tables may span a key before its lookup allocates.
const usualSpan = 32

// find returns the newest row of a key.
func (ts *tables) find(key []byte, kind byte) (row, error) {
	spanning := ts.current.Load().appendSpanning(make([]*table, 0, usualSpan), key)
	preloadSlots(spanning, key)
	r := ts.readers.Get().(*reader)
	defer r.release()
	for _, t := range spanning {
		found, err := r.find(t, key, kind)
		if err != nil || found.sequence > 0 {
			return found, err
		}
	}
	return row{}, nil
}

// appendSpanning appends the tables whose range has the key, newest first.
func (v *version) appendSpanning(dst []*table, key []byte) []*table {
	for depth, level := range v.levels {
		if depth > 0 { // at most one table spans the key
			i := sort.Search(len(level), func(i int) bool { return bytes.Compare(level[i].last, key) >= 0 })
			level = level[i:min(i+1, len(level))]
		}
		for _, t := range level {
			if bytes.Compare(t.first, key) <= 0 && bytes.Compare(key, t.last) <= 0 {
				dst = append(dst, t)
			}
		}
	}
	return dst
}

// preloadSlots brings the key's first slots of each index into the processor's cache. In one short loop the reads
// overlap, whereas the search would wait for memory once for each table.
func preloadSlots(spanning []*table, key []byte) {
	const lineWords = 64 / wordSize
	slots := make([]*uint32, 0, 2*usualSpan)
	for _, t := range spanning {
		if x := t.index.Load(); x != nil && x.words != nil {
			first := x.slotWord(x.home(x.hash(key)))
			nextLine := min(first+lineWords, len(x.words)-1)
			slots = append(slots, &x.words[first], &x.words[nextLine])
		}
	}
	for _, slot := range slots {
		atomic.LoadUint32(slot) // the compiler would remove a plain read
	}
}

// follow publishes the next version. goleveldb removes the files of the earlier one only after it has returned.
func (ts *tables) follow(c leveldisk.Change) {
	next := &version{levels: slices.Clone(ts.current.Load().levels), flushed: c.Flushed}
	changed := map[int][]*table{} // by level, the tables that it gains
	removed := map[int64]*table{}
	for _, number := range c.Removed {
		if t := ts.listed[number]; t != nil {
			removed[number] = t
			changed[t.level] = nil
			delete(ts.listed, number)
		}
	}
	for _, added := range c.Added {
		if ts.listed[added.Number] != nil { // the first record of a manifest names some tables twice
			continue
		}
		t := removed[added.Number] // if it has only moved down
		if t == nil {
			t = ts.newTable(added)
		}
		delete(removed, t.number)
		t.level = added.Level
		ts.listed[t.number] = t
		changed[t.level] = append(changed[t.level], t)
	}
	for depth, gained := range changed {
		for len(next.levels) <= depth {
			next.levels = append(next.levels, nil)
		}
		next.levels[depth] = ts.nextLevel(depth, next.levels[depth], gained)
	}
	next.indexBytes = ts.shareMemory(next.levels)
	ts.shareRoom(next.levels, ts.memory-next.indexBytes)
	ts.current.Store(next)
	for _, t := range removed {
		t.retired.Store(true)
		ts.open.Evict(0, t.id)
	}
}

func (ts *tables) newTable(t leveldisk.Table) *table {
	ts.lastID++
	return &table{
		first:      withoutSuffix(t.First),
		last:       withoutSuffix(t.Last),
		number:     t.Number,
		size:       t.Size,
		id:         ts.lastID,
		after:      ts.current.Load().flushed,
		indexBytes: -1,
	}
}

// nextLevel returns a level without the tables that have left it, and with those that it has gained.
func (ts *tables) nextLevel(depth int, old, gained []*table) []*table {
	left := func(t *table) bool { return ts.listed[t.number] != t || t.level != depth }
	level := append(slices.DeleteFunc(slices.Clone(old), left), gained...)
	if depth == 0 {
		slices.SortFunc(level, func(a, b *table) int { return cmp.Compare(b.number, a.number) })
	} else {
		slices.SortFunc(level, func(a, b *table) int { return bytes.Compare(a.first, b.first) })
	}
	return level
}

// shareMemory decides which indexes may be in memory, and returns the size of all. The upper levels come first: every
// lookup passes them, and they are a tenth of the size. An order of use would let the deepest level push them out.
func (ts *tables) shareMemory(levels [][]*table) (total int64) {
	for _, level := range levels {
		for _, t := range level {
			if t.indexBytes < 0 {
				t.indexBytes = ts.measureIndex(t)
			}
			total += max(0, t.indexBytes)
			t.fits.Store(t.indexBytes > 0 && total <= ts.memory)
			t.unloadUnlessFits()
		}
	}
	return total
}

func (t *table) unloadUnlessFits() {
	if t.fits.Load() {
		return
	}
	if x := t.index.Load(); x != nil && x.words != nil {
		header := *x
		header.words = nil
		t.index.Store(&header)
	}
}

// measureIndex returns -1 if the file cannot be opened, which may pass.
func (ts *tables) measureIndex(t *table) int64 {
	file, err := ts.dir.Open(t.file())
	if err != nil {
		return -1
	}
	defer file.Close()
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return -1
	}
	return max(0, size-t.size)
}

func (t *table) file() storage.FileDesc {
	return storage.FileDesc{Type: storage.TypeTable, Num: t.number}
}

type openFile struct{ storage.Reader }

// Release is called by the cache once the file is evicted and no longer in use.
func (f openFile) Release() { _ = f.Close() } // it was only read

var errRetired = errors.New("the table was replaced while it was read")

// readAt fills b from the table's file. Opening a file again costs only the system calls, since nothing is read for it.
func (ts *tables) readAt(t *table, b []byte, offset int64) (err error) {
	handle := ts.open.Get(0, t.id, func() (int, cache.Value) {
		var file storage.Reader
		file, err = ts.dir.Open(t.file())
		if err != nil {
			return 0, nil
		}
		return 1, openFile{file}
	})
	if handle == nil {
		return err
	}
	n, err := handle.Value().(openFile).ReadAt(b, offset)
	handle.Release()
	switch {
	case t.retired.Load():
		ts.open.Evict(0, t.id) // this call may have opened it again
		return errRetired
	case n < len(b):
		return err
	}
	return nil
}
