// Package node is the composition root. It connects the store, the shards, membership, gossip and the
// front ends, and fixes the order in which they start and stop.
package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/limitlog"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/membership"
	"github.com/quoratedb/quorate/node/metrics"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/node/proposals"
	"github.com/quoratedb/quorate/node/sightings"
	"github.com/quoratedb/quorate/node/status"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store"
	"github.com/quoratedb/quorate/node/testswitch"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Node is one running node.
type Node struct {
	cfg      Config
	log      *slog.Logger
	seams    seams
	testing  *testswitch.Switches
	self     hashring.SID
	began    time.Time
	farthest farthestPeer

	trust        *trust.Dir             // nil without --trust
	plainAtStart bool                   // see acceptsPlain; applies until a ring is known
	trustProblem atomic.Pointer[string] // why the last reload failed, or nil
	store        *store.Store
	peers        *peer.Transport
	gossip       *gossip.Gossip
	membership   *membership.Lifecycle
	router       *router
	commit       *committer
	proposer     *proposals.Proposer
	status       *status.Collector
	registry     *prometheus.Registry
	apiAddr      string

	framesAddr string
	clients    *gate.Gate
	maxConns   clientConns

	ring      atomic.Pointer[hashring.Ring]
	view      atomic.Pointer[gossip.View]
	lastAlive map[hashring.SID]bool // the view last sent to the shards; used only by onView
	ready     readiness
	quorumAt  atomic.Pointer[time.Time] // when this node last reached a quorum; nil: never
	away      sightings.Absences
	incidents sightings.IncidentLog
	clock     *clusterClock
	space     space

	foreign       sightings.ForeignClusters
	strongChanges metrics.StrongChanges

	cancel   context.CancelFunc
	stopData chan struct{}  // stops shards and loaders
	stopDisk chan struct{}  // then the committer
	data     sync.WaitGroup // shards, loaders, prefetch readers
	disk     sync.WaitGroup // the committer
	rest     sync.WaitGroup // everything else
	done     chan error
	fatal    sync.Once
	stopping atomic.Bool
}

// Start opens the data directory and starts a node. It returns once all ports are served, which may be
// before /readyz reports the node ready.
func Start(ctx context.Context, cfg Config, log *slog.Logger) (*Node, error) {
	return startOn(ctx, seams{}, cfg, log)
}

// startOn is Start on a given network.
func startOn(ctx context.Context, s seams, cfg Config, log *slog.Logger) (*Node, error) {
	n, err := startOnce(ctx, s, cfg, log)
	if err == nil || !Recoverable(err) {
		return n, err
	}
	if err := setAside(ctx, s, cfg, log, err); err != nil {
		return nil, err
	}
	return startOnce(ctx, s, cfg, log)
}

func newNode(s seams, cfg Config, log *slog.Logger) (*Node, error) {
	switches, err := testswitch.New(cfg.testingSettings())
	if err != nil {
		return nil, err
	}
	return &Node{
		cfg:      cfg,
		log:      log,
		seams:    s,
		testing:  switches,
		began:    monotonicOrigin(time.Now()),
		clock:    newClusterClock(),
		stopData: make(chan struct{}),
		stopDisk: make(chan struct{}),
		done:     make(chan error, 1),
	}, nil
}

func startOnce(ctx context.Context, s seams, cfg Config, log *slog.Logger) (*Node, error) {
	n, err := newNode(s, cfg, log)
	if err != nil {
		return nil, err
	}
	ctx, n.cancel = context.WithCancel(context.WithoutCancel(ctx))
	if err := n.start(ctx); err != nil {
		return nil, errors.Join(err, n.undo())
	}
	return n, nil
}

// start builds the components in dependency order, the client ports last.
func (n *Node) start(ctx context.Context) (err error) {
	if err = n.openTrust(); err != nil {
		return err
	}
	var ports ports
	if ports, err = openPorts(n.cfg, n.seams, n.log); err != nil {
		return err
	}
	options := store.Options{OtherFiles: otherFiles, Reserve: n.cfg.DiskReserve}
	files, err := options.FilesLeft()
	if err == nil {
		n.store, err = store.Open(n.cfg.Data, options)
	}
	if err != nil {
		return errors.Join(err, ports.close())
	}
	n.maxConns = shareFiles(files, ports.frames != nil, ports.redis != nil)
	n.self = n.store.Identity().SID
	n.router = &router{self: n.self}
	n.router.striped.Ring, n.router.striped.Shards = n.ring.Load, backend{n}.ask
	n.router.striped.RoundTrip = n.roundTrip
	time.Sleep(version.ResumeAfter(n.store.HLCBound(), n.readClocks().Wall)) // 250 ms at most
	n.buildShards()
	n.status = &status.Collector{Name: n.cfg.Name, Store: n.self, HotKeyMode: n.cfg.HotKeys, Local: local{n}}
	n.membership = membership.New(n.membershipConfig(ports))
	n.status.Membership = n.membership
	if err = n.loadTrustMode(n.store); err != nil {
		return errors.Join(err, ports.close())
	}
	n.registry = metrics.NewRegistry(local{n}.scrape)
	n.openGate(backend{n}, n.registry) // before the peers, which may ask what it has served
	n.peers = peer.New(ports.peer, n.peerConfig())
	n.router.send = n.peers.Send
	n.status.Peers = n.peers
	n.runShards()
	if err = n.membership.Open(n.peers, n.peers.Raft(), filepath.Join(n.cfg.Data, "raft")); err != nil {
		return errors.Join(raftError(err), ports.closeClients())
	}
	if n.gossip, err = gossip.Start(n.gossipConfig(ports)); err != nil {
		return errors.Join(fmt.Errorf("--gossip %s: %w", n.cfg.Gossip, err), ports.closeClients())
	}
	if err = n.membership.Start(n.gossip); err != nil {
		return errors.Join(err, ports.closeClients())
	}
	n.watchSpace() // before the first client
	n.rest.Go(func() { n.watch(ctx) })
	n.rest.Go(func() { n.watchQuorum(ctx) })
	n.rest.Go(func() { n.proposer.Run(ctx) })
	n.rest.Go(func() { n.testing.Follow(ctx, n.log) })
	n.rest.Go(func() { n.followTrust(ctx, n.completeTrust) })
	n.serveFrames(&ports)
	n.serveRedis(&ports)
	n.apiAddr = ports.api.Addr().String()
	n.serveHTTP(&ports, n.store.Identity(), reportingBackend{backend{n}, n.status}, n.registry)
	return nil
}

func (n *Node) shardCount() int {
	if n.cfg.Shards > 0 {
		return n.cfg.Shards
	}
	return runtime.GOMAXPROCS(0)
}

// hintAge converts the setting for the core, where a negative age means no limit.
func (n *Node) hintAge() time.Duration {
	if n.cfg.HintAge == 0 {
		return -1
	}
	return n.cfg.HintAge
}

func (n *Node) buildShards() {
	count := n.shardCount()
	boot := seeded().Uint64()
	n.commit = newCommitter(count, n.syncer(), n.router, n.fail)
	n.proposer = proposals.New(proposals.Config{Propose: n.propose, Ring: n.ring.Load, Decided: n.router.decided, Log: n.log})
	for i := range count {
		identity := n.store.Identity()
		cfg := step.Config{Self: n.self, Shard: i, Shards: count, Rand: seeded(), Boot: boot, HLCBound: n.store.HLCBound(), HintBytes: n.cfg.HintBytesMax / int64(count), HintAge: n.hintAge(),
			Starts: identity.Boot, Nonce: identity.Nonce(),
			RepairOff: n.testing.RepairOff(), RepairTarget: n.cfg.RepairTarget, RepairFloor: n.cfg.RepairFloor, RepairCeiling: n.cfg.RepairCeiling,
			ScrubEvery: n.cfg.ScrubEvery, Strong: strong.Options{Lease: n.cfg.StrongLease},
			Hot: hotModes[n.cfg.HotKeys], HotRate: float64(n.cfg.HotKeyRate),
			// A quarter of the request slots and memory of one front end.
			KeyWrites: min(max(minKeyWrites, n.cfg.MaxInFlight/4), step.MaxKeyWrites),
			WaitCount: max(1, n.cfg.MaxInFlight/4/count), WaitBytes: gate.DefaultMemory / 8 / count}
		n.router.shards = append(n.router.shards, newShard(cfg, n.store, n.router, n.commit, n.now, n.wantRing, n.proposer.Add, n.sendReports))
	}
}

// hotModes maps the values of --hot-keys to the shards' modes.
var hotModes = map[string]step.HotMode{"relieve": step.HotRelieve, "watch": step.HotWatch, "off": step.HotOff}

func (n *Node) runShards() {
	for _, s := range n.router.shards {
		n.data.Go(func() { s.run(n.stopData) })
		n.data.Go(func() { s.load(n.store, n.stopData) })
		for range prefetchReaders {
			n.data.Go(func() { s.prefetch.read(n.stopData) })
		}
	}
	n.disk.Go(func() { n.commit.run(n.stopDisk) })
}

// wantRing is called by a shard when a peer knows a newer ring.
func (n *Node) wantRing(version uint64, from hashring.SID) { n.membership.Want(version, from) }

// sendReports passes a shard's reports on to the Raft leader.
func (n *Node) sendReports(reports []strong.Report) { n.membership.Report(reports) }

// propose commits a ring command for the shards.
func (n *Node) propose(ctx context.Context, c hashring.Command) (*hashring.State, error) {
	return n.membership.Propose(ctx, c)
}

// APIAddr returns the listen address of the HTTP API.
func (n *Node) APIAddr() string { return n.apiAddr }

// Done delivers the first fatal error, such as a failed write or sync (D2), a rolled-back store (D6) or a
// node name that is taken.
func (n *Node) Done() <-chan error { return n.done }

// fail reports the first fatal error. The receiver is expected to stop the node.
func (n *Node) fail(err error) {
	n.fatal.Do(func() { n.done <- err })
}

// watch handles store failures and periodically checks clocks, free space and lost records.
func (n *Node) watch(ctx context.Context) {
	tick := time.NewTicker(spaceEvery)
	defer tick.Stop()
	limited := limitlog.New(n.log)
	for {
		select {
		case err := <-n.store.Fatal():
			n.fail(n.markIfDamaged(err))
		case d := <-n.store.Damaged():
			n.rest.Go(func() { n.stopForDamage(ctx, d) })
		case err := <-n.store.DamagedValues():
			limited.Warn("damaged value", "a stored value fails its checksum: check the disk and memory", "err", err)
		case <-n.clock.met:
			n.measureDistance()
			if n.compareClocks() {
				n.tellRing()
			}
		case <-tick.C:
			n.clock.meet()
			n.watchSpace()
			n.store.Yield(n.clientsSlow())
			n.warnOfLostRecords(limited)
		case <-ctx.Done():
			return
		}
	}
}

// markIfDamaged records a fatal error caused by a damaged table, so that the next start does not open the
// store. The scan before opening does not read tables and would miss it.
func (n *Node) markIfDamaged(err error) error {
	err = fmt.Errorf("the store cannot continue: %w", err)
	var d *store.DamagedError
	if errors.As(err, &d) {
		err = errors.Join(err, n.store.SetDamage(d))
	}
	return err
}

// stopForDamage stops the node after a read has found damage, but only once its peers hold all its data.
// The next start sets the store aside (D4).
func (n *Node) stopForDamage(ctx context.Context, d *store.DamagedError) {
	n.log.Error("the store is damaged; it serves what it can read until its peers no longer need it", "file", d.File, "offset", d.Offset, "reason", d.Reason)
	if err := n.membership.AwaitReplaceable(ctx); err != nil {
		if ctx.Err() == nil {
			n.fail(err)
		}
		return
	}
	n.fail(errors.Join(d, n.store.SetDamage(d)))
}

// Stop shuts the node down gracefully. It refuses new requests, hands over its primaries, waits for
// requests in flight, leaves gossip, closes the ports and syncs what is staged.
func (n *Node) Stop(ctx context.Context) error {
	if n.stopping.Swap(true) {
		return nil
	}
	n.router.tell(step.Event{Drain: true})
	n.handOver(ctx)
	drained := n.clients.Shutdown(ctx)
	return errors.Join(drained, n.undo())
}

// undo stops all components that were started, even after a partial start.
func (n *Node) undo() error {
	var errs []error
	if n.gossip != nil {
		if err := n.gossip.Leave(leaveTimeout); err != nil {
			n.log.Info("stopped without notifying the other nodes", "err", err)
		}
	}
	n.cancel()
	if n.membership != nil {
		errs = append(errs, n.membership.Stop())
	}
	if n.gossip != nil {
		errs = append(errs, n.gossip.Close())
	}
	if n.peers != nil {
		errs = append(errs, n.peers.Close())
	}
	close(n.stopData)
	n.data.Wait()
	close(n.stopDisk)
	n.disk.Wait()
	n.rest.Wait()
	if n.store != nil {
		errs = append(errs, n.store.Close())
	}
	return errors.Join(errs...)
}

const leaveTimeout = time.Second

// minKeyWrites is how many writers of one key are never throttled, however low --max-in-flight is.
const minKeyWrites = 256

// warnOfLostRecords logs a warning while there are damaged records that no replica can repair.
func (n *Node) warnOfLostRecords(log *limitlog.Logger) {
	if note := status.LostNote(local{n}.ShardStats(), n.ring.Load()); note != "" {
		log.Warn("lost", "damaged records cannot be repaired", "detail", note)
	}
}
