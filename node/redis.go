package node

import (
	"cmp"
	"context"
	"net"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/httpapi"
	"github.com/quoratedb/quorate/node/resp"
	"github.com/quoratedb/quorate/protocol"
)

// RedisBucket is the bucket of Redis database 0, unless --redis-databases names another.
const RedisBucket = "redis"

// checkRedis refuses to open the Redis port to the network without credentials, unless the operator has said
// so. Unlike with the other ports, no cluster can be stopped by this in an upgrade.
func (c *Config) checkRedis() error {
	if beyondLoopback(c.Redis) && c.Trust == "" && !c.Insecure {
		return exposureError([]string{"--redis " + c.Redis})
	}
	return nil
}

// redisPort opens the Redis port, if one is configured.
func redisPort(cfg Config, s seams) (net.Listener, error) {
	if err := cfg.checkRedis(); err != nil || cfg.Redis == "" {
		return nil, err
	}
	return listen(s, "--redis", cfg.Redis)
}

// serveRedis starts the Redis server if its port is open.
func (n *Node) serveRedis(p *ports) {
	if p.redis == nil {
		return
	}
	databases := n.cfg.RedisDatabases
	if len(databases) == 0 {
		databases = []string{RedisBucket}
	}
	m := newRedisMetrics(n.registry, &n.meter)
	n.redis = resp.Serve(p.redis, resp.Config{Backend: backend{n}, Node: n.cfg.Name, Databases: databases, MaxValue: n.cfg.MaxValueBytes,
		MaxConns: n.maxConns.redis, MaxInFlight: n.cfg.MaxInFlight, Memory: intake.New(resp.DefaultMemory, nil), Observe: m.observe, Log: n.log,
		RoundTrip: n.roundTrip})
	followRedis(n.registry, n.redis)
}

// stopRedis drains the port.
func (n *Node) stopRedis(ctx context.Context) error {
	if n.redis == nil {
		return nil
	}
	return n.redis.Shutdown(ctx)
}

// ClusterTime implements resp.Backend.
func (b backend) ClusterTime() clustertime.Time { return b.n.now().Cluster }

type redisMetrics struct {
	requests *prometheus.CounterVec
	latency  *prometheus.HistogramVec
	meter    *httpapi.Meter
	series   sync.Map // redisLabels to redisSeries, so that labels are resolved once
}

type redisLabels struct {
	command string
	code    protocol.Code
	mode    hashring.Mode
}

type redisSeries struct {
	requests prometheus.Counter
	latency  prometheus.Observer
}

func newRedisMetrics(reg prometheus.Registerer, meter *httpapi.Meter) *redisMetrics {
	m := &redisMetrics{
		meter: meter,
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "quorate_redis_requests_total",
			Help: "Redis commands answered, by command, operation, error code and bucket mode."}, []string{"command", "op", "code", "mode"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "quorate_redis_request_seconds",
			Help: "Time from starting a Redis command to encoding its reply, by operation.", Buckets: framesLatencies}, []string{"op"}),
	}
	for _, op := range resp.Ops {
		m.latency.WithLabelValues(op)
	}
	reg.MustRegister(m.requests, m.latency)
	return m
}

func (m *redisMetrics) observe(s resp.Served) {
	key := redisLabels{s.Command, s.Code, s.Mode}
	found, ok := m.series.Load(key)
	if !ok {
		found = redisSeries{m.requests.WithLabelValues(s.Command, s.Op, s.Code.String(), cmp.Or(string(s.Mode), "none")), m.latency.WithLabelValues(s.Op)}
		m.series.Store(key, found)
	}
	series := found.(redisSeries)
	series.requests.Inc()
	series.latency.Observe(s.Took.Seconds())
	if s.Op != resp.OpOther {
		m.meter.Observe(s.Code, s.Took)
	}
}

// followRedis exports the server's own counters.
func followRedis(reg prometheus.Registerer, s *resp.Server) {
	gauge := func(name, help string, read func() int) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(read()) }))
	}
	counter := func(name, help string, read func() uint64) {
		reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(read()) }))
	}
	gauge("quorate_redis_connections", "Open Redis connections.", func() int { return s.Stats().Conns })
	gauge("quorate_redis_in_flight", "Requests being served for Redis commands.", func() int { return s.Stats().InFlight })
	counter("quorate_redis_accepted_total", "Redis connections accepted.", func() uint64 { return s.Stats().Accepted })
	counter("quorate_redis_refused_total", "Redis connections refused at the connection limit.", func() uint64 { return s.Stats().Refused })
	counter("quorate_redis_cut_total", "Redis connections closed for breaking the protocol, for slowness or for not logging in.", func() uint64 { return s.Stats().Cut })
}
