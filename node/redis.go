package node

import (
	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/node/resp"
)

// RedisBucket is the bucket of Redis database 0, unless --redis-databases names another.
const RedisBucket = "redis"

// serveRedis starts the Redis server if its port is open.
func (n *Node) serveRedis(p *ports) {
	if p.redis == nil {
		return
	}
	databases := n.cfg.RedisDatabases
	if len(databases) == 0 {
		databases = []string{RedisBucket}
	}
	resp.Serve(p.redis, resp.Config{
		Gate:      n.clients,
		Backend:   backend{n},
		Node:      n.cfg.Name,
		Databases: databases,
		MaxConns:  n.maxConns.redis,
		RoundTrip: n.roundTrip,
		Log:       n.log,
	})
}

// ClusterTime implements resp.Backend.
func (b backend) ClusterTime() clustertime.Time { return b.n.now().Cluster }
