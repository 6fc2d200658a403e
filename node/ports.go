package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/buildinfo"
	"github.com/quoratedb/quorate/node/membership"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// ports holds a node's TCP listeners and advertised addresses.
type ports struct {
	api, peer                   net.Listener
	frames, redis               net.Listener // nil if disabled
	apiAddr, gossipAt, peerAddr string
	framesAddr                  string // empty if disabled
}

// openPorts runs first, so that a port in use fails the start before anything is changed.
func openPorts(cfg Config, s seams, log *slog.Logger) (p ports, err error) {
	if err := cfg.checkOptionalPorts(); err != nil {
		return p, err
	}
	if p.api, err = listen(s, "--api", cfg.API); err != nil {
		return p, err
	}
	if p.peer, err = listen(s, "--peer", cfg.Peer); err != nil {
		return p, errors.Join(err, p.api.Close())
	}
	if p.frames, err = listenIfSet(s, "--frames", cfg.Frames); err != nil {
		return p, errors.Join(err, p.close())
	}
	if p.redis, err = listenIfSet(s, "--redis", cfg.Redis); err != nil {
		return p, errors.Join(err, p.close())
	}
	host, err := ownHost(cfg, log)
	if err != nil {
		return p, errors.Join(err, p.close())
	}
	for _, a := range []struct {
		flag, bind string
		to         *string
	}{{"--api", p.api.Addr().String(), &p.apiAddr}, {"--peer", p.peer.Addr().String(), &p.peerAddr}, {"--gossip", cfg.Gossip, &p.gossipAt}} {
		if *a.to, err = advertise(cfg, a.bind, host); err != nil {
			return p, errors.Join(fmt.Errorf("%s %s: %w", a.flag, a.bind, err), p.close())
		}
	}
	if p.frames != nil {
		if p.framesAddr, err = advertise(cfg, p.frames.Addr().String(), host); err != nil {
			return p, errors.Join(fmt.Errorf("--frames %s: %w", cfg.Frames, err), p.close())
		}
	}
	return p, nil
}

// allowedHosts returns the host names accepted in HTTP requests; nil accepts any. A node on the network
// relies on that network's protection. A node on loopback can be reached by any web page opened on the
// machine, so it accepts only its own names.
func (p *ports) allowedHosts(cfg Config) []string {
	at, ok := p.api.Addr().(*net.TCPAddr)
	if len(cfg.AllowedHosts) == 0 && !(ok && at.IP.IsLoopback()) {
		return nil
	}
	names := cfg.AllowedHosts
	for _, own := range []string{cfg.API, p.apiAddr} {
		if host, _, err := net.SplitHostPort(own); err == nil {
			names = append(names[:len(names):len(names)], host)
		}
	}
	return names
}

func (p *ports) close() error { return errors.Join(p.peer.Close(), p.closeClients()) }

// closeClients closes the listeners of all front ends.
func (p *ports) closeClients() error { return errors.Join(p.api.Close(), p.closeOptional()) }

// closeOptional closes the frames and Redis listeners, if they are open.
func (p *ports) closeOptional() (err error) {
	for _, l := range []net.Listener{p.frames, p.redis} {
		if l != nil {
			err = errors.Join(err, l.Close())
		}
	}
	return err
}

// listen opens a port. Its error names the flag.
func listen(s seams, flag, addr string) (net.Listener, error) {
	l, err := s.listener(addr)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", flag, addr, err)
	}
	return l, nil
}

// listenIfSet is listen for an optional port. It returns nil if addr is empty.
func listenIfSet(s seams, flag, addr string) (net.Listener, error) {
	if addr == "" {
		return nil, nil
	}
	return listen(s, flag, addr)
}

func (n *Node) membershipConfig(p ports) membership.Config {
	times := membership.DefaultTimes()
	if n.cfg.NameWait > 0 {
		times.Name = n.cfg.NameWait
	}
	cfg := membership.Config{
		Name: n.cfg.Name, Zone: n.cfg.Zone, Version: buildinfo.Version,
		API: p.apiAddr, Gossip: p.gossipAt, Peer: p.peerAddr, Frames: p.framesAddr,
		Join: len(n.cfg.Join) > 0, Expect: n.cfg.BootstrapExpect, Partitions: n.cfg.Partitions, Replicas: n.cfg.Replicas,
		RequireTrust: n.trust != nil && n.cfg.TrustMode != protocol.TrustAccept,
		Feature:      hashring.FeatureMax, Store: n.store, OnRing: n.onRing, OnConfirmed: n.onConfirmed, OnFatal: n.fail, Log: n.log, Times: times,
		RoundTrip:  n.roundTripForCalls,
		RaftPaused: n.testing.RaftPaused, Holdings: local{n}.holdings, OnStrongChanges: n.strongChanges.Add,
		ReplaceAfter: n.cfg.ReplaceAfter, Manual: n.cfg.Rebalance == "manual", Capacity: hundredths(n.cfg.Capacity), ClusterMS: func() int64 { return n.now().Cluster.BestMS() },
	}
	if n.store != nil { // nil for a suspect store
		cfg.Spare, cfg.Room = n.store.Spare(), n.status.RoomForPlaces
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
		Control: n.control,
		Down: func(sid hashring.SID) {
			n.ready.settle(sid)
			n.clock.meet()
			n.router.tell(step.Event{Down: sid})
		},
		Up:     func(h peer.Hello) { n.router.tell(step.Event{Up: h.SID}) },
		Clocks: n.readClocks,
		Clocked: func(sid hashring.SID) {
			n.ready.settle(sid)
			n.clock.meet()
		},
		Foreign: func(h peer.Hello, addr string) { n.foreign.Meet(h.Cluster, h.Node, addr) },
		Dial:    dial,
		Gate:    n.gate(),
		Log:     n.log,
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
		Bind: n.cfg.Gossip, Advertise: advertised, Join: n.cfg.Join, OnChange: n.onView, Via: n.testing.GossipVia,
		Transport: n.seams.gossip, Log: n.log, Foreign: func(m gossip.Meta, addr string) { n.foreign.Meet(m.Cluster, m.Node, addr) }, Gate: n.gate(), RoundTrip: n.roundTrip,
	})
}
