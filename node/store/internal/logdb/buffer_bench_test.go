package logdb

import (
	"encoding/binary"
	"testing"
)

// BenchmarkBuffer fills write buffers with new keys, each of which is looked up first, as a write does.
func BenchmarkBuffer(b *testing.B) {
	const limit, partitions = 48 << 20, 256
	buf := newBuffer()
	key, row := make([]byte, 36), make([]byte, 64)
	for i := uint64(0); b.Loop(); i++ {
		binary.BigEndian.PutUint32(key, uint32(i%partitions))
		binary.BigEndian.PutUint64(key[len(key)-8:], i)
		buf.view().get(key)
		buf.put(key, row)
		if int(buf.entries.end) > limit {
			buf = buf.successor()
		}
	}
}
