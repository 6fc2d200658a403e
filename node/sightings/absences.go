// Package sightings remembers, for operators, what a node has seen of other nodes: when they went down, when
// they came back, and which other clusters have made contact. Gossip knows only the present. No decision of
// the cluster depends on these records.
package sightings

import (
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
)

// Absence describes a store that gossip sees as down.
type Absence struct {
	SID     hashring.SID `json:"sid"`
	Since   time.Time    `json:"-"`
	AgoMS   int64        `json:"ago_ms"`            // Since as an age, because other nodes' clocks differ
	Stopped bool         `json:"stopped,omitempty"` // it announced its shutdown
}

// absencesMax bounds the list. The oldest entries are dropped first.
const absencesMax = 1024

// Absences records when stores went down, because gossip forgets dead members after an hour. The zero value
// is ready, and safe for concurrent use.
type Absences struct {
	mu   sync.Mutex
	list []Absence // by Since
}

// Observe takes note of a new view.
func (a *Absences) Observe(view *gossip.View) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range view.Members {
		m := &view.Members[i]
		down := m.State != gossip.Alive
		at := slices.IndexFunc(a.list, func(x Absence) bool { return x.SID == m.SID })
		if at >= 0 && down && a.list[at].Since.Equal(m.Since) {
			continue // already recorded
		}
		if at >= 0 {
			a.list = slices.Delete(a.list, at, at+1)
		}
		if down {
			a.list = append(a.list, Absence{SID: m.SID, Since: m.Since, Stopped: m.State == gossip.Left})
		}
	}
	slices.SortStableFunc(a.list, func(x, y Absence) int { return x.Since.Compare(y.Since) })
	a.list = a.list[max(0, len(a.list)-absencesMax):]
}

// All returns the stores that are down, the longest absent first.
func (a *Absences) All() []Absence {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := slices.Clone(a.list)
	for i := range all {
		all[i].AgoMS = time.Since(all[i].Since).Milliseconds()
	}
	return all
}
