package step

import (
	"github.com/quoratedb/quorate/quorum/strong"
)

// StrongLog describes the end of this store's log of a strong partition, for an operator who must choose
// among the surviving copies.
type StrongLog struct {
	Last   strong.Position
	Commit uint64 // the highest index known here to be committed
	Full   bool   // the log is intact and the store is not suspect
}
