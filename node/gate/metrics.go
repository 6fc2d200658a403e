package gate

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// Op is an operation as a port's metrics see it. The set is closed, which bounds the number of series.
type Op struct {
	Name    string // the label op; several Ops may share it
	Command string // the label command; set it for all Ops of a port, or for none
	Data    bool   // it reads or writes keys for an application, so the Meter counts it
	Stream  bool   // its duration is no latency
	Value   Flow
}

// Flow says in which direction an operation moves one value, whose size is then measured.
type Flow uint8

// Flows.
const (
	NoValue Flow = iota
	ValueIn
	ValueOut
)

// Served is one answered request.
type Served struct {
	Op   int // an index into PortConfig.Ops
	Code protocol.Code
	Mode hashring.Mode // empty if the request has reached no bucket
	Took time.Duration
	In   int // value bytes received
	Out  int // value bytes sent
}

var (
	// latencyBuckets, in seconds, reach from the targets of tens of microseconds to the longest deadline.
	latencyBuckets = []float64{
		50e-6, 100e-6, 200e-6, 400e-6, 800e-6, 1.6e-3, 3e-3, 6e-3, 12e-3, 25e-3, 50e-3, 0.1, 0.25, 0.5, 1, 2, 10, 60,
	}
	// sizeBuckets, in bytes, reach to the hard limit of a value.
	sizeBuckets = []float64{0, 64, 256, 1 << 10, 4 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20, 4 << 20}

	modeLabels = [...]string{"none", string(hashring.Eventual), string(hashring.Strong)}
)

func modeIndex(mode hashring.Mode) int {
	switch mode {
	case hashring.Eventual:
		return 1
	case hashring.Strong:
		return 2
	}
	return 0
}

// portMetrics resolves each combination of labels once. A request then costs an array index and an atomic add,
// instead of hashing label values.
type portMetrics struct {
	requests *prometheus.CounterVec
	bytesIn  prometheus.Histogram
	bytesOut prometheus.Histogram
	byOp     []opSeries
}

type opSeries struct {
	latency  prometheus.Observer
	requests [protocol.CodeCount][len(modeLabels)]atomic.Pointer[prometheus.Counter]
}

func (p *Port) metricName(suffix string) string { return "quorate_" + p.cfg.Name + "_" + suffix }

func (p *Port) registerMetrics() {
	p.registerRequests()
	p.metrics.bytesIn = p.sizeHistogram(ValueIn, "value_in_bytes", "Sizes of values written.")
	p.metrics.bytesOut = p.sizeHistogram(ValueOut, "value_out_bytes", "Sizes of values read.")

	p.gauge("connections", "Open client connections.", func() int { return p.Stats().Conns })
	p.gauge("in_flight", "Requests being served. The sum over all ports is limited by max-in-flight.",
		func() int { return int(p.inFlight.Load()) })
	p.Counter("accepted_total", "Connections accepted.", p.accepted.Load)
	p.Counter("shed_total", "Requests refused because the node was overloaded.", p.shed.Load)
	if p.cfg.Refuses {
		p.Counter("refused_total", "Connections refused at the connection limit or in the handshake.", p.refused.Load)
	}
}

func (p *Port) registerRequests() {
	labels := []string{"op", "code", "mode"}
	if slices.ContainsFunc(p.cfg.Ops, func(op Op) bool { return op.Command != "" }) {
		labels = append(labels, "command")
	}
	p.metrics.requests = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: p.metricName("requests_total"),
		Help: "Requests answered, by operation, result code and bucket mode.",
	}, labels)
	latency := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    p.metricName("request_seconds"),
		Help:    "Time from reading a request to its reply, by operation.",
		Buckets: latencyBuckets,
	}, []string{"op"})

	p.metrics.byOp = make([]opSeries, len(p.cfg.Ops))
	for i, op := range p.cfg.Ops {
		p.metrics.byOp[i].latency = latency.WithLabelValues(op.Name)
	}
	p.gate.cfg.Metrics.MustRegister(p.metrics.requests, latency)
}

// sizeHistogram returns nil if no operation of the port has the flow.
func (p *Port) sizeHistogram(flow Flow, suffix, help string) prometheus.Histogram {
	if !slices.ContainsFunc(p.cfg.Ops, func(op Op) bool { return op.Value == flow }) {
		return nil
	}
	sizes := prometheus.NewHistogram(prometheus.HistogramOpts{Name: p.metricName(suffix), Help: help, Buckets: sizeBuckets})
	p.gate.cfg.Metrics.MustRegister(sizes)
	return sizes
}

func (p *Port) gauge(suffix, help string, read func() int) {
	opts := prometheus.GaugeOpts{Name: p.metricName(suffix), Help: help}
	p.gate.cfg.Metrics.MustRegister(prometheus.NewGaugeFunc(opts, func() float64 { return float64(read()) }))
}

// Counter exports a counter of the port's own as quorate_NAME_suffix.
func (p *Port) Counter(suffix, help string, read func() uint64) {
	opts := prometheus.CounterOpts{Name: p.metricName(suffix), Help: help}
	p.gate.cfg.Metrics.MustRegister(prometheus.NewCounterFunc(opts, func() float64 { return float64(read()) }))
}

// Observe counts an answered request.
func (p *Port) Observe(s Served) {
	op := &p.cfg.Ops[s.Op]
	p.requestCounter(&s).Inc()
	if !op.Stream {
		p.metrics.byOp[s.Op].latency.Observe(s.Took.Seconds())
	}
	if op.Data {
		p.gate.meter.observe(s.Code, s.Took)
	}
	if s.Code != protocol.OK {
		return
	}
	switch op.Value {
	case ValueIn:
		p.metrics.bytesIn.Observe(float64(s.In))
	case ValueOut:
		p.metrics.bytesOut.Observe(float64(s.Out))
	}
}

func (p *Port) requestCounter(s *Served) prometheus.Counter {
	mode := modeIndex(s.Mode)
	cached := &p.metrics.byOp[s.Op].requests[s.Code][mode]
	if counter := cached.Load(); counter != nil {
		return *counter
	}
	op := &p.cfg.Ops[s.Op]
	labels := []string{op.Name, s.Code.String(), modeLabels[mode]}
	if op.Command != "" {
		labels = append(labels, op.Command)
	}
	counter := p.metrics.requests.WithLabelValues(labels...)
	cached.Store(&counter)
	return counter
}
