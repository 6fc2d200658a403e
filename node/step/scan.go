package step

// A backup reads a partition in slices (docs/design/2026-12-25-backup.md). This file asks the stores and
// compares their replies; slice.go and strong_slice.go read a slice.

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
	// Era and History tell whether a log still has the same entries up to Index: see eraAt and inHistory.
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
