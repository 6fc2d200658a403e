package httpapi

import (
	"fmt"

	"github.com/quoratedb/quorate/hashring"
)

// maxInactive limits the inactive partitions that /v1/cluster lists. Their total follows from Active.
const maxInactive = 64

// StrongHealth counts the partitions whose primary serves strong buckets.
type StrongHealth struct {
	Partitions int              `json:"partitions"` // those with a strong configuration: all, once a strong bucket has existed
	Active     int              `json:"active"`     // those with a live, active primary
	Inactive   []StrongInactive `json:"inactive"`   // the rest, up to maxInactive
}

// StrongInactive is one partition whose strong buckets are not served, and why.
type StrongInactive struct {
	ID      int     `json:"id"`
	Epoch   uint64  `json:"epoch"`
	Primary *string `json:"primary"`
	Why     string  `json:"why"`
}

// StrongHealthOf summarises the strong partitions, or returns nil if there are none. alive reports a
// store's liveness and name returns its node name.
func StrongHealthOf(r *hashring.Ring, alive func(hashring.SID) bool, name func(hashring.SID) string) *StrongHealth {
	if r == nil {
		return nil
	}
	h := &StrongHealth{Inactive: []StrongInactive{}}
	for i := range r.Partitions {
		p := &r.Partitions[i]
		if p.Strong == nil {
			continue
		}
		h.Partitions++
		why := whyInactive(p, alive)
		if why == "" {
			h.Active++
			continue
		}
		if len(h.Inactive) < maxInactive {
			row := StrongInactive{ID: i, Epoch: p.Strong.Epoch, Why: why}
			if !p.Primary.IsZero() {
				node := name(p.Primary)
				row.Primary = &node
			}
			h.Inactive = append(h.Inactive, row)
		}
	}
	if h.Partitions == 0 {
		return nil
	}
	return h
}

// whyInactive returns why a partition is not served, or "" if it is.
func whyInactive(p *hashring.Partition, alive func(hashring.SID) bool) string {
	for _, set := range p.Strong.Sets {
		up := 0
		for _, sid := range set {
			if alive(sid) {
				up++
			}
		}
		if need := hashring.Majority(len(set)); up < need {
			return fmt.Sprintf("%d of its %d members are reachable; it needs %d", up, len(set), need)
		}
	}
	switch {
	case p.Primary.IsZero():
		return "it has no primary yet"
	case !alive(p.Primary):
		return "its primary is not reachable; a new one will be chosen"
	case !p.Strong.Activated:
		return "its primary is taking over"
	}
	return ""
}
