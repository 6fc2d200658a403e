package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/frames"
	"github.com/quoratedb/quorate/node/httpapi"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/stripes"
	"github.com/quoratedb/quorate/protocol"
)

// framesPort opens the frames port, if one is configured. It refuses a port that other machines could
// reach without TLS.
func framesPort(cfg Config, s seams) (net.Listener, error) {
	if cfg.Frames == "" {
		return nil, nil
	}
	l, err := listen(s, "--frames", cfg.Frames)
	if err != nil {
		return nil, err
	}
	if err := frames.CheckListen(l.Addr()); err != nil && cfg.Trust == "" {
		return nil, errors.Join(fmt.Errorf("--frames %s: %w", cfg.Frames, err), l.Close())
	}
	return l, nil
}

// serveFrames starts the frames server if its port is open.
func (n *Node) serveFrames(p *ports) error {
	if p.frames == nil {
		return nil
	}
	n.framesAddr = p.frames.Addr().String()
	m := newFramesMetrics(n.registry)
	m.meter = &n.meter
	var err error
	n.frames, err = frames.Serve(p.frames, frames.Config{
		Backend: backend{n},
		Self: func() render.Self {
			id := n.store.Identity()
			return render.Self{SID: id.SID, Node: n.cfg.Name, Cluster: id.Cluster}
		},
		Guarded: p.guard != nil, Observe: m.observe, MaxValue: n.cfg.MaxValueBytes, MaxTotal: n.cfg.MaxInFlight, MaxConns: n.maxConns.frames, Log: n.log,
	})
	if err == nil {
		m.follow(n.registry, n.frames)
	}
	return err
}

// FramesAddr returns the listen address for frames, or "" if they are disabled.
func (n *Node) FramesAddr() string { return n.framesAddr }

// stopFrames drains the port.
func (n *Node) stopFrames(ctx context.Context) error {
	if n.frames == nil {
		return nil
	}
	return n.frames.Shutdown(ctx)
}

// Submit implements frames.Backend.
func (b backend) Submit(ring *hashring.Ring, reqs []*step.Request) {
	for len(reqs) > submitMax {
		b.n.router.submit(ring, reqs[:submitMax])
		reqs = reqs[submitMax:]
	}
	b.n.router.submit(ring, reqs)
}

// submitMax is how many requests are submitted at a time: about as many as one read from a connection
// yields.
const submitMax = 64

// submit queues at most submitMax requests without waiting for replies. Requests for the same shard are
// queued together, so they share a wake-up and a batch.
func (r *router) submit(ring *hashring.Ring, reqs []*step.Request) {
	var at [submitMax]int
	for i, req := range reqs {
		if at[i] = r.shardOf(ring, req); stripes.Spread(req) {
			at[i] = -1
			go func() { r.reply(req.Waiter, r.striped.Do(context.Background(), req)) }() // ends by the request's deadline
		}
	}
	var buf [submitMax]step.Event
	for i, s := range r.shards {
		events := buf[:0]
		for k, req := range reqs {
			if at[k] == i {
				events = append(events, step.Event{Request: req})
			}
		}
		if len(events) == 0 {
			continue
		}
		if s.mailbox.late() { // queueing more would only raise the latency of all requests
			for _, e := range events {
				r.reply(e.Request.Waiter, late(e.Request))
			}
			continue
		}
		for _, e := range events[s.mailbox.putAll(events, maxMailbox):] {
			r.reply(e.Request.Waiter, busy(e.Request))
		}
	}
}

// late sheds a request for a shard that has not kept up for a while.
func late(req *step.Request) *step.Reply {
	return &step.Reply{Code: protocol.Overloaded, Outcome: fate(req, protocol.NotApplied), Detail: "requests wait too long for this shard", RetryAfter: render.ShedRetryAfter}
}

// putAll appends as many items as fit within bound and returns their number.
func (q *queue[T]) putAll(items []T, bound int) int {
	q.mu.Lock()
	n := min(len(items), max(0, bound-len(q.items)))
	first := len(q.items) == 0 && n > 0
	q.items = append(q.items, items[:n]...)
	if first {
		q.since = time.Since(q.began)
	}
	q.mu.Unlock()
	if first {
		q.wake()
	}
	return n
}

// framesMetrics resolves each label combination once, like the HTTP metrics.
type framesMetrics struct {
	requests *prometheus.CounterVec
	latency  *prometheus.HistogramVec
	bytesIn  prometheus.Histogram
	bytesOut prometheus.Histogram
	meter    *httpapi.Meter

	counters  [framesOps][protocol.CodeCount][framesModes]atomic.Pointer[prometheus.Counter]
	latencies [framesOps]prometheus.Observer
}

const (
	framesOps   = protocol.OpEnd // 0 is an unknown operation
	framesModes = 3
)

var framesModeNames = [framesModes]string{"none", string(hashring.Eventual), string(hashring.Strong)}

func newFramesMetrics(reg prometheus.Registerer) *framesMetrics {
	m := &framesMetrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "quorate_frames_requests_total",
			Help: "Frames requests answered, by operation, error code and bucket mode."}, []string{"op", "code", "mode"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "quorate_frames_request_seconds",
			Help: "Time from reading a request to encoding its reply, by operation.", Buckets: framesLatencies}, []string{"op"}),
		bytesIn: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "quorate_frames_value_in_bytes",
			Help: "Sizes of values written over frames.", Buckets: framesSizes}),
		bytesOut: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "quorate_frames_value_out_bytes",
			Help: "Sizes of values read over frames.", Buckets: framesSizes}),
	}
	for op := range framesOps {
		if op == 0 || op.InFrames() {
			m.latencies[op] = m.latency.WithLabelValues(opLabel(op))
		}
	}
	reg.MustRegister(m.requests, m.latency, m.bytesIn, m.bytesOut)
	return m
}

func opLabel(op protocol.Op) string {
	if op == 0 {
		return "other"
	}
	return op.String()
}

// The same histogram buckets as for HTTP, in seconds and in bytes.
var (
	framesLatencies = []float64{50e-6, 100e-6, 200e-6, 400e-6, 800e-6, 1.6e-3, 3e-3, 6e-3, 12e-3, 25e-3, 50e-3, 0.1, 0.25, 0.5, 1, 2, 10, 60}
	framesSizes     = []float64{0, 64, 256, 1 << 10, 4 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20, 4 << 20}
)

// follow exports the server's own counters.
func (m *framesMetrics) follow(reg prometheus.Registerer, s *frames.Server) {
	for _, f := range []struct {
		name, help string
		read       func(frames.Stats) float64
	}{
		{"quorate_frames_connections", "Open client connections.", func(s frames.Stats) float64 { return float64(s.Conns) }},
		{"quorate_frames_in_flight", "Requests being served.", func(s frames.Stats) float64 { return float64(s.InFlight) }},
	} {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: f.name, Help: f.help}, func() float64 { return f.read(s.Stats()) }))
	}
	for _, f := range []struct {
		name, help string
		read       func(frames.Stats) uint64
	}{
		{"quorate_frames_accepted_total", "Connections accepted.", func(s frames.Stats) uint64 { return s.Accepted }},
		{"quorate_frames_refused_total", "Connections refused in the handshake because of token, version, cluster or connection limit.", func(s frames.Stats) uint64 { return s.Refused }},
		{"quorate_frames_garbage_total", "Connections that spoke another protocol or sent no hello in time.", func(s frames.Stats) uint64 { return s.Garbage }},
		{"quorate_frames_cut_total", "Connections closed for sending malformed frames or not reading replies.", func(s frames.Stats) uint64 { return s.Cut }},
		{"quorate_frames_shed_total", "Requests refused because the node was at its limit.", func(s frames.Stats) uint64 { return s.Shed }},
		{"quorate_frames_writes_total", "Write system calls on client connections.", func(s frames.Stats) uint64 { return s.Writes }},
		{"quorate_frames_reads_total", "Read system calls on client connections.", func(s frames.Stats) uint64 { return s.Reads }},
	} {
		reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: f.name, Help: f.help}, func() float64 { return float64(f.read(s.Stats())) }))
	}
}

// observe counts one answered request.
func (m *framesMetrics) observe(s *frames.Served) {
	op := s.Op
	mode := 0
	switch s.Mode {
	case hashring.Eventual:
		mode = 1
	case hashring.Strong:
		mode = 2
	}
	p := &m.counters[op][s.Code][mode]
	c := p.Load()
	if c == nil {
		made := m.requests.WithLabelValues(opLabel(op), s.Code.String(), framesModeNames[mode])
		c = &made
		p.Store(c)
	}
	(*c).Inc()
	m.latencies[op].Observe(s.Took.Seconds())
	if op != protocol.OpRing {
		m.meter.Observe(s.Code, s.Took)
	}
	if s.Code != protocol.OK {
		return
	}
	switch op {
	case protocol.OpPut:
		m.bytesIn.Observe(float64(s.In))
	case protocol.OpGet:
		m.bytesOut.Observe(float64(s.Out))
	}
}
