package indexed

import (
	"hash/maphash"
	"sync/atomic"
)

// unflushed is the set of keys that may be in goleveldb's memtables. It has a fixed size, and errs only by holding too
// many. Nothing is ever removed: a mark counts only while its write is later than the last flush.
//
// One goroutine at a time may note keys, and any number may ask.
type unflushed struct {
	seed  maphash.Seed
	lines []line
}

// line holds marks, and is one line of the processor's cache.
type line [8]atomic.Uint64

// mark is the sequence number that ends a batch, above the tag of a key in that batch. Its 48 bits last for 89 years of
// 100,000 rows a second.
type mark uint64

const (
	tagBits = 16
	// anyKey is the tag with which a line that has overflowed stands for all its keys.
	anyKey = 0
	// memtableBytesPerLine gives a line about one key of each memtable if values have 100 bytes, and three if all rows are
	// deletions.
	memtableBytesPerLine = 256
)

func (m mark) sequence() uint64 { return uint64(m) >> tagBits }
func (m mark) tag() uint16      { return uint16(m) }

func newUnflushed(memtableBytes int) *unflushed {
	return &unflushed{seed: maphash.MakeSeed(), lines: make([]line, 1+memtableBytes/memtableBytesPerLine)}
}

func (u *unflushed) lineOf(key []byte) (l *line, tag uint16) {
	hash := maphash.Bytes(u.seed, key)
	return &u.lines[(hash>>32)*uint64(len(u.lines))>>32], max(uint16(hash), anyKey+1)
}

// note adds a key. sequence must not be below that of an earlier call. All writes up to flushed are in listed tables.
func (u *unflushed) note(key []byte, sequence, flushed uint64) {
	l, tag := u.lineOf(key)
	for i := range l {
		if m := mark(l[i].Load()); m.sequence() <= flushed || m.tag() == tag {
			l[i].Store(sequence<<tagBits | uint64(tag))
			return
		}
	}
	l[0].Store(sequence<<tagBits | anyKey) // this also covers the key whose mark it replaces, and for longer
}

// has reports whether a key may have been noted with a sequence number above flushed.
func (u *unflushed) has(key []byte, flushed uint64) bool {
	l, tag := u.lineOf(key)
	for i := range l {
		if m := mark(l[i].Load()); m.sequence() > flushed && (m.tag() == tag || m.tag() == anyKey) {
			return true
		}
	}
	return false
}
