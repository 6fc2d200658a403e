package node

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/status"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// readyWait is how long /readyz waits for members that neither answer nor are
// found down.
const readyWait = 5 * time.Second

// readiness remembers what /readyz needs.
type readiness struct {
	mu        sync.Mutex
	known     time.Time             // when the ring was first known
	settled   map[hashring.SID]bool // reached, or found down
	confirmed bool
}

func (r *readiness) settle(sid hashring.SID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.settled == nil {
		r.settled = map[hashring.SID]bool{}
	}
	r.settled[sid] = true
}

func (n *Node) alive(sid hashring.SID) bool {
	v := n.view.Load()
	return v != nil && v.Alive(sid)
}

// seenDead reports whether gossip knows the store and considers it dead.
func (n *Node) seenDead(sid hashring.SID) bool {
	v := n.view.Load()
	if v == nil {
		return false
	}
	_, known := v.Member(sid)
	return known && !v.Alive(sid)
}

func (n *Node) aliveCount() int {
	count := 0
	if v := n.view.Load(); v != nil {
		for _, m := range v.Members {
			if v.Alive(m.SID) {
				count++
			}
		}
	}
	return count
}

// onView passes gossip's liveness view to the shards.
func (n *Node) onView(v *gossip.View) {
	n.view.Store(v)
	n.away.Observe(v)
	n.incidents.Observe(n.log, v, time.Now())
	alive := make(map[hashring.SID]bool, len(v.Members)+1)
	for _, m := range v.Members {
		alive[m.SID] = v.Alive(m.SID)
	}
	alive[n.self] = true
	n.clock.meet()                       // a member may have been found down
	if !maps.Equal(alive, n.lastAlive) { // otherwise only metadata has changed
		n.lastAlive = alive
		n.router.tell(step.Event{View: &step.View{Alive: alive}})
	}
	n.membership.OnView(v)
}

// onRing passes a new, already saved ring to the shards.
func (n *Node) onRing(ring *hashring.Ring) {
	n.ring.Store(ring)
	n.ready.mu.Lock()
	first := ring.HasRing() && n.ready.known.IsZero()
	if first {
		n.ready.known = time.Now()
	}
	n.ready.mu.Unlock()
	if first {
		for _, ignored := range n.ignored(ring) {
			n.log.Warn("a setting is ignored: " + ignored)
		}
	}
	n.compareClocks()
	n.tellRing()
}

// tellRing gives the shards the ring, which lets them serve, provided the cluster time has settled.
func (n *Node) tellRing() {
	if n.clock.settled.Load() {
		n.router.tell(step.Event{Ring: n.ring.Load()})
	}
}

// unreached returns the members that were neither reached nor found down, and how long the ring has been
// known.
func (n *Node) unreached(ring *hashring.Ring) (names []string, waited time.Duration) {
	n.ready.mu.Lock()
	defer n.ready.mu.Unlock()
	for i := range ring.Stores {
		st := &ring.Stores[i]
		if st.SID != n.self && st.State != hashring.StoreRetired && !n.ready.settled[st.SID] && !n.seenDead(st.SID) {
			names = append(names, st.Node)
		}
	}
	return names, time.Since(n.ready.known)
}

// ignored describes the explicit settings that differ from the cluster's. They are not errors:
// configuration files contain them for whichever node creates the cluster.
func (n *Node) ignored(ring *hashring.Ring) (out []string) {
	for _, k := range []struct {
		key       string
		own, ring int
	}{{"partitions", n.cfg.Partitions, len(ring.Partitions)}, {"replicas", n.cfg.Replicas, ring.Replicas}} {
		if from := n.cfg.Origin[k.key]; k.own != k.ring && from != "" && from != "default" {
			out = append(out, fmt.Sprintf("%s is %d (from %s), but the cluster was created with %d", k.key, k.own, from, k.ring))
		}
	}
	return out
}

// onConfirmed lets the store answer as an owner, now that the cluster has accepted this start (D6).
func (n *Node) onConfirmed() {
	n.ready.mu.Lock()
	n.ready.confirmed = true
	n.ready.mu.Unlock()
	n.router.tell(step.Event{Confirmed: true})
}

// NotReady returns the first check of /readyz that fails, with its reason, or "" if the node is ready.
func (n *Node) NotReady() string {
	for _, c := range (backend{n}).Ready() {
		if !c.OK {
			return c.Name + ": " + c.Detail
		}
	}
	return ""
}

// Ready returns the readiness checks.
func (b backend) Ready() []protocol.Check {
	n := b.n
	ring := n.ring.Load()
	if ring == nil || !ring.HasRing() {
		return []protocol.Check{{Name: "ring", Detail: n.membership.Progress()}}
	}
	missing, waited := n.unreached(ring)
	late := waited > readyWait
	n.ready.mu.Lock()
	defer n.ready.mu.Unlock()
	checks := []protocol.Check{{Name: "ring", OK: true, Detail: fmt.Sprintf("version %d", ring.Version)},
		{Name: "members", OK: len(missing) == 0 || late, Detail: "every member has been reached or found down"},
		{Name: "registered", OK: n.ready.confirmed || late, Detail: "this start is known to the cluster"},
		{Name: "accepted", OK: true, Detail: "the other nodes accept this node's store"},
		{Name: "store", OK: true, Detail: "all of its replicas are full"}}
	if len(missing) > 0 {
		checks[1].Detail = fmt.Sprintf("not reached yet: %v", missing)
	}
	if !n.ready.confirmed {
		checks[2].Detail = status.NoteNotConfirmed
	}
	if why := n.status.Refused(ring.State); why != "" {
		checks[3].OK, checks[3].Detail = false, "the other nodes refuse this node's store, so it serves nothing: "+why
	}
	if building, owned := ring.Owned(n.self); building > 0 {
		checks[4].Detail = admin.BuildingNote(building, owned)
	}
	if n.space.low.Load() {
		checks = append(checks, protocol.Check{Name: "disk", OK: true, Detail: status.NoteDiskFull})
	}
	for _, ignored := range n.ignored(ring) {
		checks = append(checks, protocol.Check{Name: "configuration", OK: true, Detail: "a setting is ignored: " + ignored})
	}
	if others := n.foreign.List(); len(others) > 0 {
		checks = append(checks, foreignCheck(others))
	}
	return checks
}

// foreignCheck names the other clusters that the node has encountered. It never makes the node unready, because
// the node's own cluster is unaffected.
func foreignCheck(others []protocol.ForeignCluster) protocol.Check {
	var names []string
	for _, c := range others {
		names = append(names, fmt.Sprintf("%s (node %s at %s)", c.Cluster, c.Node, c.Address))
	}
	const detail = "this node refuses nodes of another cluster that contacted it or are listed in --join: "
	return protocol.Check{Name: "other clusters", OK: true, Detail: detail + strings.Join(names, ", ")}
}
