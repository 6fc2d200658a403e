package indexed

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// The set is so small that its lines overflow.
func TestAKeyIsUnflushedUntilItsLastWriteIsFlushed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		u := newUnflushed(memtableBytesPerLine)
		written := map[byte]uint64{}
		var sequence, flushed uint64
		t.Repeat(map[string]func(*rapid.T){
			"write": func(t *rapid.T) {
				keys := rapid.SliceOfN(rapid.Byte(), 1, 20).Draw(t, "keys")
				sequence += uint64(len(keys))
				for _, key := range keys {
					u.note([]byte{key}, sequence, flushed)
					written[key] = sequence
				}
			},
			"flush": func(t *rapid.T) { flushed = rapid.Uint64Range(flushed, sequence).Draw(t, "flushed") },
			"": func(t *rapid.T) {
				for key, at := range written {
					if at > flushed && !u.has([]byte{key}, flushed) {
						t.Fatalf("key %d of write %d is missing after a flush up to %d", key, at, flushed)
					}
				}
			},
		})
	})
}

func TestFlushedKeysMakeRoomForOthers(t *testing.T) {
	const keys = 10_000 // of each memtable
	u := newUnflushed(keys * memtableBytesPerLine)
	var flushed uint64
	for sequence := uint64(1); sequence < 20*keys; sequence++ {
		u.note(fmt.Append(nil, sequence), sequence, flushed)
		flushed = sequence / keys * keys
	}
	wrong := 0
	for sequence := range flushed {
		if u.has(fmt.Append(nil, sequence), flushed) {
			wrong++
		}
	}
	if wrong > int(flushed/1000) {
		t.Errorf("%d of %d flushed keys count as unflushed, want at most one in a thousand", wrong, flushed)
	}
}
