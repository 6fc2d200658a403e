package leveldisk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
)

// firstBlock is an Appendix that reports how its table is compressed.
type firstBlock struct {
	block  []byte
	report chan<- byte
}

func (f *firstBlock) Add(piece []byte) {
	if f.block == nil {
		f.block = bytes.Clone(piece)
	}
}

func (f *firstBlock) Finish() []byte {
	f.report <- f.block[len(f.block)-BlockTrailer]
	return nil
}

// This also fails if a new version of goleveldb hides its options elsewhere.
func TestTablesAreCompressedWhileThatPays(t *testing.T) {
	const valueBytes = 200
	tables := make(chan byte, 1)
	o := Options{Format: true, DB: Defaults(), Appendix: func() Appendix { return &firstBlock{report: tables} }}
	o.DB.WriteBuffer = opt.MiB // each batch overfills it, and is flushed at once
	var short atomic.Bool
	o.ShortOfSpace = short.Load
	db, st, err := Open(t.TempDir(), o)
	if err != nil {
		t.Fatal(err)
	}
	random := rand.NewChaCha8([32]byte{})
	var values [][]byte
	key := func(i int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(i)) }
	for _, table := range []struct {
		name        string
		randomBytes int  // of each value
		short       bool // of space
		want        byte
	}{
		{"the first table", 180, false, SnappyBlock},
		{"after a table that saved a tenth", 180, false, PlainBlock},
		{"after a table that would have saved a tenth", 100, false, PlainBlock},
		{"after a table that would have saved half", 100, false, SnappyBlock},
		{"after a table that saved half", 180, true, SnappyBlock},
		{"after a table that saved a tenth on a full disk", 180, true, SnappyBlock},
	} {
		short.Store(table.short)
		var batch leveldb.Batch
		for range 2 * opt.MiB / valueBytes {
			value := make([]byte, valueBytes)
			_, _ = random.Read(value[:table.randomBytes])
			batch.Put(key(len(values)), value)
			values = append(values, value)
		}
		if err := db.Write(&batch, nil); err != nil {
			t.Fatal(err)
		}
		if got := <-tables; got != table.want {
			t.Errorf("%s: got compression %d, want %d", table.name, got, table.want)
		}
	}
	for i := 0; i < len(values); i += 100 {
		if got, err := db.Get(key(i), nil); err != nil || !bytes.Equal(got, values[i]) {
			t.Fatalf("row %d: got %x, %v", i, got, err)
		}
	}
	if err := errors.Join(db.Close(), st.Close()); err != nil {
		t.Error(err)
	}
}
