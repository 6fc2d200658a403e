package step

import (
	"github.com/quoratedb/quorate/quorum/version"
)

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
