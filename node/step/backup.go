package step

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// A backup reads a partition in slices (docs/design/2026-12-25-backup.md).

// ScanRequest asks for one slice of a bucket's live keys in one partition.
type ScanRequest struct {
	Partition uint32
	After     []byte // exclusive; empty: from the beginning
	Limit     int    // keys to examine, at most MaxListLimit; 0 asks only for a strong partition's log
	// Known holds the fingerprints that the caller has for the next keys. If there are any, the slice has no
	// values and names only the keys that differ.
	Known []uint64
	Since Cut // strong: that of the previous slice; zero for the first
}

// Cut is a position in the history of a strong partition.
type Cut struct {
	Incarnation uint64 `json:"incarnation"` // no version of the bucket has a higher one
	Index       uint64 `json:"index"`
	// Era and History tell whether a log still has the same entries up to Index.
	Era     uint64 `json:"era,omitempty"`
	History uint64 `json:"history,omitempty"`
}

// Slice answers a ScanRequest.
type Slice struct {
	// Rows are in key order, with their fingerprints in Gen. A row without a value must be read by its key:
	// it differs from Known, or between the owners.
	Rows    []Row
	Missing []uint32 // ascending indexes of the fingerprints in Known that an owner did not find
	End     []byte   // the last key examined
	More    bool     // keys may follow End
	Walked  int      // keys examined, including tombstones

	// Strong buckets only. Log holds the bucket's effects after Since and up to Cut, in order. Behind means
	// that later ones are applied already, and Rows may reflect them.
	Log    []Row
	Cut    Cut
	Behind bool
}

// Restore makes a PUT write a key's values from a backup, unless the key exists (R3). Repeating it is safe.
// The reply is OK either way.
type Restore struct {
	// Incarnation is that of the bucket's restore (hashring.Restore).
	Incarnation uint64
	// Merge lets the write replace a tombstone.
	Merge bool
	// Values has the values as siblings, oldest first. Their dots only keep that order. A strong bucket
	// takes one value.
	Values *version.Object
}

// Fingerprint returns a hash of the row's key, version and content, which is never 0. The checksums of the values
// stand for their bytes, so a brief row has the same fingerprint.
//
// A version names one write (S16, E1), but a backup that wrongly trusted one would lose data without a sign, so it
// does not rely on that alone. Backups store fingerprints: a change here makes the next one copy every key.
func (r *Row) Fingerprint() uint64 {
	var space [256]byte
	b := binary.AppendUvarint(space[:0], protocol.Hash("", r.Key))
	if v := r.Strong; v != nil {
		b = binary.AppendUvarint(b, v.Version.Incarnation)
		b = binary.AppendUvarint(b, v.Version.Epoch)
		b = binary.AppendUvarint(b, v.Version.Index)
		b = appendContent(b, v.Sum, v.ContentType, v.ExpiryMS)
	}
	if o := r.Object; o != nil {
		b = binary.AppendUvarint(b, o.Hash())
		for i := range o.Siblings {
			s := &o.Siblings[i]
			b = appendContent(b, s.Sum, s.ContentType, s.ExpiryMS)
			b = binary.AppendVarint(b, s.Counter.Sum().Low)
		}
	}
	return max(1, protocol.Hash("", b))
}

func appendContent(b []byte, checksum uint32, contentType string, expiryMS int64) []byte {
	b = binary.BigEndian.AppendUint32(b, checksum)
	b = binary.AppendVarint(b, expiryMS)
	b = binary.AppendUvarint(b, uint64(len(contentType)))
	return append(b, contentType...)
}
