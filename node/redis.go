package node

import (
	"net"

	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/node/resp"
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
