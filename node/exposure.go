package node

import (
	"fmt"
	"net"
	"strings"

	"github.com/quoratedb/quorate/node/store"
)

// exposed returns the listen addresses that other machines can reach, each after its flag.
func (c *Config) exposed() (flags []string) {
	for _, l := range []struct{ flag, addr string }{{"--api", c.API}, {"--gossip", c.Gossip}, {"--peer", c.Peer},
		{"--frames", c.Frames}, {"--redis", c.Redis}} {
		if beyondLoopback(l.addr) {
			flags = append(flags, l.flag+" "+l.addr)
		}
	}
	return flags
}

// beyondLoopback reports whether other machines can reach addr.
func beyondLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil || host == "localhost" {
		return false
	}
	ip := net.ParseIP(host)
	return ip == nil || !ip.IsLoopback()
}

// CheckExposure refuses to open a new data directory to the network unless the operator has chosen between
// trust and none (X1). A directory that is already in a cluster passes, so that a lost flag stops no cluster.
func (c *Config) CheckExposure() error {
	exposed := c.exposed()
	if len(exposed) == 0 || c.Trust != "" || c.Insecure || store.InCluster(c.Data) {
		return c.checkOptionalPorts()
	}
	return exposureError(exposed)
}

// checkOptionalPorts holds the frames and Redis ports to that choice even in a directory that is in a cluster. No cluster
// needs them to start.
func (c *Config) checkOptionalPorts() error {
	optional := Config{Frames: c.Frames, Redis: c.Redis}
	exposed := optional.exposed()
	if len(exposed) == 0 || c.Trust != "" || c.Insecure {
		return nil
	}
	return exposureError(exposed)
}

func exposureError(exposed []string) error {
	return fmt.Errorf("other machines could reach %s, and anybody who does could read and change all data. "+
		"Start with --trust DIR (see \"quorate trust create\"), or with --insecure if the network is protected otherwise",
		strings.Join(exposed, ", "))
}

// isOpen reports whether other machines can use this node without credentials.
func (n *Node) isOpen() bool { return n.acceptsPlain() && len(n.cfg.exposed()) > 0 }
