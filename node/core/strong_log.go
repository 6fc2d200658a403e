package core

import "github.com/quoratedb/quorate/quorum/strong"

// StrongLog describes the end of this store's log of a strong partition, for an operator who must choose
// among the surviving copies.
type StrongLog struct {
	Last   strong.Position
	Commit uint64 // the highest index known here to be committed
	Full   bool   // the log is intact and the store is not suspect
}

// StrongLog describes the log of partition p. It returns false if the store has none.
func (c *Core) StrongLog(p uint32) (StrongLog, bool) {
	sp := c.strong.parts[p]
	if sp == nil || sp.r == nil {
		return StrongLog{}, sp != nil && sp.broken
	}
	st := sp.r.Status()
	return StrongLog{Last: st.Last, Commit: st.Commit, Full: !st.Suspect}, true
}
