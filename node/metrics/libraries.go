package metrics

import (
	"strings"
	"sync"
	"time"

	gometrics "github.com/hashicorp/go-metrics"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/internal/assert"
)

// libraryMetric exports one key of raft or memberlist, which report only to hashicorp/go-metrics.
type libraryMetric struct{ key, name, help string }

var libraryCounters = []libraryMetric{
	{"raft.apply", "raft_proposals_total", "Commands given to the Raft library."},
	{"raft.state.candidate", "raft_became_candidate_total", "Times this node stood for election."},
	{"raft.state.leader", "raft_became_leader_total", "Times this node became the Raft leader."},
	{"raft.transition.heartbeat_timeout", "raft_heartbeat_timeouts_total", "Times this voter did not hear from a leader in time."},
	{"raft.transition.leader_lease_timeout", "raft_lease_timeouts_total",
		"Times this leader stepped down because it did not reach a majority."},
	{"memberlist.udp.sent", "memberlist_udp_sent_bytes_total", "Bytes of gossip packets sent."},
	{"memberlist.udp.received", "memberlist_udp_received_bytes_total", "Bytes of gossip packets received."},
	{"memberlist.tcp.sent", "memberlist_tcp_sent_bytes_total", "Bytes sent on gossip streams."},
	{"memberlist.msg.alive", "memberlist_alive_total", "Announcements accepted that a member is alive or has new metadata."},
	{"memberlist.msg.suspect", "memberlist_suspect_total", "Times a member was suspected to be down."},
	{"memberlist.msg.dead", "memberlist_dead_total", "Times a member was found down or left."},
	{"memberlist.degraded.probe", "memberlist_degraded_probes_total", "Probes given a longer timeout because this node seems to be slow."},
}

var libraryTimers = []libraryMetric{
	{"raft.commitTime", "raft_commit_seconds", "Time that the leader took to commit an entry."},
	{"raft.leader.dispatchLog", "raft_leader_write_seconds", "Time that the leader took to write entries to its disk."},
	{"raft.replication.heartbeat", "raft_heartbeat_seconds", "Round trips of the leader's heartbeats."},
	{"memberlist.probeNode", "memberlist_probe_seconds", "Time that probes of other members took."},
	{"memberlist.pushPullNode", "memberlist_push_pull_seconds", "Time that exchanges of the whole member list took."},
}

var libraryBuckets = []float64{0.001, 0.004, 0.016, 0.064, 0.25, 1, 4}

// librarySink is a go-metrics sink for the keys above. The Prometheus sink of go-metrics creates a series
// with its first event and forgets it after 60 s without one, so a rare counter would read 1 again and
// again and never show an increase. Here every series exists from the start and stays. Labels are dropped,
// because raft's name every store that was ever a voter.
type librarySink struct {
	gometrics.BlackholeSink // ignores gauges: the node reads those from its own raft and memberlist

	counters   map[string]prometheus.Counter
	timers     map[string]prometheus.Histogram
	collectors []prometheus.Collector
}

// libraryMetrics installs the sink. go-metrics has one for the whole process, so nodes that share a
// process, as in tests, all show its totals, like those of the Go runtime.
var libraryMetrics = sync.OnceValue(func() *librarySink {
	s := &librarySink{counters: map[string]prometheus.Counter{}, timers: map[string]prometheus.Histogram{}}
	for _, m := range libraryCounters {
		s.counters[m.key] = prometheus.NewCounter(prometheus.CounterOpts{Name: "quorate_" + m.name, Help: m.help})
		s.collectors = append(s.collectors, s.counters[m.key])
	}
	for _, m := range libraryTimers {
		s.timers[m.key] = prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "quorate_" + m.name,
			Help:    m.help,
			Buckets: libraryBuckets,
		})
		s.collectors = append(s.collectors, s.timers[m.key])
	}
	_, err := gometrics.NewGlobal(&gometrics.Config{FilterDefault: true, TimerGranularity: time.Second}, s)
	assert.That(err == nil, "metrics", "go-metrics refuses its configuration: %v", err)
	return s
})

// IncrCounterWithLabels receives all counters, including those without labels.
func (s *librarySink) IncrCounterWithLabels(key []string, by float32, _ []gometrics.Label) {
	if c := s.counters[strings.Join(key, ".")]; c != nil {
		c.Add(float64(by))
	}
}

// AddSampleWithLabels receives all timers, in seconds.
func (s *librarySink) AddSampleWithLabels(key []string, seconds float32, _ []gometrics.Label) {
	if h := s.timers[strings.Join(key, ".")]; h != nil {
		h.Observe(float64(seconds))
	}
}
