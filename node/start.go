package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/loop"
	"github.com/quoratedb/quorate/node/membership"
	"github.com/quoratedb/quorate/node/metrics"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/node/proposals"
	"github.com/quoratedb/quorate/node/status"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// start builds the components in dependency order, the client ports last. After an error, undo stops those that run.
func (n *Node) start(ctx context.Context) error {
	if err := n.openTrust(); err != nil {
		return err
	}
	ports, err := openPorts(n.cfg, n.seams, n.log)
	if err != nil {
		return err
	}
	if err := n.openStore(&ports); err != nil {
		return errors.Join(err, ports.close())
	}
	n.buildShards()
	n.status = &status.Collector{Name: n.cfg.Name, Store: n.self, HotKeyMode: n.cfg.HotKeys, Local: local{n}}
	n.membership = membership.New(n.membershipConfig(ports))
	n.status.Membership = n.membership
	if err := n.loadTrustMode(n.store); err != nil {
		return errors.Join(err, ports.close())
	}
	n.registry = metrics.NewRegistry(local{n}.scrape)
	n.openGate(backend{n}, n.registry) // before the peers, which may ask what it has served

	n.peers = peer.New(ports.peer, n.peerConfig()) // from here on it owns the peer port
	n.router.send = n.peers.Queue
	n.status.Peers = n.peers
	n.runShards()
	if err := n.joinCluster(ports); err != nil {
		return errors.Join(err, ports.closeClients())
	}
	n.watchSpace() // before the first client
	n.runBackgroundWork(ctx)

	n.serveFrames(&ports)
	n.serveRedis(&ports)
	n.apiAddr = ports.api.Addr().String()
	n.serveHTTP(&ports, n.store.Identity(), reportingBackend{backend{n}, n.status}, n.registry)
	return nil
}

// openStore opens the data directory, and gives the client ports the file descriptors that it leaves over.
func (n *Node) openStore(p *ports) error {
	options := store.Within(n.budget)
	options.OtherFiles = otherFiles
	options.Reserve = n.cfg.DiskReserve
	options.History = n.cfg.History
	options.HistoryBytes = int64(n.cfg.HistorySize)
	files, err := options.FilesLeft()
	if err != nil {
		return err
	}
	n.store, err = store.Open(n.cfg.Data, options)
	if err != nil {
		return err
	}
	n.self = n.store.Identity().SID
	n.maxConns = shareFiles(min(files, otherFiles+n.budget.Connections), p.frames != nil, p.redis != nil)
	// After a quick restart, new writes would be stamped ahead of the time. The wait is 250 ms at most.
	time.Sleep(version.ResumeAfter(n.store.HLCBound(), n.readClocks().Wall))
	return nil
}

// joinCluster starts Raft, gossip and membership. It does not wait for other nodes.
func (n *Node) joinCluster(p ports) (err error) {
	if err := n.membership.Open(n.peers, n.peers.Raft(), filepath.Join(n.cfg.Data, "raft")); err != nil {
		return raftError(err)
	}
	n.gossip, err = gossip.Start(n.gossipConfig(p))
	if err != nil {
		return fmt.Errorf("--gossip %s: %w", n.cfg.Gossip, err)
	}
	return n.membership.Start(n.gossip)
}

func (n *Node) runBackgroundWork(ctx context.Context) {
	n.rest.Go(func() { n.watch(ctx) })
	n.rest.Go(func() { n.watchQuorum(ctx) })
	n.rest.Go(func() { n.proposer.Run(ctx) })
	n.rest.Go(func() { n.testing.Follow(ctx, n.log) })
	n.rest.Go(func() { n.followTrust(ctx, n.completeTrust) })
}

// buildShards builds the data path: the shards, and the router, committer and proposer that they share.
func (n *Node) buildShards() {
	n.router = &router{self: n.self}
	n.router.striped.Ring = n.ring.Load
	n.router.striped.Shards = backend{n}.ask
	n.router.striped.RoundTrip = n.roundTrip
	cfg := n.shardConfig()
	n.poller = n.seams.poller(n.log)
	n.loop = loop.New(n.poller, func() { n.peers.Flush() }) // the peer port opens later
	n.router.loop = n.loop
	n.commit = newCommitter(n.loop, cfg.Shards, n.syncer(), n.router, n.fail)
	n.proposer = proposals.New(proposals.Config{Propose: n.propose, Ring: n.ring.Load, Decided: n.router.decided, Log: n.log})
	for i := range cfg.Shards {
		cfg.Shard = i
		cfg.Rand = seeded()
		s := newShard(n.loop, cfg, n.store, n.router, n.commit, n.now, n.wantRing, n.proposer.Add, n.sendReports)
		n.router.shards = append(n.router.shards, s)
	}
}

// shardConfig returns the settings that all shards have in common.
func (n *Node) shardConfig() step.Config {
	count := n.shardCount()
	identity := n.store.Identity()
	return step.Config{
		Self:          n.self,
		Shards:        count,
		Boot:          seeded().Uint64(),
		Starts:        identity.Boot,
		Nonce:         identity.Nonce(),
		HLCBound:      n.store.HLCBound(),
		HintBytes:     n.cfg.HintBytesMax / int64(count),
		StagedBytes:   int(n.budget.Staged) / count,
		WatchBytes:    int(n.budget.Watches),
		HintAge:       n.hintAge(),
		RepairOff:     n.testing.RepairOff(),
		RepairTarget:  n.cfg.RepairTarget,
		RepairFloor:   n.cfg.RepairFloor,
		RepairCeiling: n.cfg.RepairCeiling,
		ScrubEvery:    n.cfg.ScrubEvery,
		Strong:        strong.Options{Lease: n.cfg.StrongLease, CacheBytes: n.strongCacheBytes()},
		Hot:           hotModes[n.cfg.HotKeys],
		HotRate:       float64(n.cfg.HotKeyRate),

		// Requests that wait may hold a quarter of the gate's slots and an eighth of its memory.
		KeyWrites: min(max(minKeyWrites, n.cfg.MaxInFlight/4), step.MaxKeyWrites),
		WaitCount: max(1, n.cfg.MaxInFlight/4/count),
		WaitBytes: int(n.budget.Clients) / 8 / count,
	}
}

// hotModes maps the values of --hot-keys to the shards' modes.
var hotModes = map[string]step.HotMode{"relieve": step.HotRelieve, "watch": step.HotWatch, "off": step.HotOff}

// minKeyWrites is how many writers of one key are never throttled, however low --max-in-flight is.
const minKeyWrites = 256

func (n *Node) shardCount() int {
	if n.cfg.Shards > 0 {
		return n.cfg.Shards
	}
	return runtime.GOMAXPROCS(0)
}

// strongCacheBytes returns the share of one strong partition's log, as if the node held them all.
func (n *Node) strongCacheBytes() int {
	const most = 4 << 20
	return int(min(n.budget.StrongLogs/int64(max(1, n.cfg.Partitions)), most))
}

// hintAge converts the setting for the core, where a negative age means no limit.
func (n *Node) hintAge() time.Duration {
	if n.cfg.HintAge == 0 {
		return -1
	}
	return n.cfg.HintAge
}

func (n *Node) runShards() {
	for _, s := range n.router.shards {
		n.data.Go(func() { s.load(n.store, n.stopData) })
		for range prefetchReaders {
			n.data.Go(func() { s.prefetch.read(n.stopData) })
		}
	}
	n.data.Go(func() { n.loop.Run(n.stopData) })
}

// wantRing is called by a shard when a peer knows a newer ring.
func (n *Node) wantRing(version uint64, from hashring.SID) { n.membership.Want(version, from) }

// sendReports passes a shard's reports on to the Raft leader.
func (n *Node) sendReports(reports []strong.Report) { n.membership.Report(reports) }

// propose commits a ring command for the shards.
func (n *Node) propose(ctx context.Context, c hashring.Command) (*hashring.State, error) {
	return n.membership.Propose(ctx, c)
}
