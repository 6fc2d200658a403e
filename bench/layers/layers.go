// Package layers attributes the samples in CPU profiles to the layers of a server.
//
// A sample belongs to the layer of the innermost function on its stack that matches any layer. Unmatched
// samples, such as the scheduler and the garbage collector, belong to the runtime. For example, a shard's
// allocations count toward the shard, and a journal's fsync counts toward the disk and not the store.
package layers

import (
	"fmt"
	"slices"
	"strings"

	"github.com/google/pprof/profile"
)

// A Layer matches functions by substrings of their full names.
type Layer struct {
	Name  string
	Parts []string
}

// runtimeLayer receives the samples that match no layer.
const runtimeLayer = "runtime"

// disk matches file writes and syncs. It omits internal/poll, which sockets also use. File reads count
// toward the store.
var disk = Layer{"sync",
	[]string{"os.(*File).Sync", "os.(*File).Write", "syscall.Fsync", "syscall.Fdatasync", "unix.Fdatasync",
		"fileutil.Fsync", "fileutil.Fdatasync", "bbolt.fdatasync", "bolt.fdatasync", "syscall.Fallocate", "unix.SyncFileRange"}}

// Quorate lists quorate's layers. The first match wins. No layer matches node/wire, so encoding counts
// toward its caller.
var Quorate = []Layer{
	disk,
	{"store", []string{"syndtr/goleveldb", "quorate/node/store", "quorate/internal/leveldisk", "golang/snappy"}},
	{"peers", []string{"quorate/node/peer"}},
	{"front",
		[]string{"quorate/node/httpapi", "quorate/node/frames", "quorate/node/resp", "quorate/node/gate",
			"quorate/node/render", "net/http", "gorilla/mux", "prometheus"}},
	{"shard", []string{"quorate/node/core", "quorate/quorum", "quorate/hashring.", "quorate/node."}},
	{"cluster", []string{"quorate/gossip", "quorate/node/membership", "hashicorp/memberlist", "hashicorp/raft", "quorate/hashring/"}},
}

// Etcd lists the closest equivalents in etcd. Its "shard" is the Raft node and the applier.
var Etcd = []Layer{
	disk,
	{"store", []string{"/mvcc", "bbolt", "coreos/bbolt", "etcd/lease", "etcd/server/v3/lease"}},
	{"peers", []string{"/rafthttp", "etcdserver/api/snap"}},
	{"front",
		[]string{"google.golang.org/grpc", "golang.org/x/net/http2", "net/http", "v3rpc", "grpc-gateway",
			"grpc-ecosystem", "soheilhy/cmux", "prometheus"}},
	{"shard", []string{"etcd/raft", "etcd/wal", "/storage/wal", "etcdserver", "go.etcd.io/raft"}},
}

// Share is one layer's part of a profile.
type Share struct {
	Layer   string  `json:"layer"`
	Share   float64 `json:"share"`   // fraction of total CPU time
	Kernel  float64 `json:"kernel"`  // fraction of total CPU time spent in this layer's system calls
	Memory  float64 `json:"memory"`  // likewise for allocation and GC assists
	Micros  float64 `json:"us_op"`   // CPU time per operation
	Leading string  `json:"leading"` // the function with the most self time
}

// Of merges the profiles and divides cpuMicros, the server CPU time per operation, among the layers. The
// result is in layer order, with the runtime last.
func Of(profiles []*profile.Profile, layers []Layer, cpuMicros float64) ([]Share, error) {
	c := counter{layers: layers, byName: map[string]int{}, parts: make([]part, len(layers)+1)}
	for _, p := range profiles {
		if err := c.add(p); err != nil {
			return nil, err
		}
	}
	return c.shares(cpuMicros), nil
}

type part struct {
	total, kernel, memory int64
	own                   map[string]int64 // by innermost function
}

type counter struct {
	layers []Layer
	byName map[string]int // layer index by function, or -1
	parts  []part
	total  int64
}

// add counts a profile's samples, weighted by CPU time.
func (c *counter) add(p *profile.Profile) error {
	value := slices.IndexFunc(p.SampleType, func(v *profile.ValueType) bool { return v.Type == "cpu" })
	if value < 0 {
		return fmt.Errorf("not a CPU profile")
	}
	for _, s := range p.Sample {
		c.sample(s, s.Value[value])
	}
	return nil
}

func (c *counter) sample(s *profile.Sample, v int64) {
	layer, leaf := -1, ""
	var kernel, memory bool
	for _, loc := range s.Location { // locations and inlined lines are ordered innermost first
		for _, line := range loc.Line {
			if line.Function == nil {
				continue
			}
			name := line.Function.Name
			if leaf == "" {
				leaf = name
				kernel = inKernel(name)
			}
			memory = memory || layer < 0 && allocates(name)
			if layer < 0 {
				layer = c.layerOf(name)
			}
		}
	}
	if layer < 0 {
		layer = len(c.layers)
	}
	p := &c.parts[layer]
	if p.own == nil {
		p.own = map[string]int64{}
	}
	p.own[leaf] += v
	p.total += v
	c.total += v
	if kernel {
		p.kernel += v
	}
	if memory {
		p.memory += v
	}
}

func (c *counter) layerOf(function string) int {
	if i, ok := c.byName[function]; ok {
		return i
	}
	i := slices.IndexFunc(c.layers, func(l Layer) bool {
		return slices.ContainsFunc(l.Parts, func(part string) bool { return strings.Contains(function, part) })
	})
	c.byName[function] = i
	return i
}

// inKernel reports whether a function only wraps a system call.
func inKernel(function string) bool {
	return strings.Contains(function, "internal/runtime/syscall") ||
		strings.Contains(function, "runtime/internal/syscall") || strings.HasPrefix(function, "syscall.") ||
		slices.Contains([]string{"runtime.futex", "runtime.epollwait", "runtime.usleep", "runtime.madvise"}, function)
}

// allocates reports whether a function allocates memory or assists the garbage collector.
func allocates(function string) bool {
	return strings.HasPrefix(function, "runtime.mallocgc") || function == "runtime.growslice" ||
		strings.HasPrefix(function, "runtime.gcAssist")
}

func (c *counter) shares(cpuMicros float64) []Share {
	if c.total == 0 {
		return nil
	}
	var out []Share
	for i, p := range c.parts {
		s := Share{Layer: runtimeLayer, Share: c.of(p.total), Kernel: c.of(p.kernel), Memory: c.of(p.memory)}
		if i < len(c.layers) {
			s.Layer = c.layers[i].Name
		}
		s.Micros = s.Share * cpuMicros
		var most int64
		for name, v := range p.own {
			if v > most || v == most && name < s.Leading {
				most, s.Leading = v, name
			}
		}
		out = append(out, s)
	}
	return out
}

func (c *counter) of(v int64) float64 { return float64(v) / float64(c.total) }
