package leveldisk

import (
	"encoding/binary"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/syndtr/goleveldb/leveldb"
)

// Open tables keep their indexes and filters in memory, and nothing else: with goleveldb's
// buffer pool each may keep as much as the table is large.
func TestOpenTablesHoldLittle(t *testing.T) {
	const keys, most = 64 << 10, 24 << 20
	before := heap()
	db, st, err := Open(t.TempDir(), Options{Format: true})
	if err != nil {
		t.Fatal(err)
	}
	// A long common prefix makes the indexes so large that the pool would give them its largest buffers.
	key := func(i int) []byte {
		return binary.BigEndian.AppendUint64(make([]byte, 160), uint64(i)*0x9E3779B97F4A7C15)
	}
	random := rand.NewChaCha8([32]byte{})
	value := make([]byte, 2<<10)
	batch := new(leveldb.Batch)
	for i := range keys {
		_, _ = random.Read(value)
		batch.Put(key(i), value)
		if batch.Len() < 64 {
			continue
		}
		if err := db.Write(batch, nil); err != nil {
			t.Fatal(err)
		}
		batch.Reset()
		if _, err := db.Get(key(int(random.Uint64()%uint64(i))), nil); err != nil { // opens tables while others are written
			t.Fatal(err)
		}
	}
	if held := heap() - before; held > most {
		t.Errorf("%d MiB in use", held>>20)
	}
	if err := db.Close(); err != nil {
		t.Error(err)
	}
	if err := st.Close(); err != nil {
		t.Error(err)
	}
}

// heap is what is in use, without what is only pooled.
func heap() int64 {
	for range 4 {
		runtime.GC()
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
