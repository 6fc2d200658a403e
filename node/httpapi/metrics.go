package httpapi

import (
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// op is the operation label of the metrics. The set is closed to bound their cardinality.
type op uint8

const (
	opOther op = iota // no route, or shed before routing
	opGet
	opHead
	opPut
	opDelete
	opList
	opMultiGet
	opBatch
	opBuckets
	opCluster
	opRing
	opLocate
	opInspect
	opHints
	opRepair
	opCounter
	opExpire
	opBackup
	opWatch
	opProbe
	opMetrics
	opCount
)

var opNames = [opCount]string{"other", "get", "head", "put", "delete", "list", "multi_get", "batch", "buckets",
	"cluster", "ring", "locate", "inspect", "hints", "repair", "counter", "expire", "backup", "watch", "probe", "metrics"}

// isData reports whether the operation reads or writes keys for an application.
func (o op) isData() bool { return opGet <= o && o <= opBatch || o == opCounter || o == opExpire }

// Bucket modes as labels.
var modeNames = [...]string{"none", string(hashring.Eventual), string(hashring.Strong)}

func modeIndex(m hashring.Mode) int {
	switch m {
	case hashring.Eventual:
		return 1
	case hashring.Strong:
		return 2
	}
	return 0
}

// metrics resolves each label combination once: a request then costs an array
// index and an atomic add instead of hashing label values.
type metrics struct {
	requests *prometheus.CounterVec
	latency  *prometheus.HistogramVec
	shed     prometheus.Counter
	bytesIn  prometheus.Histogram
	bytesOut prometheus.Histogram

	watchEvents, watchResets prometheus.Counter

	counters  [opCount][protocol.CodeCount][len(modeNames)]atomic.Pointer[prometheus.Counter]
	latencies [opCount]prometheus.Observer
}

// Buckets of the latency histograms, in seconds: from the targets of tens of microseconds to the longest
// deadline.
var latencyBuckets = []float64{50e-6, 100e-6, 200e-6, 400e-6, 800e-6, 1.6e-3, 3e-3, 6e-3, 12e-3, 25e-3, 50e-3, 0.1, 0.25, 0.5, 1, 2, 10, 60}

// Buckets of the size histograms, in bytes, up to the hard cap of a value.
var sizeBuckets = []float64{0, 64, 256, 1 << 10, 4 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20, 4 << 20}

func newMetrics(inFlight, watches func() int64, reg prometheus.Registerer) *metrics {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "quorate_http_requests_total",
			Help: "Requests answered, by operation, result code and bucket mode."}, []string{"op", "code", "mode"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "quorate_http_request_seconds",
			Help: "Time from parsing the headers to sending the response, by operation.", Buckets: latencyBuckets}, []string{"op"}),
		shed: prometheus.NewCounter(prometheus.CounterOpts{Name: "quorate_http_shed_total",
			Help: "Requests refused because the node was overloaded."}),
		bytesIn: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "quorate_http_value_in_bytes",
			Help: "Sizes of values written.", Buckets: sizeBuckets}),
		bytesOut: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "quorate_http_value_out_bytes",
			Help: "Sizes of values read.", Buckets: sizeBuckets}),
		watchEvents: prometheus.NewCounter(prometheus.CounterOpts{Name: "quorate_watch_events_total",
			Help: "Puts and deletes sent to watchers."}),
		watchResets: prometheus.NewCounter(prometheus.CounterOpts{Name: "quorate_watch_resets_total",
			Help: "Times that a watcher was told that it had missed changes."}),
	}
	for o, name := range opNames {
		m.latencies[o] = m.latency.WithLabelValues(name)
	}
	if reg != nil {
		reg.MustRegister(m.requests, m.latency, m.shed, m.bytesIn, m.bytesOut, m.watchEvents, m.watchResets,
			prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "quorate_watches",
				Help: "Open watches."}, func() float64 { return float64(watches()) }),
			prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "quorate_http_in_flight",
				Help: "Requests being served."}, func() float64 { return float64(inFlight()) }))
	}
	return m
}

// observe counts a finished call.
func (m *metrics) observe(c *call, took time.Duration) {
	o := c.op.name
	if o == opGet && c.method == http.MethodHead {
		o = opHead
	}
	m.counter(o, c.code, modeIndex(c.mode)).Inc()
	if o != opWatch { // its duration is no latency
		m.latencies[o].Observe(took.Seconds())
	}
	if o.isData() {
		c.a.Meter.Observe(c.code, took)
	}
	if c.code != protocol.OK {
		return
	}
	switch o {
	case opPut:
		m.bytesIn.Observe(float64(c.in))
	case opGet:
		m.bytesOut.Observe(float64(c.out))
	}
}

func (m *metrics) counter(o op, code protocol.Code, mode int) prometheus.Counter {
	p := &m.counters[o][code][mode]
	if found := p.Load(); found != nil {
		return *found
	}
	made := m.requests.WithLabelValues(opNames[o], code.Info().Name, modeNames[mode])
	p.Store(&made)
	return made
}
