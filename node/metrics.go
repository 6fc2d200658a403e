package node

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/httpapi"
	"github.com/quoratedb/quorate/node/step"
)

// totals adds up the newest statistics of all shards.
func (n *Node) totals() step.Stats {
	t := step.Stats{HintsByTarget: map[hashring.SID]uint64{}, Strong: step.StrongStats{Lags: map[hashring.SID]step.StrongLag{}}}
	for _, s := range n.router.shards {
		if p := s.stats.Load(); p != nil {
			addStats(&t, p)
		}
	}
	return t
}

func addStats(t, s *step.Stats) {
	t.Reads += s.Reads
	t.Writes += s.Writes
	t.Refused += s.Refused
	t.Forwards += s.Forwards
	t.Hedges += s.Hedges
	t.Suspicions += s.Suspicions
	t.Replans += s.Replans
	t.ReadsWaited += s.ReadsWaited
	t.ReadRepairs += s.ReadRepairs
	t.LWWDropped += s.LWWDropped
	t.Guarded += s.Guarded
	t.Filled += s.Filled
	t.SkewRefused += s.SkewRefused
	t.HintsKept += s.HintsKept
	t.HintsDelivered += s.HintsDelivered
	t.HintsRefused += s.HintsRefused
	t.HintsDropped += s.HintsDropped
	t.HintsMoved += s.HintsMoved
	t.MarksMade += s.MarksMade
	t.MarksCleared += s.MarksCleared
	t.Marks += s.Marks
	t.Expiring += s.Expiring
	t.Repair.Add(&s.Repair)
	addStrong(&t.Strong, &s.Strong)
	if s.OldestHintMS != 0 && (t.OldestHintMS == 0 || s.OldestHintMS < t.OldestHintMS) {
		t.OldestHintMS = s.OldestHintMS
	}
	t.ParkedDropped += s.ParkedDropped
	t.Corrupt += s.Corrupt
	t.Purge.Add(&s.Purge)
	addHot(&t.Hot, &s.Hot)
	t.Ops += s.Ops
	t.OverlayBytes += s.OverlayBytes
	t.Parked += s.Parked
	t.Keys += s.Keys
	t.Tombstones += s.Tombstones
	t.Bytes += s.Bytes
	t.Hints += s.Hints
	t.HintBytes += s.HintBytes
	for target, hints := range s.HintsByTarget {
		t.HintsByTarget[target] += hints
	}
}

// metric is one line of /metrics, computed at scrape time.
type metric struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(*snapshot) float64
}

// snapshot is what one scrape reads.
type snapshot struct {
	n          *Node
	core       step.Stats
	store      storeStats
	ring       *hashring.Ring
	raft       ringraft.Status
	partitions httpapi.PartitionHealth
}

func (s *snapshot) hintAge() float64 {
	if s.core.OldestHintMS == 0 {
		return 0
	}
	return max(0, float64(s.n.now().Cluster.BestMS()-s.core.OldestHintMS)/1000)
}

func (s *snapshot) prefetches() (total float64) {
	for _, shard := range s.n.router.shards {
		total += float64(shard.prefetch.started.Load())
	}
	return total
}

func oneIf(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

func counter(name, help string, read func(*snapshot) float64) metric {
	return metric{prometheus.NewDesc("quorate_"+name, help, nil, nil), prometheus.CounterValue, read}
}

func gauge(name, help string, read func(*snapshot) float64) metric {
	return metric{prometheus.NewDesc("quorate_"+name, help, nil, nil), prometheus.GaugeValue, read}
}

// nodeMetrics are the general metrics. The front ends export their own.
var nodeMetrics = []metric{
	counter("coordinator_reads_total", "Reads coordinated by this node.", func(s *snapshot) float64 { return float64(s.core.Reads) }),
	counter("coordinator_writes_total", "Writes acknowledged by this node.", func(s *snapshot) float64 { return float64(s.core.Writes) }),
	counter("coordinator_refused_total", "Requests refused before they changed anything.", func(s *snapshot) float64 { return float64(s.core.Refused) }),
	counter("coordinator_forwards_total", "Writes forwarded to an owner.", func(s *snapshot) float64 { return float64(s.core.Forwards) }),
	counter("coordinator_hedges_total", "Reads that asked a spare replica because one was late.", func(s *snapshot) float64 { return float64(s.core.Hedges) }),
	counter("coordinator_reads_waited_total", "Reads that waited because other reads had used up the memory budget for values.", func(s *snapshot) float64 { return float64(s.core.ReadsWaited) }),
	counter("coordinator_replans_total", "Requests planned again because owners had begun a newer stage of the partition.", func(s *snapshot) float64 { return float64(s.core.Replans) }),
	counter("coordinator_suspicions_total", "Times a store was avoided because it did not answer.", func(s *snapshot) float64 { return float64(s.core.Suspicions) }),
	counter("read_repairs_total", "Newer versions sent to replicas by read repair.", func(s *snapshot) float64 { return float64(s.core.ReadRepairs) }),
	counter("skew_refused_total", "Writes refused because their stamp was too far ahead of the members' clocks.", func(s *snapshot) float64 { return float64(s.core.SkewRefused) }),
	counter("guarded_total", "Objects that arrived late and contained already purged versions.", func(s *snapshot) float64 { return float64(s.core.Guarded) }),
	counter("filled_total", "Building replicas that this store has finished filling.", func(s *snapshot) float64 { return float64(s.core.Filled) }),
	counter("lww_dropped_total", "Concurrent values dropped by last-write-wins buckets.", func(s *snapshot) float64 { return float64(s.core.LWWDropped) }),
	counter("hints_kept_total", "Hints written for unreachable owners.", func(s *snapshot) float64 { return float64(s.core.HintsKept) }),
	counter("hints_delivered_total", "Hints that this store received from other stores.", func(s *snapshot) float64 { return float64(s.core.HintsDelivered) }),
	counter("hints_refused_total", "Hints refused because their budget was used up.", func(s *snapshot) float64 { return float64(s.core.HintsRefused) }),
	counter("corrupt_records_total", "Reads of records that failed their checksum.", func(s *snapshot) float64 { return float64(s.core.Corrupt) }),
	counter("hints_dropped_total", "Hints dropped because of the size or age limit, after the other owners had their data.", func(s *snapshot) float64 { return float64(s.core.HintsDropped) }),
	counter("hints_moved_total", "Hints sent to the current owners because their target had left.", func(s *snapshot) float64 { return float64(s.core.HintsMoved) }),
	counter("hint_marks_total", "Times a partition was marked because one of its owners missed a write.", func(s *snapshot) float64 { return float64(s.core.MarksMade) }),
	counter("hint_marks_cleared_total", "Marks cleared after a full comparison with the owner.", func(s *snapshot) float64 { return float64(s.core.MarksCleared) }),
	gauge("hint_marks", "Marks currently set.", func(s *snapshot) float64 { return float64(s.core.Marks) }),
	gauge("clock_ahead_seconds", "How far this machine's clock is certainly ahead of the median of the members' clocks; negative if it is behind.", func(s *snapshot) float64 {
		now := s.n.now()
		return float64(now.WallMS-now.Cluster.BestMS()) / 1000
	}),
	gauge("hints_oldest_seconds", "Age of the oldest hint held for other stores.", func(s *snapshot) float64 { return s.hintAge() }),
	gauge("hints", "Hints held for other stores.", func(s *snapshot) float64 { return float64(s.core.Hints) }),
	gauge("hints_bytes", "Bytes of hints held for other stores.", func(s *snapshot) float64 { return float64(s.core.HintBytes) }),
	gauge("keys", "Live keys in this store, in buckets of both modes.", func(s *snapshot) float64 { return float64(s.core.Keys) }),
	gauge("tombstones", "Deleted keys whose tombstones are still kept.", func(s *snapshot) float64 { return float64(s.core.Tombstones) }),
	gauge("record_bytes", "Bytes of the records in this store, before compression.", func(s *snapshot) float64 { return float64(s.core.Bytes) }),
	gauge("requests_open", "Requests in progress in the shards.", func(s *snapshot) float64 { return float64(s.core.Ops) }),
	gauge("unsynced_bytes", "Bytes staged and not yet durable.", func(s *snapshot) float64 { return float64(s.core.OverlayBytes) }),
	gauge("ring_version", "Version of the ring state this node knows.", func(s *snapshot) float64 {
		if s.ring == nil {
			return 0
		}
		return float64(s.ring.Version)
	}),
	gauge("ready", "1 while /readyz answers 200: the node serves and its peers accept its store.", func(s *snapshot) float64 { return oneIf(s.n.NotReady() == "") }),
	gauge("peers_alive", "Members that gossip sees alive, this node included.", func(s *snapshot) float64 { return float64(s.n.aliveCount()) }),
	counter("store_syncs_total", "File syncs of the store.", func(s *snapshot) float64 { return float64(s.store.Syncs) }),
	counter("store_sync_seconds_total", "Time spent in file syncs of the store.", func(s *snapshot) float64 { return s.store.SyncTime.Seconds() }),
	counter("store_written_bytes_total", "Bytes written by the store, compaction included.", func(s *snapshot) float64 { return float64(s.store.Written) }),
	counter("store_stalls_total", "Writes slowed down by compaction.", func(s *snapshot) float64 { return float64(s.store.Delays) }),
	gauge("store_table_bytes", "Bytes of the store's tables.", func(s *snapshot) float64 { return float64(s.store.TableBytes) }),
	gauge("store_live_bytes", "Bytes of tables and log that were in use when last counted.", func(s *snapshot) float64 { return float64(s.store.LiveBytes) }),
	gauge("store_dead_bytes", "Bytes of tables and log that hold deleted or overwritten data.", func(s *snapshot) float64 { return float64(s.store.DeadBytes) }),
	gauge("store_reclaiming", "1 while the store rewrites data to free disk space.", func(s *snapshot) float64 {
		if s.store.Reclaiming {
			return 1
		}
		return 0
	}),
	counter("store_reclaimed_bytes_total", "Disk space freed by reclaiming.", func(s *snapshot) float64 { return float64(s.store.ReclaimedBytes) }),
	counter("prefetches_total", "Rows read outside the shards because reads from the disk were slow.", (*snapshot).prefetches),
	counter("peer_messages_sent_total", "Messages sent to peers.", func(s *snapshot) float64 { return float64(s.n.peers.Stats().Sent) }),
	counter("peer_messages_dropped_total", "Messages to peers dropped because the connection was congested or down.", func(s *snapshot) float64 { return float64(s.n.peers.Stats().Dropped) }),
	counter("peer_sent_bytes_total", "Bytes of messages sent to peers.", func(s *snapshot) float64 { return float64(s.n.peers.Stats().BytesOut) }),
	counter("peer_writes_total", "Write system calls on peer connections.", func(s *snapshot) float64 { return float64(s.n.peers.Stats().Writes) }),
}

func allMetrics() [][]metric {
	return [][]metric{nodeMetrics, healthMetrics, raftMetrics, repairMetrics, purgeMetrics, strongMetrics, lossMetrics, moveMetrics, foreignMetrics, trustMetrics, hotMetrics}
}

// Describe implements prometheus.Collector.
func (n *Node) Describe(ch chan<- *prometheus.Desc) {
	for _, list := range allMetrics() {
		for _, f := range list {
			ch <- f.desc
		}
	}
	ch <- lagEntries
	ch <- lagSnapshots
}

// Collect implements prometheus.Collector.
func (n *Node) Collect(ch chan<- prometheus.Metric) {
	s := &snapshot{n: n, core: n.totals(), store: n.store.Stats(), ring: n.ring.Load(), raft: n.membership.RaftStatus()}
	s.partitions = httpapi.Health(s.ring, n.answers)
	for _, list := range allMetrics() {
		for _, f := range list {
			ch <- prometheus.MustNewConstMetric(f.desc, f.kind, f.read(s))
		}
	}
	collectLags(ch, s.ring, s.core.Strong.Lags)
}

func newRegistry(n *Node) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(n, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	r.MustRegister(libraryMetrics().collectors...)
	return r
}
