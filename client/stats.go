package client

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

type counters struct {
	calls, attempts, retries, noBudget atomic.Uint64
	hedges, hedgeWins                  atomic.Uint64
	ringFetches, ringChanges, downs    atomic.Uint64
}

// Stats holds the client's counters since New and its view of the nodes.
type Stats struct {
	Calls     uint64 // API calls
	Attempts  uint64 // requests sent, including hedges
	Retries   uint64 // attempts after the first
	NoBudget  uint64 // retries denied by the retry budget
	Hedges    uint64 // slow reads sent to a second node
	HedgeWins uint64 // hedges that won

	RingVersion uint64 // 0 until the ring is known
	RingFetches uint64
	RingChanges uint64
	NodesDown   uint64        // times a node was marked down
	HedgeAfter  time.Duration // current hedge delay for Get; 0 until there are enough samples
	Nodes       []NodeStats
}

// NodeStats is the client's view of one node in the ring.
type NodeStats struct {
	Name     string
	API      string
	InFlight int64
	Latency  time.Duration // moving average
	Down     bool
}

// Stats returns the current statistics, with nodes sorted by name.
func (c *Client) Stats() Stats {
	s := Stats{
		Calls:       c.stats.calls.Load(),
		Attempts:    c.stats.attempts.Load(),
		Retries:     c.stats.retries.Load(),
		NoBudget:    c.stats.noBudget.Load(),
		Hedges:      c.stats.hedges.Load(),
		HedgeWins:   c.stats.hedgeWins.Load(),
		RingFetches: c.stats.ringFetches.Load(),
		RingChanges: c.stats.ringChanges.Load(),
		NodesDown:   c.stats.downs.Load(),
		HedgeAfter:  c.slow[protocol.OpGet].get() * time.Duration(c.hedgeFactor.Load()) / 1000,
	}
	v := c.ring.Load()
	if v == nil {
		return s
	}
	s.RingVersion = v.version
	now := c.clock()
	for _, n := range v.nodes {
		s.Nodes = append(s.Nodes, NodeStats{
			Name:     n.name,
			API:      n.addr,
			InFlight: n.inFlight.Load(),
			Latency:  n.load(now),
			Down:     n.probing.Load(),
		})
	}
	slices.SortFunc(s.Nodes, func(a, b NodeStats) int { return cmp.Compare(a.Name, b.Name) })
	return s
}
