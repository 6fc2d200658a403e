package client

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

const (
	// ringEvery is the minimum interval between background ring fetches. It prevents a storm of fetches
	// while one node's ring is ahead of the others'.
	ringEvery = 100 * time.Millisecond
	// ringTimeout bounds one fetch, and ringTries the number of nodes it asks.
	ringTimeout = 2 * time.Second
	ringTries   = 3
	// ringMax bounds the ring's JSON. It fits 16,384 partitions with five replicas each.
	ringMax = 16 << 20
)

// view is an immutable routing table built from a ring.
type view struct {
	version uint64
	cluster string
	owners  [][]*node // per partition, in replica order
	primary []*node   // per partition; nil if there is none
	nodes   []*node   // all possible coordinators
	byName  map[string]*node
}

// ownersOf returns the owners of a call's key, limited to the bucket's N if that is known.
func (v *view) ownersOf(k *call) []*node {
	if len(v.owners) == 0 {
		return nil
	}
	list := v.owners[v.partition(k)]
	if k.known != nil {
		if n := int(k.known.owners.Load()); n > 0 && n < len(list) {
			return list[:n]
		}
	}
	return list
}

// Ring describes which nodes own which partitions.
type Ring struct {
	Version    uint64          `json:"ring_version"`
	Cluster    string          `json:"cluster"`
	Replicas   int             `json:"replicas"`
	Partitions []RingPartition `json:"partitions"`
	Nodes      []RingNode      `json:"nodes"`
	// RoundTripMS is the time from the answering node to its farthest peer and back. It is 0 in one room.
	RoundTripMS int64 `json:"round_trip_ms,omitempty"`
}

// RingPartition is a partition and its owners.
type RingPartition struct {
	ID       int      `json:"id"`
	Epoch    uint64   `json:"epoch"`
	Primary  string   `json:"primary"` // for strong buckets; "" until one is chosen
	Replicas []string `json:"replicas"`
}

// RingNode is one registered store and the node that runs on it.
type RingNode struct {
	Name   string `json:"name"`
	SID    string `json:"sid"`
	Zone   string `json:"zone"`
	State  string `json:"state"`
	API    string `json:"api"`
	Peer   string `json:"peer"`
	Frames string `json:"frames"` // frames address; "" if disabled
}

// noteRingVersion records the version a node reported and fetches the ring if it is newer, or has gone back.
func (c *Client) noteRingVersion(n *node, version uint64) {
	if version == 0 || c.cfg.Failover != nil {
		return
	}
	switch known := n.known.Load(); {
	case known < version:
		n.known.Store(version)
	case known > version: // a late response, or the cluster was rolled back; fetchRing can tell
		c.refreshSoon(n, 0)
		return
	}
	v := c.ring.Load()
	if v != nil && v.version >= version {
		return
	}
	c.refreshSoon(n, version)
}

// ringTimeout allows for a new connection, and for the node fetching the ring from another one first.
func (c *Client) ringTimeout() time.Duration {
	return c.trips.longest().Stretch(ringTimeout, 2*fetchTrips)
}

// refreshSoon fetches the ring in the background, at most once per ringEvery.
func (c *Client) refreshSoon(from *node, want uint64) {
	now := c.clock()
	last := c.asked.Load()
	if last != 0 && now-last < int64(ringEvery) || !c.asked.CompareAndSwap(last, max(now, 1)) {
		return
	}
	c.spawn(func() {
		ctx, cancel := context.WithTimeout(c.ctx, c.ringTimeout())
		defer cancel()
		for range ringTries {
			if err := c.refresh(ctx, from, want); err != nil {
				c.log.Debug("failed to fetch the ring", "error", err)
			}
			// refresh may have joined a fetch that started before the wanted version existed.
			if v := c.ring.Load(); v != nil && v.version >= want || !c.pause(ctx, ringEvery) {
				return
			}
		}
	})
}

// refresh fetches the ring and installs it if it is newer. Concurrent callers share one fetch. If from is
// not nil, it is asked first.
func (c *Client) refresh(ctx context.Context, from *node, want uint64) error {
	done := make(chan error, 1)
	started := c.spawn(func() {
		_, err, _ := c.flight.Do("ring", func() (any, error) {
			ctx, cancel := context.WithTimeout(c.ctx, c.ringTimeout()) // shared, so independent of the caller's context
			defer cancel()
			return nil, c.fetchRing(ctx, from, want)
		})
		done <- err
	})
	if !started {
		return ErrClosed
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err := <-done:
		return err
	}
}

// fetchRing asks up to ringTries nodes.
func (c *Client) fetchRing(ctx context.Context, from *node, want uint64) (err error) {
	c.stats.ringFetches.Add(1)
	k := &call{req: protocol.Request{Op: protocol.OpRead}}
	for range ringTries {
		if from == nil {
			from = c.pick(k)
		}
		k.try(from)
		reported := from.known.Load()
		var r *Ring
		r, err = c.askRing(ctx, from, want)
		if err == nil {
			c.takeRing(r, from, reported)
			return nil
		}
		if ctx.Err() != nil {
			return err
		}
		from = nil
	}
	return err
}

// takeRing handles a node's answer to askRing. reported is the highest version that the node had reported before.
// If its ring is older than that, the cluster was rolled back, and the versions that this client knows are void.
func (c *Client) takeRing(r *Ring, from *node, reported uint64) {
	old := c.ring.Load()
	rolledBack := false
	switch {
	case r != nil:
		rolledBack = r.Version < reported
	case old != nil: // the node has confirmed it
		rolledBack = old.version < reported
	}
	if rolledBack {
		from.known.Store(0)
	}
	if rolledBack && old != nil {
		for _, n := range old.nodes {
			n.known.Store(0)
		}
	}
	if r != nil {
		c.install(r, rolledBack)
	}
}

// askRing fetches the ring from one node. It returns nil, nil if the ring is unchanged.
func (c *Client) askRing(ctx context.Context, from *node, want uint64) (*Ring, error) {
	h := map[string]string{}
	v := c.ring.Load()
	if v != nil {
		h["If-None-Match"] = protocol.RingETag(v.version)
	}
	if want != 0 {
		h["Quorate-Ring"] = strconv.FormatUint(want, 10)
	}
	status, body, err := c.web.get(ctx, from, "/v1/cluster/ring", h, ringMax)
	switch {
	case err != nil:
		return nil, err
	case status == 304:
		return nil, nil
	case status != 200:
		return nil, parseProblem(status, body)
	}
	r := new(Ring)
	if err := json.Unmarshal(body, r); err != nil {
		return nil, fmt.Errorf("invalid ring JSON: %w", err)
	}
	c.trips.amongNodes.Store(int64(msDuration(r.RoundTripMS)))
	return r, nil
}

// install switches routing to r if it is newer, or follows a rollback. Unchanged nodes keep their statistics.
func (c *Client) install(r *Ring, rolledBack bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.ring.Load()
	if old != nil && old.cluster == r.Cluster && old.version >= r.Version && !rolledBack {
		return
	}
	if old != nil && old.cluster != r.Cluster {
		c.log.Warn("the endpoints now belong to a different cluster", "old", old.cluster, "new", r.Cluster)
	}
	v := &view{version: r.Version, cluster: r.Cluster, byName: map[string]*node{}}
	for _, x := range r.Nodes {
		if n := c.ringNode(old, &x); n != nil {
			v.byName[x.Name] = n
			v.nodes = append(v.nodes, n)
		}
	}
	for _, p := range r.Partitions {
		list := make([]*node, 0, len(p.Replicas))
		for _, name := range p.Replicas {
			if n := v.byName[name]; n != nil {
				list = append(list, n)
			}
		}
		v.owners = append(v.owners, list)
		v.primary = append(v.primary, v.byName[p.Primary])
	}
	if c.cfg.Zone != "" && !slices.ContainsFunc(v.nodes, func(n *node) bool { return n.inZone }) && old == nil {
		c.log.Warn("no node is in this client's zone", "zone", c.cfg.Zone)
	}
	c.ring.Store(v)
	c.stats.ringChanges.Add(1)
	c.dropOthers(old, v)
	c.log.Debug("ring", "version", v.version, "nodes", len(v.nodes))
}

// ringNode returns the node for a ring entry, or nil if it is retired or has no usable address.
func (c *Client) ringNode(old *view, x *RingNode) *node {
	host, _, err := net.SplitHostPort(x.API)
	if err != nil || x.State == "retired" {
		return nil
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return nil // a wildcard address cannot be dialed
	}
	inZone := c.cfg.Zone != "" && x.Zone == c.cfg.Zone
	if old != nil {
		n := old.byName[x.Name]
		sameAddresses := n != nil && n.addr == x.API && n.peer == x.Peer && n.frames == x.Frames
		if sameAddresses && n.inZone == inZone {
			return n
		}
	}
	return &node{inZone: inZone, target: target{
		name:   x.Name,
		base:   c.scheme + "://" + x.API,
		tls:    c.scheme == "https",
		addr:   x.API,
		host:   x.API,
		peer:   x.Peer,
		frames: x.Frames,
	}}
}

// dropOthers closes connections to nodes that left the ring or, for the first ring, to the endpoints. They
// are dialed again if needed.
func (c *Client) dropOthers(old, v *view) {
	if old == nil {
		if !c.cfg.NoOwnerRouting {
			for _, n := range c.seeds {
				c.link.forget(&n.target)
			}
		}
		return
	}
	for _, name := range slices.Sorted(maps.Keys(old.byName)) {
		n := old.byName[name]
		if v.byName[name] != n {
			n.gone.Store(true)
			c.link.forget(&n.target)
		}
	}
}
