// Package metrics exports the state of a node to Prometheus. The client ports count their requests themselves.
//
// A metric here is a name, a help text and a function that reads its value from a [Snapshot]. The node takes
// one Snapshot for each scrape, so nothing is counted for Prometheus on a request's path.
//
// To add a metric, add it to the table of its topic. docs/OPERATIONS.md and the files in deploy use the names.
package metrics

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store"
	"github.com/quoratedb/quorate/protocol"
)

// Snapshot is what one scrape reads of a node.
type Snapshot struct {
	Shards        step.Stats // the sum over all shards
	LoopStalls    uint64     // see loop.Loop.Stalls
	Prefetches    uint64     // rows read outside the shards
	Store         store.Stats
	Tasks         progress.Reports // of the shards and the store
	Peers         peer.Stats
	Raft          ringraft.Status
	Ring          *hashring.Ring // nil until one is known
	StrongChanges *StrongChanges

	// Answers reports whether a store is alive and connected. It must not wait for the network.
	Answers func(hashring.SID) bool
	// Lags knows only this node's own replicas, for the same reason.
	Lags admin.Lags

	WallMS    int64 // this machine's clock, in Unix milliseconds
	ClusterMS int64 // the cluster time at the same moment

	Ready            bool // /readyz answers 200
	HasQuorum        bool // so does /readyz?quorum
	HasRaftLeader    bool // the node knows a leader that is alive
	PartitionsBehind int
	PeersAlive       int // including this node
	GossipHealth     int // memberlist's health score
	ForeignClusters  int

	DiskFreeBytes    int64
	DiskReserveBytes int64
	DiskFull         bool

	Trust Trust

	partitions protocol.PartitionHealth // computed once from Ring and Answers
}

// Trust is the state of a node's trust directory. It is zero for a node without one.
type Trust struct {
	Required      bool      // plain connections are refused
	Expires       time.Time // of the node's certificate or its issuer's, whichever is earlier
	ExpiresSoon   bool
	ReloadFailing bool
}

// NewRegistry returns a registry with the metrics of a node, of the Go runtime, and of Raft and gossip. It
// calls read once for each scrape, possibly concurrently.
func NewRegistry(read func() *Snapshot) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(collector{read})
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	r.MustRegister(libraryMetrics().collectors...)
	return r
}

// all are the metrics whose labels are fixed.
var all = slices.Concat(
	requestMetrics,
	hintMetrics,
	storeMetrics,
	peerMetrics,
	healthMetrics,
	raftMetrics,
	trustMetrics,
	repairMetrics,
	purgeMetrics,
	taskMetrics(),
	strongMetrics,
	moveMetrics,
	lossMetrics,
	hotMetrics,
)

type collector struct{ read func() *Snapshot }

// Describe implements prometheus.Collector.
func (c collector) Describe(ch chan<- *prometheus.Desc) {
	for _, m := range all {
		ch <- m.desc
	}
	ch <- lagEntries
	ch <- lagSnapshots
	ch <- taskWaiting
}

// Collect implements prometheus.Collector.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	s := c.read()
	s.partitions = admin.Health(s.Ring, s.Answers, s.Lags)
	for _, m := range all {
		ch <- prometheus.MustNewConstMetric(m.desc, m.kind, m.read(s))
	}
	collectLags(ch, s.Ring, s.Shards.Strong.Lags)
	collectWaits(ch, s)
}

// metric is one line of /metrics, computed at scrape time.
type metric struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(*Snapshot) float64
}

// series is a metric with fixed labels, which may be nil. Its name gets the prefix quorate_.
func series(kind prometheus.ValueType, name, help string, labels prometheus.Labels, read func(*Snapshot) float64) metric {
	return metric{desc: prometheus.NewDesc("quorate_"+name, help, nil, labels), kind: kind, read: read}
}

func counter(name, help string, read func(*Snapshot) float64) metric {
	return series(prometheus.CounterValue, name, help, nil, read)
}

func gauge(name, help string, read func(*Snapshot) float64) metric {
	return series(prometheus.GaugeValue, name, help, nil, read)
}

// flag is a gauge that is 1 or 0.
func flag(name, help string, isSet func(*Snapshot) bool) metric {
	return gauge(name, help, func(s *Snapshot) float64 {
		if isSet(s) {
			return 1
		}
		return 0
	})
}

// ofRing is a gauge that is 0 until the node knows a ring.
func ofRing(name, help string, read func(*hashring.Ring) float64) metric {
	return gauge(name, help, func(s *Snapshot) float64 {
		if s.Ring == nil {
			return 0
		}
		return read(s.Ring)
	})
}
