package guard

import (
	"time"

	"github.com/quoratedb/quorate/internal/access"
)

// Stats holds a guard's counters since the process started. It is plain data because the Go client links
// this package, through node/frames, and must not need a metrics library.
type Stats struct {
	Served    map[string]uint64        // requests admitted, by caller
	ExpiresIn map[string]time.Duration // by caller, for tokens that expire; negative once they have
	Refused   map[access.Reason]uint64
}

// Stats returns a copy of the counters.
func (g *Guard) Stats() Stats {
	s := Stats{map[string]uint64{}, map[string]time.Duration{}, map[access.Reason]uint64{}}
	callers := []*Caller{g.admin, g.anonymous}
	for _, c := range g.current().byName {
		callers = append(callers, c)
	}
	for _, c := range callers {
		s.Served[c.who] = c.served.Load()
		if at := c.token.ExpiresMS; at != 0 {
			s.ExpiresIn[c.who] = time.UnixMilli(at).Sub(g.cfg.Now())
		}
	}
	for r := range g.refused {
		s.Refused[access.Reason(r)] = g.refused[r].Load()
	}
	return s
}
