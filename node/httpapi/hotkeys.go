package httpapi

import (
	"cmp"
	"math"
	"net/http"
	"slices"

	"github.com/quoratedb/quorate/internal/topk"
	"github.com/quoratedb/quorate/node/step"
)

// Limits on the lists of /v1/hotkeys.
const (
	maxHotKeys    = 32
	maxHotClients = 10
	maxHotBuckets = 10
	// minListedRate, per second, keeps out keys and clients whose counts have all but decayed.
	minListedRate = 0.5
)

// NodeHotKeys is what one node knows about the requests of its own clients. Nodes send it to each other.
// Its summaries hold rates per second.
type NodeHotKeys struct {
	Node     string `json:"-"`
	Answered bool   `json:"-"` // if false, the fields after Older are empty
	Older    bool   `json:"-"` // its build does not count keys

	Mode    string        `json:"mode"` // its --hot-keys
	Reads   topk.Summary  `json:"reads"`
	Writes  topk.Summary  `json:"writes"`
	Bytes   topk.Summary  `json:"bytes"`
	Clients topk.Summary  `json:"clients"`          // an item's Group is the host
	Buckets topk.Summary  `json:"buckets,omitzero"` // an item's Group is the bucket; from hashring.FeatureExpiry
	Keys    []HotKeyState `json:"keys"`
}

// HotKeyState is a key that is hot at a node, or was recently. See step.HotKey.
type HotKeyState struct {
	Bucket     string             `json:"bucket"`
	Key        []byte             `json:"key"`
	Hash       uint64             `json:"hash"`
	Cooled     bool               `json:"cooled"`
	Seconds    int                `json:"seconds"`
	AnyReplica float64            `json:"any_replica"`
	Increments float64            `json:"increments"`
	Relieved   map[string]float64 `json:"relieved"` // by the name of the mechanism
}

// hotKeysJSON is the response of /v1/hotkeys.
type hotKeysJSON struct {
	Requests float64         `json:"requests"` // per second, for all keys
	Bytes    float64         `json:"bytes"`
	Keys     []*hotKeyJSON   `json:"keys"`
	Clients  []hotClientJSON `json:"clients"`
	Buckets  []hotBucketJSON `json:"buckets"`
	Advice   []hotAdviceJSON `json:"advice"`
	Nodes    []hotNodeJSON   `json:"nodes"`
}

// rateJSON bounds a rate per second: it is at least Rate and at most Rate + Error.
type rateJSON struct {
	Rate  float64 `json:"rate"`
	Error float64 `json:"error"`
}

// The states of a key.
const (
	keyHot    = "hot"
	keyCooled = "cooled"
	keyNormal = "normal"
)

type hotKeyJSON struct {
	Bucket    string             `json:"bucket"`
	Key       *string            `json:"key,omitempty"`
	Key64     string             `json:"key64,omitempty"`
	Stripe    *uint8             `json:"stripe,omitempty"` // the row is this stripe of the key's counter
	rateJSON                     // reads and writes
	Share     float64            `json:"share"`
	Reads     rateJSON           `json:"reads"`
	Writes    rateJSON           `json:"writes"`
	Bytes     rateJSON           `json:"bytes"`
	Partition uint32             `json:"partition"`
	Primary   *string            `json:"primary"`
	Replicas  []string           `json:"replicas"`
	State     string             `json:"state"`
	ForMS     int64              `json:"for_ms"` // in that state, unless it is normal
	HotAt     []string           `json:"hot_at"`
	Relief    map[string]float64 `json:"relief"`
	// Increments is the part of Writes that increments a counter, at the nodes in HotAt.
	Increments float64 `json:"increments,omitempty"`

	hash       uint64
	stored     []byte // the key, or that of the stripe
	anyReplica float64
}

type hotClientJSON struct {
	Host string `json:"host"`
	rateJSON
	Share float64 `json:"share"`
}

type hotBucketJSON struct {
	Bucket string `json:"bucket"`
	rateJSON
	Share float64 `json:"share"`
}

type hotNodeJSON struct {
	Node     string  `json:"node"`
	Answered bool    `json:"answered"`
	Requests float64 `json:"requests"`
	Note     string  `json:"note,omitempty"`
}

func (c *call) hotKeys() {
	nodes := c.a.b.HotKeys(c.ctx)
	slices.SortFunc(nodes, func(a, b NodeHotKeys) int { return cmp.Compare(a.Node, b.Node) })
	out := hotKeysJSON{Keys: []*hotKeyJSON{}, Advice: []hotAdviceJSON{}, Nodes: []hotNodeJSON{}}
	var reads, writes, bytes, clients, buckets []topk.Summary
	for i := range nodes {
		n := &nodes[i]
		reads, writes, bytes, clients = append(reads, n.Reads), append(writes, n.Writes), append(bytes, n.Bytes), append(clients, n.Clients)
		buckets = append(buckets, n.Buckets)
		out.Nodes = append(out.Nodes, hotNodeJSON{n.Node, n.Answered, tenths(n.Reads.Total + n.Writes.Total), n.note()})
	}
	load := keyLoad{topk.Merge(reads...), topk.Merge(writes...), topk.Merge(bytes...)}
	out.Requests, out.Bytes = tenths(load.requests()), tenths(load.bytes.Total)
	out.Clients = busiestClients(topk.Merge(clients...))
	out.Buckets = busiestBuckets(topk.Merge(buckets...))
	if ring := c.a.b.Ring(); ring != nil && ring.HasRing() {
		for _, k := range load.busiest(nodes) {
			if b, ok := ring.Bucket(k.Bucket); ok { // it may have been deleted
				at := c.a.place(ring, b, ring.PartitionOf(b.Placement(k.stored)))
				k.Partition, k.Primary, k.Replicas = at.Partition, at.Primary, at.Replicas
				out.Keys, out.Advice = append(out.Keys, k), advise(out.Advice, ring, b, k)
			}
		}
	}
	c.json(http.StatusOK, out)
}

// note says why the node's clients are not counted or their keys not relieved, if so.
func (n *NodeHotKeys) note() string {
	switch {
	case n.Older:
		return "runs an older build; its clients are not counted"
	case !n.Answered:
		return "did not answer; its clients are not counted"
	case n.Mode == "off":
		return "runs with --hot-keys=off; its clients are not counted"
	case n.Mode == "watch":
		return "runs with --hot-keys=watch; it relieves no keys"
	}
	return ""
}

// keyLoad holds the merged summaries of all nodes.
type keyLoad struct{ reads, writes, bytes topk.Summary }

func (l *keyLoad) requests() float64 { return l.reads.Total + l.writes.Total }

// busiest returns the hot keys, then those that have just cooled, then others with a measurable rate.
// Within each group they are ordered by their share of the requests or of the bytes, whichever is larger.
func (l *keyLoad) busiest(nodes []NodeHotKeys) (keys []*hotKeyJSON) {
	index := map[uint64]*hotKeyJSON{}
	row := func(hash uint64, bucket string, key []byte) *hotKeyJSON {
		if index[hash] == nil {
			index[hash] = l.row(hash, bucket, key)
			keys = append(keys, index[hash])
		}
		return index[hash]
	}
	for i := range nodes {
		for j := range nodes[i].Keys {
			k := &nodes[i].Keys[j]
			row(k.Hash, k.Bucket, k.Key).add(nodes[i].Node, k)
		}
	}
	for _, s := range []topk.Summary{l.reads, l.writes, l.bytes} {
		for _, it := range s.Top(maxHotKeys).Items {
			if measurable(it) {
				row(it.Hash, it.Group, it.Name)
			}
		}
	}
	keys = slices.DeleteFunc(keys, func(k *hotKeyJSON) bool { return k.State == keyNormal && k.Rate+k.Error < minListedRate })
	group := func(k *hotKeyJSON) int { return slices.Index([]string{keyHot, keyCooled, keyNormal}, k.State) }
	weight := func(k *hotKeyJSON) float64 { return max(k.Share, share(k.Bytes.Rate, l.bytes.Total)) }
	slices.SortStableFunc(keys, func(a, b *hotKeyJSON) int {
		return cmp.Or(cmp.Compare(group(a), group(b)), cmp.Compare(weight(b), weight(a)))
	})
	return keys[:min(len(keys), maxHotKeys)]
}

// measurable is false for the items that a sketch holds by chance, whose counts are mostly error.
func measurable(it topk.Item) bool { return it.Least() >= max(it.Error, minListedRate) }

func (l *keyLoad) row(hash uint64, bucket string, key []byte) *hotKeyJSON {
	reads, writes := l.reads.Find(hash), l.writes.Find(hash)
	both := topk.Item{Count: reads.Count + writes.Count, Error: reads.Error + writes.Error}
	k := &hotKeyJSON{Bucket: bucket, rateJSON: rateOf(both), Share: share(both.Least(), l.requests()),
		Reads: rateOf(reads), Writes: rateOf(writes), Bytes: rateOf(l.bytes.Find(hash)),
		State: keyNormal, HotAt: []string{}, Relief: map[string]float64{}, hash: hash, stored: key}
	if counter, stripe, ok := step.SplitStripeKey(key); ok {
		key, k.Stripe = counter, &stripe
	}
	k.Key, k.Key64 = keyJSON(key)
	return k
}

// add includes the key's state at one node. A key is hot while it is hot at any node, and has cooled
// when it did so at the last one.
func (k *hotKeyJSON) add(node string, s *HotKeyState) {
	ms := int64(s.Seconds) * 1000
	if s.Cooled {
		if k.State == keyNormal || k.State == keyCooled && ms < k.ForMS {
			k.State, k.ForMS = keyCooled, ms
		}
		return
	}
	if k.State != keyHot || ms > k.ForMS {
		k.State, k.ForMS = keyHot, ms
	}
	k.HotAt = append(k.HotAt, node)
	k.anyReplica += s.AnyReplica
	k.Increments = tenths(k.Increments + s.Increments)
	for by, rate := range s.Relieved {
		if rate >= minListedRate {
			k.Relief[by] = tenths(k.Relief[by] + rate)
		}
	}
}

func busiestClients(s topk.Summary) []hotClientJSON {
	out := []hotClientJSON{}
	for _, it := range s.Top(maxHotClients).Items {
		if measurable(it) {
			out = append(out, hotClientJSON{it.Group, rateOf(it), share(it.Least(), s.Total)})
		}
	}
	return out
}

// busiestBuckets includes buckets that do not exist: requests for them are load too.
func busiestBuckets(s topk.Summary) []hotBucketJSON {
	out := []hotBucketJSON{}
	for _, it := range s.Top(maxHotBuckets).Items {
		if measurable(it) {
			out = append(out, hotBucketJSON{it.Group, rateOf(it), share(it.Least(), s.Total)})
		}
	}
	return out
}

// rateOf rounds an item's bounds outwards, so that they still hold.
func rateOf(it topk.Item) rateJSON {
	least, most := math.Floor(10*max(0, it.Least())), math.Ceil(10*it.Count)
	return rateJSON{Rate: least / 10, Error: (most - least) / 10}
}

func tenths(x float64) float64 { return math.Round(10*x) / 10 }

func share(part, total float64) float64 {
	if total <= 0 {
		return 0
	}
	return math.Round(1000*part/total) / 1000
}
