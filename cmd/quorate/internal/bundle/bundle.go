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

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/protocol"
)

// Bundle is what was collected.
type Bundle struct {
	Files   map[string][]byte // by path
	Missing []string          // what could not be collected, and why
	Nodes   int               // how many answered

	mu sync.Mutex
}

// source is a call and the file that it is saved to.
type source struct {
	file     string
	get      getter
	optional bool // nodes answer 404 unless it is switched on
}

type getter func(*client.Admin, context.Context) ([]byte, error)

var (
	// clusterSources are asked of one node.
	clusterSources = []source{
		{file: "ring.json", get: asSent((*client.Admin).Ring)},
		{file: "buckets.json", get: asSent((*client.Admin).Buckets)},
		{file: "operations.json", get: asSent((*client.Admin).Operations)},
		{file: "repair.json", get: asSent((*client.Admin).Repair)},
		{file: "hints.json", get: asSent((*client.Admin).Hints)},
		{file: "load.json", get: loadWithoutKeys},
	}
	// nodeSources are asked of every node, after its view of the cluster.
	nodeSources = []source{
		{file: "readyz.json", get: asSent((*client.Admin).Readiness)},
		{file: "metrics.txt", get: (*client.Admin).Metrics},
		{file: "goroutines.txt", get: profile("goroutine", 1), optional: true}, // 2 would show arguments
		{file: "heap.pprof", get: profile("heap", 0), optional: true},
	}
)

// asSent returns a getter for the JSON of a call, as the node sent it.
func asSent[T any](call func(*client.Admin, context.Context) (*client.Document[T], error)) getter {
	return func(admin *client.Admin, ctx context.Context) ([]byte, error) {
		doc, err := call(admin, ctx)
		if err != nil {
			return nil, err
		}
		return doc.JSON, nil
	}
}

func profile(name string, debug int) getter {
	return func(admin *client.Admin, ctx context.Context) ([]byte, error) { return admin.Profile(ctx, name, debug) }
}

const nodesAtOnce = 8

// Collect asks the nodes at nodes.Addrs, and all nodes that they know. It fails only if none of nodes.Addrs shows
// its view of the cluster, or ctx ends.
func Collect(ctx context.Context, nodes connect.Nodes) (*Bundle, error) {
	b := &Bundle{Files: map[string][]byte{}}
	given := slices.Compact(slices.Sorted(slices.Values(nodes.Addrs)))
	views := b.askNodes(ctx, nodes, given)
	var answered []string
	for i := range views {
		if views[i].err == nil {
			answered = append(answered, given[i])
		}
	}
	if len(answered) == 0 {
		return nil, views[0].err
	}
	b.askNodes(ctx, nodes, others(given, views))
	c, err := nodes.At(answered...).Open()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for _, s := range clusterSources {
		b.save(ctx, c.Admin(), "", s)
	}
	slices.Sort(b.Missing)
	if len(b.Missing) > 0 {
		b.Files["missing.txt"] = []byte(strings.Join(b.Missing, "\n") + "\n")
	}
	return b, ctx.Err()
}

// clusterView is a node's status of the cluster, which leads to other nodes.
type clusterView struct {
	nodes []protocol.NodeStatus
	from  string // the name of the node that answered
	err   error
}

// others returns the addresses of the nodes that the views list, except for those that were asked, perhaps
// at another address.
func others(asked []string, views []clusterView) (addrs []string) {
	for i := range views {
		scheme, _, _ := strings.Cut(asked[i], "://")
		for _, n := range views[i].nodes {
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
func (b *Bundle) askNodes(ctx context.Context, nodes connect.Nodes, addrs []string) []clusterView {
	views := make([]clusterView, len(addrs))
	var all errgroup.Group
	all.SetLimit(nodesAtOnce)
	for i, addr := range addrs {
		all.Go(func() error {
			views[i] = b.askNode(ctx, nodes, addr)
			return nil
		})
	}
	_ = all.Wait() // errors are in the views
	return views
}

func (b *Bundle) askNode(ctx context.Context, nodes connect.Nodes, addr string) clusterView {
	c, err := nodes.At(addr).Open()
	_, host, _ := strings.Cut(addr, "://")
	dir := "nodes/" + notInFileName.ReplaceAllString(host, "_") + "/"
	if err != nil { // a node has given an address that is none
		b.add(dir+"cluster.json", nil, err)
		return clusterView{err: err}
	}
	defer c.Close()

	var view clusterView
	var text []byte
	status, err := c.Admin().Status(ctx)
	if err == nil {
		view = clusterView{nodes: status.Body.Nodes, from: status.Node}
		text = status.JSON
	}
	view.err = err
	b.add(dir+"cluster.json", text, err)
	if errors.Is(err, client.ErrNoResponse) { // an overloaded node refuses its status, but still serves its metrics
		return view
	}
	for _, s := range nodeSources {
		b.save(ctx, c.Admin(), dir, s)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.Nodes++
	return view
}

func (b *Bundle) save(ctx context.Context, admin *client.Admin, dir string, s source) {
	content, err := s.get(admin, ctx)
	if s.optional && connect.Status(err) == http.StatusNotFound {
		return
	}
	b.add(dir+s.file, content, err)
}

// add adds one file, or the reason why it is missing.
func (b *Bundle) add(path string, content []byte, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		b.Missing = append(b.Missing, fmt.Sprintf("%s: %v", path, err))
		return
	}
	b.Files[path] = content
}

// loadWithoutKeys copies the figures of /v1/hotkeys. It leaves out the keys, and the advice, which may name them.
// It lists what it copies, so that a member which is added to the document cannot leak.
func loadWithoutKeys(admin *client.Admin, ctx context.Context) ([]byte, error) {
	doc, err := admin.HotKeys(ctx)
	if err != nil {
		return nil, err
	}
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
	if err := json.Unmarshal(doc.JSON, &load); err != nil {
		return nil, err
	}
	return json.Marshal(load)
}
