package converge

import "github.com/quoratedb/quorate/hashring"

// Compare requests new, thorough exchanges of p with peer. The function that it returns reports whether all of them are
// complete. That function also renews a request which a change of the ring or of liveness has voided.
func (c *Converger) Compare(p uint32, peer hashring.SID) (complete func() bool) {
	tickets := c.repair.wantExchange(p, peer)
	return func() bool {
		if c.repair.lapsed(tickets) {
			tickets = c.repair.wantExchange(p, peer)
		}
		tickets = c.repair.wantMissing(tickets)
		return c.repair.exchangesMet(tickets)
	}
}

// Comparing reports whether this store is leading an exchange of p now.
func (c *Converger) Comparing(p uint32) bool { return c.repair.leadsIn(p) }

// AfterEachExchange has ended called whenever an exchange that this shard leads has ended.
func (c *Converger) AfterEachExchange(ended func(p uint32)) { c.afterExchange = ended }

// isPurging reports whether a routine exchange of p would mostly find the tombstones that the owners are dropping now.
func (c *repairer) isPurging(p uint32) bool { return c.Mono() < c.Partition(p).PurgingUntil }
