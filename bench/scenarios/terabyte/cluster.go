package terabyte

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/internal/workload"
	"github.com/quoratedb/quorate/protocol"
)

const (
	nodes      = 3
	partitions = 8
	bucket     = "data"
	smallValue = 100
	largeValue = 1024

	pollEvery = 2 * time.Second
	waitMax   = 2 * time.Hour // for any one task
	settleMax = 10 * time.Minute
	idleBytes = 1 << 20 // a second, read and written by all nodes

	// noScrub is the slowest scrub. It reads everything, and would show in the figures of the other tasks.
	noScrub = "QUORATE_SCRUB_EVERY=2160h"
	mb      = 1e6
	mib     = 1 << 20
)

// cluster is a running cluster with one bucket. It holds the even keys, so that odd ones can be spread among them.
type cluster struct {
	*servers.Quorate
	bin, dir   string
	env        []string
	keys       int
	valueBytes int
	ascending  bool
}

// shape says what a cluster holds.
type shape struct {
	bin        string
	nodes      int
	keys       int
	valueBytes int
	strong     bool
	ascending  bool   // the keys are loaded in order
	grown      bool   // one node is loaded and fills the others, which takes half the processor time
	dir        string // "": a new one
}

// start starts a cluster and creates its bucket, but loads nothing.
func (tb *testbed) start(ctx context.Context, s shape) (c *cluster, err error) {
	c = &cluster{bin: s.bin, dir: s.dir, keys: s.keys, valueBytes: s.valueBytes, ascending: s.ascending}
	c.env = []string{fmt.Sprint("QUORATE_PARTITIONS=", partitions), "QUORATE_REPLACE_AFTER=0s", "QUORATE_PROFILE=true", noScrub}
	if s.bin != tb.old {
		c.env = append(c.env, fmt.Sprintf("QUORATE_MEMORY=%dMiB", tb.memoryMiB))
	}
	if c.dir == "" {
		c.dir, err = os.MkdirTemp(tb.Dir, "cluster")
	} else {
		err = os.MkdirAll(c.dir, 0o755)
	}
	if err != nil {
		return nil, err
	}
	first := s.nodes
	if s.grown {
		kept, _ := filepath.Glob(filepath.Join(c.dir, "n*", "identity")) // the pattern is valid
		first = max(1, len(kept))
	}
	c.Quorate, err = servers.StartQuorate(ctx, s.bin, c.dir, first, false, c.env...)
	if err != nil {
		return nil, err
	}
	settings := protocol.Bucket{Name: bucket, Mode: "eventual", Conflict: "lww", N: nodes}
	if s.strong {
		settings = protocol.Bucket{Name: bucket, Mode: "strong"}
	}
	if err := c.CreateBucket(ctx, settings); err != nil {
		c.Stop()
		return nil, err
	}
	return c, nil
}

// startLoaded starts a cluster, and loads it unless an earlier run has.
func (tb *testbed) startLoaded(ctx context.Context, s shape) (*cluster, error) {
	c, err := tb.start(ctx, s)
	if err != nil {
		return nil, err
	}
	_, err = c.loadRest(ctx)
	for err == nil && len(c.Addrs()) < s.nodes {
		err = c.grow(ctx)
	}
	if err != nil {
		c.Stop()
		return nil, err
	}
	return c, nil
}

// loadRest loads the keys that the cluster does not have yet. If there are none, the cost is zero.
func (c *cluster) loadRest(ctx context.Context) (cost, error) {
	mark := filepath.Join(c.dir, "loaded")
	text, _ := os.ReadFile(mark) // without it, nothing is loaded
	loaded, _ := strconv.Atoi(string(text))
	if loaded >= c.keys {
		return cost{}, errors.Join(c.awaitFull(ctx), c.settle(ctx))
	}
	bulk := c.bulk(load.KeyRange(2*loaded, c.keys-loaded, 2))
	bulk.Ascending = c.ascending
	spent, err := c.load(ctx, bulk)
	if err != nil {
		return cost{}, err
	}
	return spent, os.WriteFile(mark, []byte(strconv.Itoa(c.keys)), 0o644)
}

// grow adds a node, and returns once it has all keys.
func (c *cluster) grow(ctx context.Context) error {
	before := used(c.Pids()...)
	if err := c.Add(ctx); err != nil {
		return err
	}
	if err := c.awaitFull(ctx); err != nil {
		return err
	}
	err := c.settle(ctx)
	spent := used(c.Pids()...).minus(before)
	logf("a node was added in %.0f s: %.1f us for each key", spent.seconds, 1e6*spent.cpu/float64(c.keys))
	return err
}

// discard stops the cluster and frees its disk for the next one.
func (tb *testbed) discard(c *cluster) {
	c.Stop()
	if !tb.Keep && filepath.Dir(c.dir) == tb.Dir {
		_ = os.RemoveAll(c.dir) // the harness tries again at the end
	}
}

func (c *cluster) keyspace() *load.Keyspace { return load.KeyRange(0, c.keys, 2) }

// spreadKeys returns n keys that the cluster was not loaded with, evenly spread among those that it was.
func (c *cluster) spreadKeys(n int) *load.Keyspace { return load.KeyRange(1, n, 2*max(1, c.keys/n)) }

func (c *cluster) bulk(keys *load.Keyspace) load.Bulk {
	return load.Bulk{Addrs: c.Addrs(), Bucket: bucket, Keys: keys, ValueBytes: c.valueBytes}
}

// load runs a bulk load, and returns its cost up to the end of the compactions that it has caused.
func (c *cluster) load(ctx context.Context, bulk load.Bulk) (cost, error) {
	logf("loading %d keys with values of %d bytes", bulk.Keys.Len(), c.valueBytes)
	spent, err := c.costOf(func() error {
		if err := bulk.Run(ctx); err != nil {
			return err
		}
		return c.settle(ctx)
	})
	keys := float64(bulk.Keys.Len() * len(c.Addrs()))
	logf("loaded in %.0f s: %.1f us and %.0f bytes written for each key and node", spent.seconds, 1e6*spent.cpu/keys, spent.written/keys)
	return spent, err
}

// settle returns once the nodes are idle. A paced compaction takes too little processor time to be told by that alone.
func (c *cluster) settle(ctx context.Context) error {
	for deadline := time.Now().Add(settleMax); time.Now().Before(deadline); {
		before := used(c.Pids()...)
		if err := load.Settle(ctx, c.Pids(), time.Until(deadline)); err != nil {
			return err
		}
		if spent := used(c.Pids()...).minus(before); spent.read+spent.written < idleBytes*spent.seconds {
			break
		}
	}
	return nil
}

// cost is what processes have used.
type cost struct {
	cpu     float64 // seconds
	read    float64 // bytes, from files and sockets
	written float64 // bytes, to the disk
	seconds float64 // elapsed
}

func (c cost) plus(o cost) cost {
	return cost{c.cpu + o.cpu, c.read + o.read, c.written + o.written, c.seconds + o.seconds}
}

func (c cost) minus(o cost) cost {
	return cost{c.cpu - o.cpu, c.read - o.read, c.written - o.written, c.seconds - o.seconds}
}

var began = time.Now()

// used returns what the processes have used since they started.
func used(pids ...int) cost {
	p := load.SampleProcs(pids)
	return cost{p.CPU, float64(p.ReadBytes), float64(p.WriteBytes), time.Since(began).Seconds()}
}

// costOf returns what all nodes use while work runs. None may restart meanwhile.
func (c *cluster) costOf(work func() error) (cost, error) {
	before := used(c.Pids()...)
	err := work()
	return used(c.Pids()...).minus(before), err
}

// until polls a condition. Errors of single polls do not count, since nodes restart.
func until(ctx context.Context, what string, holds func() (bool, error)) error {
	deadline := time.Now().Add(waitMax)
	for {
		ok, err := holds()
		if ok && err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("waited %v until %s; the last error was %w", waitMax, what, err)
		}
		if err := workload.Sleep(ctx, pollEvery); err != nil {
			return err
		}
	}
}

// total returns the sum of some metrics over all nodes.
func (c *cluster) total(ctx context.Context, names ...string) (float64, error) {
	return c.totalOfFirst(ctx, len(c.Addrs()), names...)
}

// totalOfFirst returns the sum of some metrics over the first n nodes. A metric that does not exist is an error.
func (c *cluster) totalOfFirst(ctx context.Context, n int, names ...string) (sum float64, err error) {
	for i := range n {
		metrics, err := c.Metrics(ctx, i)
		if err != nil {
			return 0, err
		}
		for _, name := range names {
			value, exists := metrics[name]
			if !exists {
				return 0, fmt.Errorf("there is no metric quorate_%s", name)
			}
			sum += value
		}
	}
	return sum, nil
}

// awaitSync returns once node i has compared all its partitions with its peers, and lacks nothing.
func (c *cluster) awaitSync(ctx context.Context, i int) error {
	return until(ctx, "the node is in sync", func() (bool, error) {
		status, _, err := c.Get(ctx, i, "/readyz?sync")
		return status == http.StatusOK, err
	})
}

// awaitFull returns once all partitions are healthy and every node has all keys.
func (c *cluster) awaitFull(ctx context.Context) error {
	return until(ctx, "every node has all keys", func() (bool, error) {
		_, body, err := c.Get(ctx, 0, "/v1/cluster")
		if err != nil {
			return false, err
		}
		var status protocol.ClusterStatus
		err = json.Unmarshal(body, &status)
		full := 0
		for _, node := range status.Nodes {
			if node.Keys >= uint64(c.keys) {
				full++
			}
		}
		return status.Partitions.OK == partitions && full == len(c.Addrs()), err
	})
}

// restart kills node i and starts it with further variables.
func (c *cluster) restart(ctx context.Context, i int, env ...string) error {
	c.Kill(i)
	c.Env(append(c.env[:len(c.env):len(c.env)], env...)...)
	return c.Restart(ctx, i)
}

// cacheFiles brings the files of the first n nodes into memory. If the process may lock that much, they stay there until
// release is called; some systems drop pages that have not been used for a few seconds.
func (c *cluster) cacheFiles(n int) (release func(), err error) {
	var mapped [][]byte
	release = func() {
		for _, pages := range mapped {
			_ = syscall.Munmap(pages) // fails only for a bad argument
		}
	}
	for i := 0; i < n && err == nil; i++ {
		err = filepath.WalkDir(c.Data(i), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || entry.Name() == "spare" {
				return err
			}
			pages, err := cacheFile(path)
			mapped = append(mapped, pages)
			return err
		})
	}
	return release, err
}

// cacheFile returns the mapping that locks a file in memory, or nil if it could only be read.
func cacheFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, nil // the node has removed it meanwhile
	}
	defer file.Close()
	size, err := io.Copy(io.Discard, file)
	if err != nil || size == 0 {
		return nil, err
	}
	pages, err := syscall.Mmap(int(file.Fd()), 0, int(size), syscall.PROT_READ, syscall.MAP_SHARED)
	if err == nil {
		_ = syscall.Mlock(pages) // the rows' notes say how many reads have waited for the disk
	}
	return pages, err
}

// phase runs load through the given nodes, and fails if a request does. query is appended to the path of reads.
func (c *cluster) phase(ctx context.Context, addrs []string, keys *load.Keyspace, spec, query string, o load.Options) (load.Result, error) {
	path := "/v1/kv/" + bucket + "/%s"
	driver, err := load.Open("http", addrs, load.Opts{"put": path, "get": path + query, "retry": "20"})
	if err != nil {
		return load.Result{}, err
	}
	defer driver.Close()
	result, err := load.RunSpec(ctx, driver, keys, spec, o)
	if err == nil && result.Missing+result.Wrong > 0 {
		err = fmt.Errorf("%s: %d reads found nothing and %d a wrong value", spec, result.Missing, result.Wrong)
	}
	if err == nil && result.Errs > result.Ops/100 {
		err = fmt.Errorf("%s: %d of %d requests failed: %s", spec, result.Errs, result.Ops, result.FirstErr)
	}
	return result, err
}
