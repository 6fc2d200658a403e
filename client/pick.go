package client

import (
	"math/rand/v2"

	"github.com/quoratedb/quorate/protocol"
)

// pickMax bounds the candidates for one attempt. It exceeds any bucket's N and is enough to find a working
// node in a large cluster.
const pickMax = 16

// triedMax bounds the nodes a call remembers, and therefore its attempts.
const triedMax = 8

// choice holds the candidate nodes for an attempt: those of the client's zone, or else all.
type choice struct {
	n    int
	list [pickMax]*node
}

func (h *choice) add(n *node) {
	hasZone := h.n > 0 && h.list[0].inZone
	if hasZone && !n.inZone {
		return
	}
	if n.inZone && !hasZone {
		h.n = 0
	}
	if h.n < pickMax {
		h.list[h.n] = n
		h.n++
	}
}

// partitionOf returns a key's partition, using the same hash as the nodes.
func partitionOf(v *view, bucket string, key []byte, tags bool) uint32 {
	return protocol.PartitionOf(protocol.Placement(bucket, tags, key), len(v.owners))
}

// pick returns the node for the next attempt, never nil. Among usable, untried nodes it prefers the
// primary if the call needs it and its key is not hot, then an owner, then any node in the ring, then an endpoint.
func (c *Client) pick(k *call) *node {
	now := c.clock()
	if k.prefer != nil && k.attempts == 0 && k.prefer.usable(now) {
		return k.prefer
	}
	v := c.ring.Load()
	var h choice
	if v != nil && !c.cfg.NoOwnerRouting {
		if p := v.primaryOf(k); p != nil && p.usable(now) && !k.hasTried(p) && !c.hot.spreads(k, now) {
			return p
		}
		if k.keyed {
			owners := v.ownersOf(k)
			for _, n := range owners {
				if n.usable(now) && !k.hasTried(n) {
					h.add(n)
				}
			}
			if h.n > 0 {
				// A write without a context replaces what its coordinator holds, so such writes create
				// siblings if they use different coordinators. Always send them to the first usable owner.
				if k.req.Op.Writes() && k.req.ContextToken == "" {
					return h.list[0]
				}
				return h.best(now)
			}
		}
		c.others(k, v.nodes, now, &h)
		if h.n > 0 {
			return h.best(now)
		}
	}
	c.others(k, c.seeds, now, &h)
	if h.n > 0 {
		return h.best(now)
	}
	return c.lastResort(k, v)
}

// others adds the usable, untried nodes in list to h, starting at a random offset.
func (c *Client) others(k *call, list []*node, now int64, h *choice) {
	if len(list) == 0 {
		return
	}
	at := rand.IntN(len(list))
	for i := range list {
		if n := list[(at+i)%len(list)]; n.usable(now) && !k.hasTried(n) {
			h.add(n)
		}
	}
}

// lastResort picks a node when all are unusable or already tried. It prefers nodes that are not down, then
// untried ones.
func (c *Client) lastResort(k *call, v *view) *node {
	list := c.seeds
	if v != nil && !c.cfg.NoOwnerRouting {
		list = v.nodes
		if k.keyed && len(v.ownersOf(k)) > 0 {
			list = v.ownersOf(k)
		}
		if len(list) == 0 || k.nTried%2 == 1 {
			list = c.seeds // the ring's addresses may be unreachable from here
		}
	}
	best, rank := list[0], 1<<30
	at := rand.IntN(len(list))
	for i := range list {
		n := list[(at+i)%len(list)]
		r := 0
		if n.probing.Load() {
			r = 2
		}
		if k.hasTried(n) {
			r++
		}
		if r < rank {
			best, rank = n, r
		}
	}
	return best
}

// best returns the cheaper of two random candidates. This balances load without a stampede to the cheapest
// node (Mitzenmacher 2001).
func (h *choice) best(now int64) *node {
	if h.n == 1 {
		return h.list[0]
	}
	i := rand.IntN(h.n)
	j := rand.IntN(h.n - 1)
	if j >= i {
		j++
	}
	a, b := h.list[i], h.list[j]
	if b.cost(now) < a.cost(now) {
		return b
	}
	return a
}

// spare returns another usable owner for a hedge, or nil.
func (c *Client) spare(k *call, not *node) *node {
	v := c.ring.Load()
	if v == nil || c.cfg.NoOwnerRouting || !k.keyed {
		return nil
	}
	now := c.clock()
	var h choice
	for _, n := range v.ownersOf(k) {
		if n != not && n.usable(now) && !k.hasTried(n) {
			h.add(n)
		}
	}
	if h.n == 0 {
		return nil
	}
	return h.best(now)
}
