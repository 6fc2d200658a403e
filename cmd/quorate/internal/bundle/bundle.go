// Package bundle collects the files of "quorate debug bundle" from a cluster's HTTP API.
//
// A bundle is meant to be handed to strangers. It therefore copies only routes that the verb "metrics" may
// read, which never show keys, and profiles that hold no memory contents. From /v1/hotkeys it copies the
// members that are named here.
package bundle

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
)

// Bundle is what was collected.
type Bundle struct {
	Files   map[string][]byte // by path
	Missing []string          // what could not be collected, and why
	Nodes   int               // how many answered

	mu sync.Mutex
}

// source is a route and the file that it is saved to.
type source struct {
	file, path string
	filter     func([]byte) ([]byte, error) // nil: keep all
}

var (
	// clusterSources are asked of one node.
	clusterSources = []source{
		{file: "ring.json", path: "/v1/cluster/ring"},
		{file: "buckets.json", path: "/v1/buckets"},
		{file: "operations.json", path: "/v1/operations"},
		{file: "repair.json", path: "/v1/repair"},
		{file: "hints.json", path: "/v1/hints"},
		{file: "load.json", path: "/v1/hotkeys", filter: withoutKeys},
	}
	// nodeSources are asked of every node, after its view of the cluster.
	nodeSources = []source{
		{file: "readyz.json", path: "/readyz?verbose"},
		{file: "metrics.txt", path: "/metrics"},
		{file: "goroutines.txt", path: profiles + "goroutine?debug=1"}, // debug=2 would show arguments
		{file: "heap.pprof", path: profiles + "heap"},
	}
)

const (
	profiles    = "/debug/pprof/"
	nodesAtOnce = 8
)

// Collect asks the nodes at c.Addrs, and all nodes that they know. It fails only if none of c.Addrs shows
// its view of the cluster, or ctx ends.
func Collect(ctx context.Context, c *rest.Client) (*Bundle, error) {
	b := &Bundle{Files: map[string][]byte{}}
	given := slices.Compact(slices.Sorted(slices.Values(c.Addrs)))
	views := b.askNodes(ctx, c, given)
	var answered []string
	for i := range views {
		if views[i].err == nil {
			answered = append(answered, given[i])
		}
	}
	if len(answered) == 0 {
		return nil, views[0].err
	}
	b.askNodes(ctx, c, others(given, views))
	for _, s := range clusterSources {
		b.save(ctx, at(c, answered...), "", s)
	}
	if slices.Sort(b.Missing); len(b.Missing) > 0 {
		b.Files["missing.txt"] = []byte(strings.Join(b.Missing, "\n") + "\n")
	}
	return b, ctx.Err()
}

func at(c *rest.Client, addrs ...string) *rest.Client {
	return &rest.Client{Addrs: addrs, HTTP: c.HTTP, Timeout: c.Timeout, Failed: c.Failed}
}

// clusterView is the part of /v1/cluster that leads to other nodes.
type clusterView struct {
	Nodes []struct{ Name, API string }
	from  string // the name of the node that answered
	err   error
}

// others returns the addresses of the nodes that the views list, except for those that were asked, perhaps
// at another address.
func others(asked []string, views []clusterView) (addrs []string) {
	for i := range views {
		scheme, _, _ := strings.Cut(asked[i], "://")
		for _, n := range views[i].Nodes {
			addr := scheme + "://" + n.API
			if !slices.Contains(asked, addr) && !slices.ContainsFunc(views, func(v clusterView) bool { return v.from == n.Name }) {
				addrs = append(addrs, addr)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(addrs)))
}

// notInFileName matches what an address, which a node chooses, must not bring into a path.
var notInFileName = regexp.MustCompile(`[^\w.-]+|\.\.+`)

// askNodes saves the files of each node under its address, and returns their views in the order of addrs.
func (b *Bundle) askNodes(ctx context.Context, c *rest.Client, addrs []string) []clusterView {
	views := make([]clusterView, len(addrs))
	var all errgroup.Group
	all.SetLimit(nodesAtOnce)
	for i, addr := range addrs {
		all.Go(func() error {
			_, host, _ := strings.Cut(addr, "://")
			node, dir, v := at(c, addr), "nodes/"+notInFileName.ReplaceAllString(host, "_")+"/", &views[i]
			reply, err := b.save(ctx, node, dir, source{file: "cluster.json", path: "/v1/cluster"})
			if v.err = err; err == nil {
				v.from, v.err = reply.Header.Get("Quorate-Served-By"), json.Unmarshal(reply.Body, v)
			} else if !errors.As(err, new(*rest.Problem)) {
				return nil // an overloaded node refuses /v1/cluster but serves its metrics; a silent one serves nothing
			}
			for _, s := range nodeSources {
				b.save(ctx, node, dir, s)
			}
			b.mu.Lock()
			defer b.mu.Unlock()
			b.Nodes++
			return nil
		})
	}
	_ = all.Wait() // errors are in the views
	return views
}

// save adds one file, or the reason why it is missing.
func (b *Bundle) save(ctx context.Context, c *rest.Client, dir string, s source) (*rest.Reply, error) {
	reply, err := c.Do(ctx, rest.Request{Method: http.MethodGet, Path: s.path})
	if err == nil && s.filter != nil {
		reply.Body, err = s.filter(reply.Body)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	var p *rest.Problem
	switch {
	case err == nil:
		b.Files[dir+s.file] = reply.Body
	case errors.As(err, &p) && p.Status == http.StatusNotFound && strings.HasPrefix(s.path, profiles): // off by default
	default:
		b.Missing = append(b.Missing, fmt.Sprintf("%s%s: %v", dir, s.file, err))
	}
	return reply, err
}

// withoutKeys copies the figures of /v1/hotkeys. It leaves out the keys, and the advice, which may name them.
func withoutKeys(body []byte) ([]byte, error) {
	var load struct {
		Requests float64 `json:"requests"`
		Bytes    float64 `json:"bytes"`
		Keys     []struct {
			Bucket    string          `json:"bucket"`
			Partition int             `json:"partition"`
			State     string          `json:"state"`
			Share     float64         `json:"share"`
			Reads     json.RawMessage `json:"reads"`
			Writes    json.RawMessage `json:"writes"`
			Bytes     json.RawMessage `json:"bytes"`
			Relief    json.RawMessage `json:"relief"`
		} `json:"keys"`
		Clients json.RawMessage `json:"clients"`
		Buckets json.RawMessage `json:"buckets"`
		Nodes   json.RawMessage `json:"nodes"`
	}
	if err := json.Unmarshal(body, &load); err != nil {
		return nil, err
	}
	return json.Marshal(load)
}
