package node

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/status"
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

// unreached returns the members that were neither reached nor found down, and how long the ring has been
// known.
func (n *Node) unreached(ring *hashring.Ring) (names []string, waited time.Duration) {
	n.ready.mu.Lock()
	defer n.ready.mu.Unlock()
	for i := range ring.Stores {
		st := &ring.Stores[i]
		isOther := st.SID != n.self && st.State != hashring.StoreRetired
		if isOther && !n.ready.settled[st.SID] && !n.seenDead(st.SID) {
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
		if k.own != k.ring && n.cfg.isExplicit(k.key) {
			from := n.cfg.Origin[k.key]
			out = append(out, fmt.Sprintf("%s is %d (from %s), but the cluster was created with %d", k.key, k.own, from, k.ring))
		}
	}
	return out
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

	members := protocol.Check{Name: "members", OK: true, Detail: "every member has been reached or found down"}
	if len(missing) > 0 {
		members.OK = late
		members.Detail = fmt.Sprintf("not reached yet: %v", missing)
	}
	registered := protocol.Check{Name: "registered", OK: true, Detail: "this start is known to the cluster"}
	if !n.ready.confirmed {
		registered.OK = late
		registered.Detail = status.NoteNotConfirmed
	}
	accepted := protocol.Check{Name: "accepted", OK: true, Detail: "the other nodes accept this node's store"}
	if why := n.status.Refused(ring.State); why != "" {
		accepted.OK = false
		accepted.Detail = "the other nodes refuse this node's store, so it serves nothing: " + why
	}
	filled := protocol.Check{Name: "store", OK: true, Detail: "all of its replicas are full"}
	if building, owned := ring.Owned(n.self); building > 0 {
		filled.Detail = admin.BuildingNote(building, owned)
	}
	hasRing := protocol.Check{Name: "ring", OK: true, Detail: fmt.Sprintf("version %d", ring.Version)}
	checks := []protocol.Check{hasRing, members, registered, accepted, filled}

	// The rest only informs.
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
