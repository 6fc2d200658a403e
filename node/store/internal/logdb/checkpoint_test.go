package logdb

import (
	"fmt"
	"testing"

	"github.com/quoratedb/quorate/internal/leveldisk"
)

func TestOnlyAFullBufferOfNewKeysBeginsAMemtable(t *testing.T) {
	const memtable = 16 << 20
	o := small()
	o.Tree.DB.WriteBuffer = memtable
	o.BufferSize = memtable
	db := &DB{o: o}
	row := make([]byte, 80)
	for _, c := range []struct {
		name         string
		bytes        int
		writesPerKey int
		want         bool
	}{
		{"a fill", memtable, 1, true},
		{"half a buffer", memtable / 2, 1, false},
		{"overwrites", memtable, 2, false},
	} {
		b := newBuffer()
		inMemtable := 0
		for i := 0; int(b.entries.end) < c.bytes; i++ {
			key := fmt.Appendf(nil, "%020d", i/c.writesPerKey)
			b.put(key, row)
			inMemtable += len(key) + leveldisk.KeySuffix + len(row)
		}
		first := db.firstBatch(b)
		if c.want && inMemtable+first <= memtable {
			t.Errorf("%s: a batch of %d bytes fits behind the %d of the buffer before", c.name, first, inMemtable)
		}
		if !c.want && first > urgentBatch {
			t.Errorf("%s: clients meet a batch of %d bytes", c.name, first)
		}
	}
}
