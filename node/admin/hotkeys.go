package admin

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/quoratedb/quorate/internal/topk"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Limits on the lists of a protocol.HotKeyReport.
const (
	maxHotKeys    = 32
	maxHotClients = 10
	maxHotBuckets = 10
	// minListedRate, per second, keeps out keys and clients whose counts have all but decayed.
	minListedRate = 0.5
)

// NodeHotKeys is what one node knows about the requests of its own clients. Nodes send it to each other. Its
// summaries hold rates per second.
type NodeHotKeys struct {
	Node     string `json:"-"`
	Answered bool   `json:"-"` // if false, the fields below are empty

	Mode    string        `json:"mode"` // its --hot-keys
	Reads   topk.Summary  `json:"reads"`
	Writes  topk.Summary  `json:"writes"`
	Bytes   topk.Summary  `json:"bytes"`
	Clients topk.Summary  `json:"clients"` // an item's Group is the host
	Buckets topk.Summary  `json:"buckets"` // an item's Group is the bucket
	Keys    []HotKeyState `json:"keys"`
}

// HotKeyState is a key that is hot at a node, or was recently. Its rates are per second.
type HotKeyState struct {
	Bucket     string             `json:"bucket"`
	Key        []byte             `json:"key"`
	Hash       uint64             `json:"hash"` // identifies the key in the summaries
	Cooled     bool               `json:"cooled"`
	Seconds    int                `json:"seconds"`     // since it became hot, or cooled
	AnyReplica float64            `json:"any_replica"` // reads that any one replica may answer
	Increments float64            `json:"increments"`
	Relieved   map[string]float64 `json:"relieved"` // requests, by the name of the mechanism
}

// HotKeys merges the counts of all nodes, and proposes relief where it would help.
func (s *Status) HotKeys(ctx context.Context) *protocol.HotKeyReport {
	nodes := s.peers.HotKeys(ctx)
	slices.SortFunc(nodes, func(a, b NodeHotKeys) int { return cmp.Compare(a.Node, b.Node) })
	load := mergeLoad(nodes)
	report := &protocol.HotKeyReport{
		Requests: tenths(load.requests()),
		Bytes:    tenths(load.bytes.Total),
		Keys:     []protocol.HotKey{},
		Clients:  load.busiestClients(),
		Buckets:  load.busiestBuckets(),
		Advice:   []protocol.HotAdvice{},
		Nodes:    []protocol.HotKeyNode{},
	}
	for i := range nodes {
		report.Nodes = append(report.Nodes, nodes[i].describe())
	}
	ring := s.ring.Ring()
	if ring == nil || !ring.HasRing() {
		return report
	}
	for _, key := range load.busiestKeys(nodes) {
		bucket, ok := ring.Bucket(key.Bucket)
		if !ok {
			continue // it has been deleted
		}
		location := s.locate(ring, bucket, key.stored)
		key.Partition = location.Partition
		key.Primary = location.Primary
		key.Replicas = location.Replicas
		report.Keys = append(report.Keys, key.HotKey)
		report.Advice = advise(report.Advice, ring, bucket, key)
	}
	return report
}

func (n *NodeHotKeys) describe() protocol.HotKeyNode {
	doc := protocol.HotKeyNode{Node: n.Node, Answered: n.Answered, Requests: tenths(n.Reads.Total + n.Writes.Total)}
	switch {
	case !n.Answered:
		doc.Note = "did not answer; its clients are not counted"
	case n.Mode == "off":
		doc.Note = "runs with --hot-keys=off; its clients are not counted"
	case n.Mode == "watch":
		doc.Note = "runs with --hot-keys=watch; it relieves no keys"
	}
	return doc
}

// clusterLoad holds the merged summaries of all nodes.
type clusterLoad struct {
	reads, writes, bytes topk.Summary
	clients, buckets     topk.Summary
}

func mergeLoad(nodes []NodeHotKeys) *clusterLoad {
	var reads, writes, bytes, clients, buckets []topk.Summary
	for i := range nodes {
		reads = append(reads, nodes[i].Reads)
		writes = append(writes, nodes[i].Writes)
		bytes = append(bytes, nodes[i].Bytes)
		clients = append(clients, nodes[i].Clients)
		buckets = append(buckets, nodes[i].Buckets)
	}
	return &clusterLoad{
		reads:   topk.Merge(reads...),
		writes:  topk.Merge(writes...),
		bytes:   topk.Merge(bytes...),
		clients: topk.Merge(clients...),
		buckets: topk.Merge(buckets...),
	}
}

func (l *clusterLoad) requests() float64 { return l.reads.Total + l.writes.Total }

func (l *clusterLoad) busiestClients() []protocol.HotClient {
	clients := []protocol.HotClient{}
	for _, item := range measurable(l.clients, maxHotClients) {
		clients = append(clients, protocol.HotClient{
			Host:       item.Group,
			RateBounds: rateOf(item),
			Share:      share(item.Least(), l.clients.Total),
		})
	}
	return clients
}

func (l *clusterLoad) busiestBuckets() []protocol.HotBucket {
	buckets := []protocol.HotBucket{}
	for _, item := range measurable(l.buckets, maxHotBuckets) {
		buckets = append(buckets, protocol.HotBucket{
			Bucket:     item.Group,
			RateBounds: rateOf(item),
			Share:      share(item.Least(), l.buckets.Total),
		})
	}
	return buckets
}

// keyStates is the order in which keys are listed.
var keyStates = []string{protocol.KeyHot, protocol.KeyCooled, protocol.KeyNormal}

// busiestKeys returns the hot keys, then those that have just cooled, then others with a measurable rate. Within
// each group they are ordered by their share of the requests or of the bytes, whichever is larger.
func (l *clusterLoad) busiestKeys(nodes []NodeHotKeys) []*busyKey {
	var keys []*busyKey
	byHash := map[uint64]*busyKey{}
	include := func(hash uint64, bucket string, stored []byte) *busyKey {
		if byHash[hash] == nil {
			byHash[hash] = l.key(hash, bucket, stored)
			keys = append(keys, byHash[hash])
		}
		return byHash[hash]
	}
	for i := range nodes {
		for _, state := range nodes[i].Keys {
			include(state.Hash, state.Bucket, state.Key).addState(nodes[i].Node, &state)
		}
	}
	for _, summary := range []topk.Summary{l.reads, l.writes, l.bytes} {
		for _, item := range measurable(summary, maxHotKeys) {
			include(item.Hash, item.Group, item.Name)
		}
	}
	keys = slices.DeleteFunc(keys, func(key *busyKey) bool {
		return key.State == protocol.KeyNormal && key.Rate+key.Error < minListedRate
	})
	group := func(key *busyKey) int { return slices.Index(keyStates, key.State) }
	weight := func(key *busyKey) float64 { return max(key.Share, share(key.Bytes.Rate, l.bytes.Total)) }
	slices.SortStableFunc(keys, func(a, b *busyKey) int {
		return cmp.Or(cmp.Compare(group(a), group(b)), cmp.Compare(weight(b), weight(a)))
	})
	return keys[:min(len(keys), maxHotKeys)]
}

// busyKey is a row of the report, with what it takes to place the key and to give advice.
type busyKey struct {
	protocol.HotKey
	stored     []byte  // the key, or for a stripe its hidden key
	anyReplica float64 // see HotKeyState
}

// key returns a key with its rates, in the normal state.
func (l *clusterLoad) key(hash uint64, bucket string, stored []byte) *busyKey {
	reads := l.reads.Find(hash)
	writes := l.writes.Find(hash)
	both := topk.Item{Count: reads.Count + writes.Count, Error: reads.Error + writes.Error}
	doc := protocol.HotKey{
		Bucket:     bucket,
		RateBounds: rateOf(both),
		Share:      share(both.Least(), l.requests()),
		Reads:      rateOf(reads),
		Writes:     rateOf(writes),
		Bytes:      rateOf(l.bytes.Find(hash)),
		State:      protocol.KeyNormal,
		HotAt:      []string{},
		Relief:     map[string]float64{},
	}
	shown := stored
	if counter, stripe, ok := step.SplitStripeKey(stored); ok {
		shown = counter
		doc.Stripe = &stripe
	}
	doc.Key, doc.Key64 = protocol.KeyJSON(shown)
	return &busyKey{HotKey: doc, stored: stored}
}

// addState includes the key's state at one node. A key is hot while it is hot at any node, and has cooled when it
// did so at the last one.
func (k *busyKey) addState(node string, state *HotKeyState) {
	ms := int64(state.Seconds) * 1000
	if state.Cooled {
		cooledLater := k.State == protocol.KeyCooled && ms < k.ForMS
		if k.State == protocol.KeyNormal || cooledLater {
			k.State = protocol.KeyCooled
			k.ForMS = ms
		}
		return
	}
	if k.State != protocol.KeyHot || ms > k.ForMS {
		k.State = protocol.KeyHot
		k.ForMS = ms
	}
	k.HotAt = append(k.HotAt, node)
	k.anyReplica += state.AnyReplica
	k.Increments = tenths(k.Increments + state.Increments)
	for mechanism, rate := range state.Relieved {
		if rate >= minListedRate {
			k.Relief[mechanism] = tenths(k.Relief[mechanism] + rate)
		}
	}
}

// measurable returns a summary's top items, without those that it holds by chance and whose counts are mostly error.
func measurable(summary topk.Summary, limit int) []topk.Item {
	var items []topk.Item
	for _, item := range summary.Top(limit).Items {
		if item.Least() >= max(item.Error, minListedRate) {
			items = append(items, item)
		}
	}
	return items
}

// rateOf rounds an item's bounds outwards to tenths, so that they still hold.
func rateOf(item topk.Item) protocol.RateBounds {
	least := math.Floor(10 * max(0, item.Least()))
	most := math.Ceil(10 * item.Count)
	return protocol.RateBounds{Rate: least / 10, Error: (most - least) / 10}
}

func tenths(x float64) float64 { return math.Round(10*x) / 10 }

// share returns part/total, rounded to thousandths.
func share(part, total float64) float64 {
	if total <= 0 {
		return 0
	}
	return math.Round(1000*part/total) / 1000
}
