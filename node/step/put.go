package step

import (
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// replaces reports whether the write keeps no sibling of local.
func (r *Request) Replaces(local *version.Object) bool {
	seen := version.Object{Context: r.Context.Seen}
	_, retry := r.EarlierAttempt(local)
	return r.Restore == nil && !retry && (r.Op == protocol.OpPut && !r.HasContext || seen.Replaces(local))
}
