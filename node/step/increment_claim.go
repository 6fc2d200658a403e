package step

import (
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/protocol"
)

// identified reports whether r is an increment that can safely be sent more than once.
func (r *Request) Identified() bool { return r.Op == protocol.OpIncrement && !r.StrongID.IsZero() }

// sentOnce reports whether r is a write that must not be resent if a copy may have been applied.
func (r *Request) SentOnce() bool {
	return r.Op == protocol.OpIncrement && r.StrongID.IsZero() && !plant.Is(plant.CounterResent)
}
