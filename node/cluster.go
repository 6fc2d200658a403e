package node

import (
	"context"
	"maps"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/buildinfo"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/membership"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

func (n *Node) membershipConfig(p ports) membership.Config {
	times := membership.DefaultTimes()
	if n.cfg.NameWait > 0 {
		times.Name = n.cfg.NameWait
	}
	cfg := membership.Config{
		Name:     n.cfg.Name,
		Zone:     n.cfg.Zone,
		Version:  buildinfo.Version,
		Capacity: hundredths(n.cfg.Capacity),

		API:    p.apiAddr,
		Gossip: p.gossipAt,
		Peer:   p.peerAddr,
		Frames: p.framesAddr,

		Join:         len(n.cfg.Join) > 0,
		Expect:       n.cfg.BootstrapExpect,
		Partitions:   n.cfg.Partitions,
		Replicas:     n.cfg.Replicas,
		RequireTrust: n.trust != nil && n.cfg.TrustMode != protocol.TrustAccept,
		ReplaceAfter: n.cfg.ReplaceAfter,
		Manual:       n.cfg.Rebalance == "manual",
		Times:        times,

		Store:      n.store,
		Holdings:   local{n}.holdings,
		ClusterMS:  local{n}.ClusterMS,
		RoundTrip:  n.roundTripForCalls,
		RaftPaused: n.testing.RaftPaused,

		OnRing:          n.onRing,
		OnConfirmed:     n.onConfirmed,
		OnStrongChanges: n.strongChanges.Add,
		OnFatal:         n.fail,
		Log:             n.log,
	}
	if n.store != nil { // nil for a suspect store
		cfg.Spare = n.store.Spare()
		cfg.Room = n.status.RoomForPlaces
		cfg.Reaches = n.reaches
	}
	if n.seams.membership != nil {
		n.seams.membership(&cfg)
	}
	return cfg
}

func (n *Node) peerConfig() peer.Config {
	dial := n.seams.dial
	if dial == nil {
		dial = n.testing.PeerDialer()
	}
	return n.membership.PeerHooks(peer.Config{
		Self:    func() peer.Hello { return n.membership.Hello(hashring.FeatureMin, hashring.FeatureMax) },
		Deliver: n.router.deliver,
		Loop:    n.loop,
		Control: n.control,
		Down: func(sid hashring.SID) {
			n.ready.settle(sid)
			n.clock.meet()
			n.router.tell(step.PeerDown(sid))
		},
		Up:     func(h peer.Hello) { n.router.tell(step.PeerUp(h.SID)) },
		Clocks: n.readClocks,
		Clocked: func(sid hashring.SID) {
			n.ready.settle(sid)
			n.clock.meet()
		},
		Foreign:    func(h peer.Hello, addr string) { n.foreign.Meet(h.Cluster, h.Node, addr) },
		Unfinished: intake.New(n.budget.Peers, nil),
		Dial:       dial,
		Gate:       n.gate(),
		Log:        n.log,
	})
}

// control serves control calls from other nodes.
func (n *Node) control(ctx context.Context, from peer.Hello, method string, payload []byte) ([]byte, error) {
	if answer, handled, err := n.status.Serve(ctx, method, payload); handled {
		return answer, err
	}
	return n.membership.Control(ctx, from, method, payload)
}

func (n *Node) gossipConfig(p ports) gossip.Config {
	advertised := "" // empty advertises the bind address
	if n.cfg.Advertise != "" || gossip.Unspecified(n.cfg.Gossip) {
		advertised = p.gossipAt
	}
	return n.membership.GossipHooks(gossip.Config{
		Bind:      n.cfg.Gossip,
		Advertise: advertised,
		Join:      n.cfg.Join,
		OnChange:  n.onView,
		Via:       n.testing.GossipVia,
		Transport: n.seams.gossip,
		Log:       n.log,
		Foreign:   func(m gossip.Meta, addr string) { n.foreign.Meet(m.Cluster, m.Node, addr) },
		Gate:      n.gate(),
		RoundTrip: n.roundTrip,
	})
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
		n.router.tell(&step.View{Alive: alive})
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
		n.router.tell(step.RingChanged{Ring: n.ring.Load()})
	}
}

// onConfirmed lets the store answer as an owner, now that the cluster has accepted this start (D6).
func (n *Node) onConfirmed() {
	n.ready.mu.Lock()
	n.ready.confirmed = true
	n.ready.mu.Unlock()
	n.router.tell(step.Confirmed{})
}
