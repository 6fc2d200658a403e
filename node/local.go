package node

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/buildinfo"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/node/metrics"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/status"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store"
	"github.com/quoratedb/quorate/protocol"
)

// local is the node as the packages status and metrics read it.
type local struct{ n *Node }

var _ status.Local = local{}

func (l local) Ring() *hashring.Ring          { return l.n.ring.Load() }
func (l local) View() *gossip.View            { return l.n.view.Load() }
func (l local) ClusterID() hashring.ClusterID { return l.n.store.Identity().Cluster }
func (l local) ClusterMS() int64              { return l.n.now().Cluster.BestMS() }
func (l local) RoundTrip() distance.RoundTrip { return l.n.roundTrip() }

func (l local) ShardStats() (published []*step.Stats) {
	for _, s := range l.n.router.shards {
		if stats := s.stats.Load(); stats != nil {
			published = append(published, stats)
		}
	}
	return published
}

// taskReports returns the progress of the background work of the shards and the store.
func (l local) taskReports() (reports progress.Reports) {
	if store := l.n.storeTasks.Load(); store != nil {
		reports = *store
	}
	for _, shard := range l.ShardStats() {
		reports.Add(&shard.Tasks)
	}
	return reports
}

func (l local) unfinishedTasks() []protocol.TaskStatus {
	reports := l.taskReports()
	ring := l.Ring()
	self := render.Self{SID: l.n.self, Node: l.n.cfg.Name}
	return status.Tasks(&reports, func(sid hashring.SID) string { return self.NodeName(ring, sid) })
}

// journalBytes is about how much of a small store may be in goleveldb's journal, which the store does not count.
const journalBytes = 4 << 20

func (l local) Report(ctx context.Context) status.Report {
	n := l.n
	shards := l.ShardStats()
	total := step.SumStats(shards)
	disk := n.store.Stats()
	behind, lagging := n.behind(ctx)
	report := status.Report{
		Version:    buildinfo.Version,
		Testing:    n.testing.Active(),
		Keys:       total.Keys,
		Bytes:      total.Bytes,
		Hints:      total.Hints,
		HintBytes:  total.HintBytes,
		DebtKeys:   total.Repair.DebtKeys,
		Behind:     behind,
		Lagging:    lagging,
		Dirty:      status.MarkedPartitions(shards),
		Lost:       status.LostNote(shards, n.ring.Load()),
		SlowScrub:  status.SlowScrubNote(total.Repair.ScrubPass, n.cfg.ScrubEvery),
		Rate:       total.Repair.Rate,
		DiskFull:   n.space.low.Load(),
		Disk:       max(disk.LiveBytes, min(int64(total.Bytes), journalBytes)) + disk.DeadBytes,
		Dead:       disk.DeadBytes,
		Reclaiming: disk.Reclaiming,
		Tasks:      l.unfinishedTasks(),
		Trust:      n.trustReport(),
		Open:       n.isOpen(),
		Away:       n.away.All(),
		Foreign:    n.foreign.List(),
		Activity:   n.clients.Meter().Activity(n.began),
	}
	if free := n.space.room.Load(); free != nil {
		report.Room = new(status.RoomForMoves(*free, report.Disk))
	}
	if !n.membership.Confirmed() {
		report.Starting = status.NoteNotConfirmed
	}
	return report
}

func (l local) RepairStatus(ctx context.Context) (shards []status.ShardRepair, answered bool) {
	for _, s := range l.n.router.shards {
		answered := s.ask(ctx, func(c *core.Core) {
			shards = append(shards, status.ShardRepair{Exchanges: c.RepairStatus(), Purges: c.PurgeStatus()})
		})
		if !answered {
			return nil, false
		}
	}
	return shards, true
}

func (l local) CompareNow(ctx context.Context, partition int) (started int) {
	shards := l.n.router.shards
	for i, s := range shards {
		if partition < 0 || partition%len(shards) == i {
			s.ask(ctx, func(c *core.Core) { started += c.CompareNow(partition) })
		}
	}
	return started
}

func (l local) LogEnds(ctx context.Context) map[uint32]step.StrongLog {
	n := l.n
	ends := map[uint32]step.StrongLog{}
	ring := n.ring.Load()
	if ring == nil {
		return ends
	}
	for _, s := range n.router.shards {
		s.ask(ctx, func(c *core.Core) {
			for p := s.id; p < len(ring.Partitions); p += len(n.router.shards) {
				if end, open := c.StrongLog(uint32(p)); open {
					ends[uint32(p)] = end
				}
			}
		})
	}
	// The shards open no logs before this start is confirmed (D6), so read the rest from the disk.
	for p := range uint32(len(ring.Partitions)) {
		config := ring.Partitions[p].Strong
		if _, open := ends[p]; !open && config != nil && config.Holds(n.self) {
			ends[p] = n.store.LogEnd(p)
		}
	}
	return ends
}

// holdings implements membership.Config.Holdings.
func (l local) holdings(ctx context.Context) (held store.Holdings, err error) {
	ring := l.Ring()
	if ring == nil {
		return held, nil
	}
	held = store.Holdings{Ring: ring.State, Logs: l.LogEnds(ctx)}
	held.Keys, held.Bytes = l.n.store.Size(len(ring.Partitions))
	return held, nil
}

// scrape reads the node for one scrape of its metrics.
func (l local) scrape() *metrics.Snapshot {
	n := l.n
	now := n.now()
	leader, _ := n.membership.Leader()
	behind, lagging := n.behind(context.Background())
	lags := func(p uint32, member hashring.SID) bool { return member == n.self && slices.Contains(lagging, p) }
	s := &metrics.Snapshot{
		Shards:           step.SumStats(l.ShardStats()),
		Store:            n.store.Stats(),
		Tasks:            l.taskReports(),
		Peers:            n.peers.Stats(),
		Raft:             n.membership.RaftStatus(),
		Ring:             n.ring.Load(),
		StrongChanges:    &n.strongChanges,
		Answers:          n.answers,
		Lags:             lags,
		WallMS:           now.WallMS,
		ClusterMS:        now.Cluster.BestMS(),
		Ready:            n.NotReady() == "",
		HasQuorum:        backend{n}.NoQuorum() == "",
		HasRaftLeader:    !leader.IsZero() && backend{n}.Alive(leader),
		PartitionsBehind: behind,
		PeersAlive:       n.aliveCount(),
		GossipHealth:     n.gossip.HealthScore(),
		ForeignClusters:  len(n.foreign.List()),
		DiskFreeBytes:    n.space.free.Load(),
		DiskReserveBytes: n.cfg.DiskReserve,
		DiskFull:         n.space.low.Load(),
		LoopStalls:       n.loop.Stalls(),
		Trust:            n.trustMetrics(),
	}
	for _, shard := range n.router.shards {
		s.Prefetches += shard.prefetch.started.Load()
	}
	return s
}

// askTimeout bounds how long an operator's query waits for a shard.
const askTimeout = time.Second

// ask runs f between two steps of the shard and waits for it. It skips f and returns false if the shard has
// stopped or stays busy for askTimeout.
func (s *shard) ask(ctx context.Context, f func(*core.Core)) bool {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var claimed atomic.Bool // by the shard to run f, or by the caller to give up
	done := make(chan struct{})
	run := func(c *core.Core) {
		if !claimed.Swap(true) {
			f(c)
			close(done)
		}
	}
	s.task.ExpectHeavy()
	if !s.asks.put(run, maxMailbox) {
		return false
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
	if !claimed.Swap(true) {
		return false
	}
	<-done
	return true
}
