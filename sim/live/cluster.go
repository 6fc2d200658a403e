package live

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/quoratedb/quorate/internal/process"
)

// cluster is the nodes that this process runs, and their links.
type cluster struct {
	children []*child
	spares   []*child // nodes that join later
	links    *Links

	mu   sync.Mutex
	died []string // unexpected exits, with the tails of their logs
}

// newCluster prepares the nodes in dir; nothing runs yet.
func newCluster(o *Options, dir string) (*cluster, error) {
	c := &cluster{}
	nodes := o.Nodes + o.spares()
	ports, err := freePorts(3 * nodes)
	if err != nil {
		return nil, err
	}
	at := func(i int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(ports[i])) }
	var ends []Endpoint
	var join []string
	for i := range nodes {
		ends = append(ends, Endpoint{Gossip: at(3 * i), Peer: at(3*i + 1)})
		if i < o.Nodes {
			join = append(join, ends[i].Gossip)
		}
	}
	c.links, err = NewLinks(ends)
	if err != nil {
		return nil, err
	}
	for i := range nodes {
		name := nodeName(i)
		n := &child{api: at(3*i + 2), switches: filepath.Join(dir, name+".switches")}
		args := []string{"serve", "--name", name, "--data", filepath.Join(dir, name), "--api", n.api, "--gossip", ends[i].Gossip,
			"--peer", ends[i].Peer, "--log-format", "text", "--stop-with-stdin", "--testing.switches", n.switches,
			"--disk-reserve-bytes", "67108864", "--memory", "512MiB",
			"--partitions", "64"} // fewer than the default, so that membership changes finish within a short run
		if runtime.GOOS == "linux" || runtime.GOOS == "darwin" { // other systems lack a suitable clock
			args = append(args, "--strong-lease", "1s")
		}
		if nodes > 1 {
			args = append(args, "--join", strings.Join(join, ","))
		}
		if i < o.Nodes && o.Nodes > 1 {
			args = append(args, "--bootstrap-expect", strconv.Itoa(o.Nodes))
		}
		n.Child = process.Child{
			Name:    name,
			Command: slices.Concat(o.Command, args, c.links.Arguments(i)),
			Env:     append(slices.Clone(o.Env), TestingEnv),
			Log:     filepath.Join(dir, name+".log"),
			OnExit:  func(err error) { c.exited(n, err) },
		}
		if i < o.Nodes {
			c.children = append(c.children, n)
		} else {
			c.spares = append(c.spares, n)
		}
	}
	return c, nil
}

// Ports come from below the ephemeral range, so that they stay free while a node is down.
const (
	portLow  = 22000
	portHigh = 31000
)

// freePorts finds ports that are free for TCP and UDP now.
func freePorts(count int) ([]int, error) {
	var out []int
	port := portLow + rand.IntN(portHigh-portLow)
	for range portHigh - portLow {
		port++
		if port >= portHigh {
			port = portLow
		}
		if portFree(port) {
			out = append(out, port)
			if len(out) == count {
				return out, nil
			}
		}
	}
	return nil, fmt.Errorf("only %d of %d ports are free between %d and %d", len(out), count, portLow, portHigh)
}

func portFree(port int) bool {
	addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	u, err := net.ListenPacket("udp", addr)
	if err == nil {
		err = u.Close()
	}
	return l.Close() == nil && err == nil
}

// exited records that a node exited on its own, unless it did so because it was removed.
func (c *cluster) exited(n *child, err error) {
	if err == nil && n.leaving.Load() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.died = append(c.died, fmt.Sprintf("%s exited unexpectedly (%v):\n%s", n.Name, err, n.Tail()))
}

// dead returns the unexpected exits so far.
func (c *cluster) dead() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]string(nil), c.died...)
}

func (c *cluster) start(ctx context.Context) error {
	for _, n := range c.children {
		if err := errors.Join(ctx.Err(), n.start()); err != nil {
			return err
		}
	}
	return nil
}

// heal undoes every fault: links, clocks, disks, Raft, paused and killed nodes.
func (c *cluster) heal() error {
	c.links.Heal()
	var errs []error
	for _, n := range slices.Concat(c.children, c.spares) {
		if n.State() == process.Unstarted {
			continue
		}
		if err := os.Remove(n.switches); err != nil && !os.IsNotExist(err) {
			errs = append(errs, err)
		}
		if n.State().Alive() {
			if err := n.setPaused(false); !n.leaving.Load() { // a leaving node may have just exited
				errs = append(errs, err)
			}
		} else {
			errs = append(errs, n.start())
		}
	}
	return errors.Join(errs...)
}

// stop shuts down all nodes and links and waits for them.
func (c *cluster) stop() error {
	return errors.Join(process.StopAll(slices.Concat(c.children, c.spares), stopTimeout), c.links.Close())
}
