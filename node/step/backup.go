package step

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// A backup reads a partition in slices, and a restore writes it in batches (docs/design/2026-12-25-backup.md).

// MaxSliceKeys limits each list in a ScanRequest or a Slice. A slice usually ends earlier, by its bytes.
const MaxSliceKeys = 8192

// ScanRequest asks for one slice of a bucket in one partition. That is what has changed, if Changes is set; else the
// values of Keys, if there are any; else the live keys that follow After.
type ScanRequest struct {
	Partition uint32
	MaxBytes  int // the slice ends with the row that reaches this size; 0: the store decides

	After []byte // exclusive; empty: from the beginning
	Limit int    // keys to examine; 0 asks only for a strong partition's log
	// Known holds the fingerprints that the caller has for the next keys. If there are any, the slice has no
	// values and names only the keys that differ.
	Known []uint64

	Keys [][]byte

	// Changes asks what has changed since the Bookmarks, or since Since. The caller's copy must be complete at those
	// positions. Without Bookmarks, an eventual partition only tells where its owners' histories end.
	Changes bool
	// Bookmarks are for an eventual bucket. Their stores are asked before any other.
	Bookmarks []Bookmark
	// Since is for a strong bucket: the cut of the previous slice, or zero for the first.
	Since Cut
}

// Cut is a position in the history of a strong partition.
type Cut struct {
	Incarnation uint64 `json:"incarnation"` // no version of the bucket has a higher one
	Index       uint64 `json:"index"`
	// Era and History tell whether a log still has the same entries up to Index.
	Era     uint64 `json:"era,omitempty"`
	History uint64 `json:"history,omitempty"`
	// Sum is the hash of the bucket's values at Index, or 0 if that is not known.
	Sum uint64 `json:"sum,omitempty"`
}

// Bookmark is how far a backup has read one owner of an eventual partition.
type Bookmark struct {
	Store hashring.SID `json:"store"`
	// Epoch is the partition's plan epoch. In another one, the store may have lost its place and regained it.
	Epoch uint64 `json:"epoch"`
	// Purges counts the partition's purge rounds.
	Purges uint64 `json:"purges,omitempty"`
	// Sum is a hash of the store's versions and live bytes of the bucket, or 0 if they changed while they were read.
	Sum uint64 `json:"sum,omitempty"`

	// Only a slice of Changes has the following. Run and Stamp are a HistoryPosition.
	Run   uint64 `json:"run,omitempty"`
	Stamp uint64 `json:"stamp,omitempty"`
	End   uint64 `json:"end,omitempty"` // the stamp at which the history ended, if that is later than Stamp
}

// Live counts what one bucket has in one partition.
type Live struct {
	Keys  uint64 `json:"keys"`
	Bytes uint64 `json:"bytes"` // at least those of the values
}

// Slice answers a ScanRequest.
type Slice struct {
	// Rows answer Changes with keys only, in any order. They answer Keys with one row for each of the first keys, which
	// has no value if the key is absent. Otherwise they are in key order, with their fingerprints in Gen, and a row
	// without a value must be read by its key: it differs from Known, or between the owners.
	Rows    []Row
	Missing []uint32 // ascending indexes of the fingerprints in Known that an owner did not find
	End     []byte   // the last key examined
	More    bool     // keys may follow End
	Walked  int      // keys examined, including tombstones
	Live    Live     // the most that a store has

	// Bookmarks has one for each owner of an eventual bucket that was read.
	Bookmarks []Bookmark

	// Strong buckets only. Log holds the bucket's effects after Since and up to Cut, in order. The primary has applied
	// the entries up to Applied, and Rows may reflect them.
	Log     []Row
	Cut     Cut
	Applied uint64
}

// RestoreBatch is records of a backup, to be written as a Restore of each would.
type RestoreBatch struct {
	Incarnation uint64 // that of the bucket's restore (hashring.Restore)
	Rows        []Row  // in key order, with Key, and with an Object in the form of Restore.Values
}

// Restore makes a PUT in an eventual bucket write a key's values from a backup, unless the key exists (R3). Repeating
// it is safe. The reply is OK either way.
type Restore struct {
	// Incarnation is that of the bucket's restore (hashring.Restore).
	Incarnation uint64
	// Merge lets the write replace a tombstone.
	Merge bool
	// Values has the values as siblings, oldest first. Their dots only keep that order.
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
