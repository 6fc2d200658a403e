package leveldisk

import (
	"reflect"
	"sync/atomic"

	"github.com/klauspost/compress/s2"
	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
)

// goleveldb compresses every block, even one that grows by it, and each lookup, scan and compaction then has to expand it
// again. So a sample of each table decides whether the next one is compressed. Every block says which it is.

const (
	// worthwhileSaving is the share of the bytes that compression must save.
	worthwhileSaving = 0.25
	// sampleEvery is the distance between the blocks of a sample. Fewer than leastSamples decide nothing.
	sampleEvery  = 32
	leastSamples = 8
	// maxSampled keeps a table's list of blocks, or one long row, from outweighing the rest of a sample.
	maxSampled = 16 << 10
)

// The end of each block of a table is one byte for its compression, and a checksum.
const (
	BlockTrailer = 5
	PlainBlock   = 0
	SnappyBlock  = 1
)

// compressionSwitch turns the compression of a running database on and off. It does nothing before attach.
type compressionSwitch struct {
	options      atomic.Pointer[opt.Options]
	shortOfSpace func() bool // or nil
}

// attach finds the private copy that goleveldb has made of its options; it offers no way to change them. If another version
// keeps them elsewhere, all tables are compressed.
func (c *compressionSwitch) attach(db *leveldb.DB) {
	v := reflect.ValueOf(db)
	for _, field := range []string{"s", "o", "Options"} {
		v = v.Elem().FieldByName(field)
		if v.Kind() != reflect.Pointer || v.Elem().Kind() != reflect.Struct {
			return
		}
	}
	if v.Type() == reflect.TypeFor[*opt.Options]() {
		c.options.Store((*opt.Options)(v.UnsafePointer()))
	}
}

// follow is called as a table ends. It needs no lock: goleveldb reads this option only as it begins a table, and writes one
// table at a time, since a flush pauses the compaction between two of its tables.
func (c *compressionSwitch) follow(s *sample) {
	options := c.options.Load()
	switch {
	case options == nil:
	case c.shortOfSpace != nil && c.shortOfSpace():
		options.Compression = opt.SnappyCompression
	case s.taken < leastSamples:
	case float64(s.compressed) <= (1-worthwhileSaving)*float64(s.plain):
		options.Compression = opt.SnappyCompression
	default:
		options.Compression = opt.NoCompression
	}
}

// sample measures what compression saves, or would save, in one table.
type sample struct {
	seen, taken       int // blocks
	plain, compressed int // bytes of those taken
	scratch           []byte
}

// add is called with each block, as it is written.
func (s *sample) add(block []byte) {
	s.seen++
	end := len(block) - BlockTrailer
	if s.seen%sampleEvery != 0 || end < 0 {
		return
	}
	plain, compressed := end, end
	switch {
	case block[end] == SnappyBlock:
		plain, _ = s2.DecodedLen(block[:end]) // goleveldb has just encoded it
	case plain <= maxSampled:
		s.scratch = s2.EncodeSnappy(s.scratch, block[:end])
		compressed = len(s.scratch)
	}
	if plain <= maxSampled {
		s.taken++
		s.plain += plain
		s.compressed += compressed
	}
}
