package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/limitlog"
	"github.com/quoratedb/quorate/internal/trust"
)

// Config configures Start. Meta and Log are required.
type Config struct {
	Bind      string   // host:port for TCP and UDP; port 0: any
	Advertise string   // host:port; empty: Bind, or OwnHost if Bind is unspecified
	Join      []string // gossip addresses, retried forever; this node's own is ignored

	Meta     func() Meta     // this node's metadata; called by Start and Refresh, must be quick
	OnChange func(*View)     // called with the newest view on a separate goroutine; may block
	Ring     func() []string // gossip addresses of the ring's members, for the rejoin loop

	// Foreign, if set, is called with each refused member of another cluster and its gossip address. It
	// must be quick and must not call into this package.
	Foreign func(m Meta, addr string)

	// Gate secures streams with mutual TLS and seals packets. The zero value leaves both plain.
	Gate trust.Gate

	Transport memberlist.Transport // tests; nil: TCP and UDP at Bind
	// Via, if set, rewrites destination addresses. For tests.
	Via  func(addr string) string
	Log  *slog.Logger
	Fast bool // shorter intervals, for tests
	// RoundTrip, if set, returns the distance to the farthest peer.
	RoundTrip func() distance.RoundTrip
}

// Gossip is one running member. Besides memberlist's goroutines it runs publish, update, join and rejoin,
// which all end with Close.
type Gossip struct {
	cfg        Config
	log        *slog.Logger
	intervals  intervals
	list       *memberlist.Memberlist
	table      *table
	seeds      []*seed // Config.Join
	bound      netip.AddrPort
	advertised netip.AddrPort

	view    atomic.Pointer[View]
	viewMu  sync.Mutex    // serializes rebuild
	changed chan struct{} // table changed
	refresh chan struct{} // own metadata changed
	tried   chan struct{} // closed after the first round over Join

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	stopMu sync.Mutex // Leave before Close, never after
	closed bool
}

// intervals holds the timing of the background loops.
type intervals struct {
	updateEvery time.Duration // minimum time between two metadata updates
	joinFirst   time.Duration // back-off of the join loop
	joinMax     time.Duration
	rejoinEvery time.Duration
}

// label prefixes every packet and stream. Anything without it is dropped before parsing.
const label = "quorate-gossip-1"

// config tunes failure detection to notice a killed node in 2.3 s on average: about half a probe interval
// until it is probed, one interval for the probe to fail, and then the suspicion period. That lasts
// SuspicionMult intervals if another node confirms it, and otherwise SuspicionMaxTimeoutMult times as
// long.
//
// A failed UDP probe is retried over TCP and through two other nodes. A suspected node has 1.5 s to
// refute, which is enough even under load. ProbeTimeout is below half the interval so that the other
// nodes' nacks arrive in time. An answer counts until the interval ends, so it is the interval that must
// exceed distance.Limit.
func (g *Gossip) config() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = g.table.self.String()
	c.Label = label
	c.Delegate = g.table
	c.Events = g.table
	c.Conflict = g.table
	c.Merge, c.Alive = g.table, g.table
	c.Logger = newLogger(g.log)
	c.ProbeInterval = 500 * time.Millisecond
	c.ProbeTimeout = 200 * time.Millisecond
	c.SuspicionMult = 3
	c.SuspicionMaxTimeoutMult = 2
	c.IndirectChecks = 2
	c.AwarenessMaxMultiplier = 4
	c.GossipInterval = 100 * time.Millisecond
	c.PushPullInterval = 10 * time.Second
	c.TCPTimeout = 3 * time.Second
	c.DeadNodeReclaimTime = time.Nanosecond // a store may come back at another address
	c.EnableCompression = false             // messages are small
	c.DisableTcpPingsForNode = func(string) bool { return g.tooFarForTCPProbes(c.ProbeInterval - c.ProbeTimeout) }
	if g.cfg.Fast {
		c.ProbeInterval = 100 * time.Millisecond
		c.ProbeTimeout = 45 * time.Millisecond
		c.SuspicionMult = 5
		c.GossipInterval = 20 * time.Millisecond
		c.PushPullInterval = time.Second
	}
	return c
}

// tooFarForTCPProbes reports whether a probe over TCP, which takes two round trips or more, cannot end in the
// given time. It would then be abandoned halfway, and leave a warning in the log of a healthy node.
func (g *Gossip) tooFarForTCPProbes(within time.Duration) bool {
	return g.cfg.RoundTrip != nil && g.cfg.RoundTrip().Stretch(0, 2) > within
}

// Start opens the port, announces this node and starts joining. It fails if the port cannot be opened or
// the metadata is invalid (*FieldError), but not if peers are unreachable.
func Start(cfg Config) (*Gossip, error) {
	meta := cfg.Meta()
	ctx, cancel := context.WithCancel(context.Background())
	changed := make(chan struct{}, 1)
	g := &Gossip{
		cfg:       cfg,
		log:       cfg.Log,
		ctx:       ctx,
		cancel:    cancel,
		changed:   changed,
		refresh:   make(chan struct{}, 1),
		tried:     make(chan struct{}),
		seeds:     newSeeds(cfg.Join),
		intervals: intervals{200 * time.Millisecond, 250 * time.Millisecond, 5 * time.Second, 10 * time.Second},
		table: &table{
			self:    meta.SID,
			log:     limitlog.New(cfg.Log),
			changed: changed,
			members: map[hashring.SID]Member{},
			foreign: cfg.Foreign,
			copies:  map[string]time.Time{},
		},
	}
	if cfg.Fast {
		g.intervals = intervals{20 * time.Millisecond, 50 * time.Millisecond, 500 * time.Millisecond, 500 * time.Millisecond}
	}
	if _, err := g.table.setOwn(meta); err != nil {
		cancel()
		return nil, err
	}
	if err := g.open(); err != nil {
		cancel()
		return nil, err
	}
	g.rebuild()
	for _, loop := range []func(){g.publish, g.update, g.join, g.rejoin} {
		g.wg.Add(1)
		go func() { defer g.wg.Done(); loop() }()
	}
	return g, nil
}

func (g *Gossip) open() error {
	c := g.config()
	c.Transport = g.cfg.Transport
	own := false
	if c.Transport == nil {
		t, bound, err := listen(g.ctx, g.cfg.Bind, g.cfg.Via, g.cfg.Gate, c.Logger)
		if err != nil {
			return err
		}
		c.Transport = t
		g.bound = bound
		own = true
		if err := g.setAdvertise(c); err != nil {
			return errors.Join(err, t.Shutdown())
		}
	}
	list, err := memberlist.Create(c)
	if err != nil {
		err = fmt.Errorf("gossip: %w", err)
		if own {
			err = errors.Join(err, c.Transport.Shutdown())
		}
		return err
	}
	g.list = list
	n := list.LocalNode()
	if ip, ok := netip.AddrFromSlice(n.Addr); ok {
		g.advertised = netip.AddrPortFrom(ip.Unmap(), n.Port)
	}
	return nil
}

// setAdvertise tells memberlist which address others see.
func (g *Gossip) setAdvertise(c *memberlist.Config) error {
	adv := g.cfg.Advertise
	if adv == "" {
		adv = g.bound.String()
		if Unspecified(adv) {
			host, _, err := OwnHost(g.ctx, g.cfg.Join)
			if err != nil {
				return err
			}
			adv = net.JoinHostPort(host, strconv.Itoa(int(g.bound.Port())))
		}
	}
	addrs, err := resolve(g.ctx, adv)
	if err != nil {
		return fmt.Errorf("advertised gossip address: %w", err)
	}
	if addrs[0].Addr().IsUnspecified() {
		return fmt.Errorf("advertised gossip address %s: others cannot reach an unspecified address", adv)
	}
	c.AdvertiseAddr, c.AdvertisePort = addrs[0].Addr().String(), int(addrs[0].Port())
	if c.AdvertisePort == 0 {
		c.AdvertisePort = int(g.bound.Port())
	}
	return nil
}

// View returns the newest view, which is never nil.
func (g *Gossip) View() *View { return g.view.Load() }

// Addr returns the advertised address.
func (g *Gossip) Addr() string { return g.advertised.String() }

// JoinTried returns a channel that is closed once every --join address has been tried and View shows the
// result. Until then, a view without a cluster proves nothing.
func (g *Gossip) JoinTried() <-chan struct{} { return g.tried }

// Copies returns other peer addresses that were recently gossiped with this node's store id. Each is
// either a running copy of the data directory or this store's former address.
func (g *Gossip) Copies() []string { return g.table.copiesNow() }

// HealthScore is 0 while this node's probes are answered in time. memberlist raises it when they are not,
// which suggests that this node is slow itself, and then waits longer before it suspects others.
func (g *Gossip) HealthScore() int { return g.list.GetHealthScore() }

// Port returns the TCP and UDP port.
func (g *Gossip) Port() int { return int(g.bound.Port()) }

// Refresh calls Config.Meta and announces any change. Calls in quick succession are coalesced. A new
// cluster id takes effect locally at once.
func (g *Gossip) Refresh() {
	changed, err := g.table.setOwn(g.cfg.Meta())
	if err != nil {
		g.log.Error("gossip: invalid metadata, keeping the previous version", "error", err)
		return
	}
	if changed {
		g.table.notify() // a new cluster id may hide members
		select {
		case g.refresh <- struct{}{}:
		default:
		}
	}
}

// publish rebuilds the view after each change and calls OnChange.
func (g *Gossip) publish() {
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.changed:
		}
		v := g.rebuild()
		if g.cfg.OnChange != nil {
			g.cfg.OnChange(v)
		}
	}
}

func (g *Gossip) rebuild() *View {
	g.viewMu.Lock()
	defer g.viewMu.Unlock()
	v := g.table.view(time.Now())
	g.view.Store(v)
	return v
}

// update broadcasts this node's metadata, at most once per updateEvery.
func (g *Gossip) update() {
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.refresh:
		}
		if err := g.list.UpdateNode(g.intervals.updateEvery); err != nil {
			g.log.Debug("gossip: metadata broadcast has not finished", "error", err)
		}
		if !g.wait(g.intervals.updateEvery) {
			return
		}
	}
}

// wait sleeps for d. It returns false if the node stops first.
func (g *Gossip) wait(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-g.ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

// Leave announces a planned stop and waits up to about timeout for the broadcast.
func (g *Gossip) Leave(timeout time.Duration) error {
	g.stopMu.Lock()
	defer g.stopMu.Unlock()
	if g.closed {
		return nil
	}
	g.cancel() // no update or join may follow the announcement
	g.wg.Wait()
	if err := g.table.setLeaving(); err != nil {
		return err
	}
	if err := g.list.UpdateNode(timeout / 2); err != nil {
		g.log.Debug("gossip: leaving before the announcement was fully broadcast", "error", err)
	}
	return g.list.Leave(timeout / 2)
}

// Close stops gossiping. Unless Leave was called first, the other nodes will see this one as dead.
func (g *Gossip) Close() error {
	g.stopMu.Lock()
	defer g.stopMu.Unlock()
	if g.closed {
		return nil
	}
	g.closed = true
	g.cancel()
	err := g.list.Shutdown()
	g.wg.Wait()
	if err != nil && !errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("gossip: %w", err)
	}
	return nil
}
