// Package demo runs several real nodes as child processes on loopback, with a light load and with faults
// triggered from the keyboard or a script. The nodes never outlive their parent.
package demo

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/sim/live"
)

// Limits on nodes and ports. More than NodesMax nodes are of no use on one machine.
const (
	NodesMax = 25
	portStep = 10 // node i uses port+10(i-1) for the API, the next two for gossip and peers, and redisOffset
	portMax  = 65535
)

// Options configures a demo.
type Options struct {
	Nodes    int
	Dir      string // "" uses a temporary directory that is removed on exit
	APIPort  int
	Duration time.Duration // 0 runs until the user quits
	Script   []Event
	// Isolation routes the traffic between nodes through this process, so that nodes can be isolated from
	// the keyboard. A script that isolates a node implies it.
	Isolation bool
	// Proxied is like Isolation, but also applies without a terminal, for the sake of the console.
	Proxied bool
	// Secure starts the nodes with trust directories.
	Secure bool
	// Command is the node's executable and leading arguments. "serve" and its flags are appended.
	Command []string
	Env     []string
	Term    Terminal

	redis bool // the nodes open their Redis ports
}

// nodePlan holds the addresses and paths of one node.
type nodePlan struct {
	name              string
	api, gossip, peer string
	redis             string // "" if the port stays closed
	data, log         string
	trust             string   // "" unless the demo is secure
	extra             []string // additional arguments for serve
}

// Check validates the options.
func (o *Options) Check() error {
	if o.Nodes < 1 || o.Nodes > NodesMax {
		return fmt.Errorf("--nodes: %d is outside 1 to %d", o.Nodes, NodesMax)
	}
	if last := o.APIPort + portStep*(o.Nodes+o.addable()-1) + redisOffset; o.APIPort < 1 || last > portMax {
		return fmt.Errorf("--api-port: ports %d to %d are outside 1 to %d", o.APIPort, last, portMax)
	}
	if o.Duration < 0 {
		return fmt.Errorf("--duration: %v is negative", o.Duration)
	}
	if o.isolates() && o.Nodes > live.LinksMax {
		return fmt.Errorf("--script: isolation supports at most %d nodes", live.LinksMax)
	}
	count := o.Nodes
	for _, e := range o.Script {
		if e.Action == Add && e.Node == count && count < o.Nodes+o.addable() {
			count++
			continue
		}
		if e.Action == Add {
			return fmt.Errorf("--script: %v: the next node to add is n%d, and n%d is the last", e, count+1, o.Nodes+o.addable())
		}
		if e.Node >= count {
			return fmt.Errorf("--script: %v: there are %d nodes", e, count)
		}
	}
	return nil
}

// isolates reports whether traffic between nodes must pass through this process.
func (o *Options) isolates() bool {
	wanted := o.Proxied || o.Isolation && o.Term.In != nil
	possible := o.Nodes > 1 && o.Nodes <= live.LinksMax
	scripted := slices.ContainsFunc(o.Script, func(e Event) bool { return e.Action == Isolate })
	return scripted || wanted && possible
}

// plan returns the initial nodes, followed by the nodes that can be added later.
func (o *Options) plan(dir string) []nodePlan {
	plans := make([]nodePlan, o.Nodes+o.addable())
	for i := range plans {
		port := o.APIPort + portStep*i
		at := func(p int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(p)) }
		name := "n" + strconv.Itoa(i+1)
		plans[i] = nodePlan{
			name:   name,
			api:    at(port),
			gossip: at(port + 1),
			peer:   at(port + 2),
			data:   filepath.Join(dir, name),
			log:    filepath.Join(dir, name+".log"),
		}
		if o.redis {
			plans[i].redis = at(port + redisOffset)
		}
	}
	return plans
}

// args returns a node's arguments. first lists the nodes that bootstrap the cluster.
func (p nodePlan) args(first []nodePlan) []string {
	args := []string{"serve", "--name", p.name, "--data", p.data, "--api", p.api, "--gossip", p.gossip, "--peer", p.peer,
		"--log-format", "text", "--stop-with-stdin", "--disk-reserve-bytes", "67108864"} // small, so that the demo runs on a small disk
	args = append(args, "--hot-key-rate", hotKeyRate)
	args = append(args, "--memory", "512MiB") // the nodes share one machine
	if p.redis != "" {
		args = append(args, "--redis", p.redis)
	}
	if p.trust != "" {
		args = append(args, "--trust", p.trust)
	}
	args = append(args, p.extra...)
	if len(first) == 1 && p.name == first[0].name {
		return args
	}
	var join []string
	founder := false
	for _, o := range first {
		join = append(join, o.gossip)
		founder = founder || o.name == p.name
	}
	args = append(args, "--join", strings.Join(join, ","))
	if founder {
		args = append(args, "--bootstrap-expect", strconv.Itoa(len(first)))
	}
	return args
}

// portsFree returns an error if any of the nodes' addresses is in use.
func portsFree(ctx context.Context, plans []nodePlan) error {
	var lc net.ListenConfig
	var busy []string
	for _, p := range plans {
		for _, addr := range []string{p.api, p.gossip, p.peer, p.redis} {
			if addr == "" {
				continue
			}
			l, err := lc.Listen(ctx, "tcp", addr)
			if err == nil {
				err = l.Close()
			}
			if err == nil && addr == p.gossip {
				var c net.PacketConn
				c, err = lc.ListenPacket(ctx, "udp", addr)
				if err == nil {
					err = c.Close()
				}
			}
			if err != nil {
				busy = append(busy, addr+" ("+p.name+")")
			}
		}
	}
	if busy != nil {
		return fmt.Errorf("already in use: %s; stop the other demo or node, or choose other ports with --api-port",
			strings.Join(busy, ", "))
	}
	return nil
}

// workDir creates the working directory. clean removes it if it is temporary.
func workDir(dir string) (path string, clean func() error, err error) {
	if dir == "" {
		path, err = os.MkdirTemp("", "quorate-demo-")
		return path, func() error { return os.RemoveAll(path) }, err
	}
	if err = os.MkdirAll(dir, 0o700); err != nil {
		return "", nil, err
	}
	return dir, func() error { return nil }, nil
}
