package logdb

import "hash/maphash"

// A strong value arrives inside an entry of its partition's log, and gets a row of its own when that entry is applied.
// The row then points into the entry, so the bytes are written once (D8).
//
// Only values within one segment share bytes. The ledger, the mover and a start therefore need nothing from another
// segment: the shared value has its own offset, its own checksum, and its key in a later frame of the same file.

// embeddedValues knows the embedded values in the durable frames of one segment that no row has taken yet.
type embeddedValues struct {
	seed    maphash.Seed
	offsets map[fingerprint]uint32
}

// fingerprint stands for the bytes of a value. The hash's seed is secret, so no client can aim at a collision.
type fingerprint struct {
	hash uint64
	size uint32
}

func newEmbeddedValues() embeddedValues {
	return embeddedValues{seed: maphash.MakeSeed(), offsets: map[fingerprint]uint32{}}
}

func (e embeddedValues) fingerprintOf(value []byte) fingerprint {
	return fingerprint{maphash.Bytes(e.seed, value), uint32(len(value))}
}

// take returns the offset of an equal value. It gives each offset out once, because the ledger tells values apart by it.
func (e embeddedValues) take(value []byte) (offset uint32, found bool) {
	if len(e.offsets) == 0 {
		return 0, false
	}
	f := e.fingerprintOf(value)
	offset, found = e.offsets[f]
	delete(e.offsets, f)
	return offset, found
}

// noteEmbedded remembers the large values inside one that has just become durable. The caller holds writing.
func (db *DB) noteEmbedded(c change) {
	known := db.log.embedded
	for _, part := range db.o.Embedded(c.key, c.value) {
		if part.Size >= db.o.LargeValue {
			known.offsets[known.fingerprintOf(c.value[part.At:][:part.Size])] = uint32(c.at.offset) + uint32(part.At)
		}
	}
}

// Part is a range of a value, in bytes.
type Part struct{ At, Size int }

// sharedRow returns a row that points to an embedded copy of value, or nil. It is valid until the next call.
// The caller holds writing.
func (db *DB) sharedRow(key, value []byte) []byte {
	if len(value) < db.o.LargeValue {
		return nil
	}
	offset, found := db.log.embedded.take(value)
	if !found {
		return nil
	}
	at := pointer{db.log.id.number, uint64(offset), uint64(len(value)), checksum(value)}
	return db.pointerRow(change{key: key, at: at}, value)
}
