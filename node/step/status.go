package step

import (
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// StrongLog describes the end of this store's log of a strong partition, for an operator who must choose
// among the surviving copies.
type StrongLog struct {
	Last   strong.Position
	Commit uint64 // the highest index known here to be committed
	Full   bool   // the log is intact and the store is not suspect
}

// LogEnds converts the ends of strong logs, by partition, to the form in which nodes report them.
func LogEnds(logs map[uint32]StrongLog) map[uint32]protocol.LogEnd {
	ends := make(map[uint32]protocol.LogEnd, len(logs))
	for p, log := range logs {
		ends[p] = protocol.LogEnd{Epoch: log.Last.Epoch, Index: log.Last.Index, Commit: log.Commit, Intact: log.Full}
	}
	return ends
}
