package core

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// checkRestore returns why a strong partition cannot take a restoring write, or OK.
func checkRestore(r *step.Restore, b *hashring.Bucket) (protocol.Code, string) {
	switch {
	case r == nil:
	case len(r.Values.Siblings) != 1 || !r.Values.Counter().Sum().Fits():
		return protocol.InvalidArgument, "a key of a strong bucket holds one value, which, as a counter, fits 64 bits"
	case b.Restore.Incarnation < r.Incarnation: // its versions could repeat old ones (R5)
		return protocol.Starting, "the primary does not know of the restore yet"
	}
	return protocol.OK, ""
}
