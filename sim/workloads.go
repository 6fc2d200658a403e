package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// workload generates client operations. number is its id in docs/SCENARIOS.md, if it has one.
type workload struct {
	name   string
	number string
	about  string
	make   func(o *order)
}

// order is an operation that a workload is building.
type order struct {
	w       *World
	r       *rand.Rand
	client  *client
	node    *node // nil: any
	req     step.Request
	token   *token
	again   bool
	lock    *lockOrder
	counter *counterTruth // set for a counter in an eventual bucket
	burst   *burst        // if not nil, it decides the bucket and the key
}

var workloads = slices.Concat(eventualWorkloads, strongWorkloads,
	[]workload{counterWorkload, leaseWorkload, transferWorkload, watchWorkload})

var eventualWorkloads = []workload{
	{"register", "", "read and write, mostly without contexts, on every kind of eventual bucket", register},
	{"strict", "", "read and write with R+W>N and no fallbacks", strictRegister},
	{"sets", "W6", "add and remove siblings with fresh and stale contexts", sets},
	{"churn", "W7", "delete and re-create keys", churn},
	{"ttl", "W8", "write values that expire", ttl},
	{"sessions", "W9", "read at any node with the session token of an earlier write or read", sessions},
	{"durable", "W10", "write with a sloppy quorum of two or more while owners crash", durable},
	{"late", "W13", "use new buckets that some nodes do not know yet", late},
	{"stale_map", "W16", "send requests to any node, which may forward them using an old ring", staleMap},
	{"pile", "", "add siblings until the limit is reached (F71)", pile},
	{"retries", "", "send one write to two nodes with the same request id", retries},
	{"survey", "", "list ranges of keys in both directions, and inspect keys", survey},
}

func (d *Draw) drawWorkloads(o *Options, r *rand.Rand) {
	d.drawCounters(o)
	for _, w := range slices.Concat(eventualWorkloads, strongWorkloads) {
		weight := []int{0, 1, 2, 4}[r.IntN(4)]
		if w.name == "survey" || w.name == "pile" {
			weight = min(weight, 1)
		}
		switch {
		case o.Workloads == nil:
		case slices.Contains(o.Workloads, w.name):
			weight = max(weight, 1)
		default:
			weight = 0
		}
		if weight > 0 {
			d.Workloads[w.name] = weight
		}
	}
	if o.Workloads == nil && r.IntN(3) == 0 { // one run in three has no strong bucket
		for i := range strongWorkloads {
			delete(d.Workloads, strongWorkloads[i].name)
		}
	}
	d.drawLeases(o)
	d.drawTransfers(o)
	if len(d.Workloads) == 0 {
		d.Workloads["register"], d.Workloads["sets"] = 1, 1
	}
	d.drawWatchers(o)
}

// era is how long a set of keys stays in use. Contexts grow with every restart that a key sees, and real
// stores hold mostly old keys.
const era = time.Minute

// on picks one of the workload's current keys in a bucket.
func (o *order) on(bucket string, set byte) *keyTruth {
	return o.at(bucket, fmt.Appendf(nil, "%c%d.%d", set, o.w.now/era, o.r.IntN(o.w.draw.Keys)))
}

// at sets the key and usually picks one of its owners.
func (o *order) at(bucket string, key []byte) *keyTruth {
	if o.burst != nil {
		bucket, key = o.burst.bucket, o.burst.key
	}
	o.req.Bucket, o.req.Key = bucket, key
	ring := o.w.auth.ringAt(o.w.auth.state.Version)
	b, ok := ring.Bucket(bucket)
	if !ok {
		return nil
	}
	kt := o.w.truth.key(b, key, ring.PartitionOf(protocol.Hash(bucket, key)))
	if o.r.IntN(8) == 0 {
		o.req.Timeout = between(o.r, 100*time.Millisecond, 5*time.Second)
	}
	if o.r.IntN(3) > 0 { // a client that knows the ring
		owners := ring.Owners(kt.partition, ring.N(b, kt.partition))
		o.node = o.w.bySID[owners[o.r.IntN(len(owners))]]
	}
	return kt
}

func (o *order) get() { o.req.Op = protocol.OpGet }

func (o *order) put() {
	o.req.Op = protocol.OpPut
	o.w.load.valueSeq++
	o.drawIdempotent()
	v := fmt.Appendf(nil, "v%d", o.w.load.valueSeq)
	if n := o.w.draw.ValueSize; n > 0 {
		v = append(append(v, ' '), strings.Repeat("x", o.r.IntN(n))...)
	}
	o.req.Value = v
}

func (o *order) del() {
	o.req.Op = protocol.OpDelete
	o.drawIdempotent()
}

// retryWindow replaces step.RetryWindow, so that windows end during a run.
const retryWindow = 20 * time.Second

// drawIdempotent treats the id of about every other write as an Idempotency-Key (E16b).
func (o *order) drawIdempotent() { o.req.Idempotent = o.w.load.valueSeq%2 == 0 }

// with attaches the client's context for the key, if it has one.
func (o *order) with(kt *keyTruth) {
	if t := o.client.tokens[kt]; t != nil && t.text != "" {
		o.having(t)
	}
}

func (o *order) having(t *token) {
	c, err := version.ParseContext(t.text)
	if err != nil {
		o.w.violate(Violation{Check: "codec", Kind: "MALFORMED", Detail: "cannot parse a context token that a node issued: " + err.Error()})
		return
	}
	o.req.HasContext = true
	o.req.Context = c
	o.token = t
}

// fresh attaches an empty context, so that the write replaces no sibling.
func (o *order) fresh(kt *keyTruth) {
	o.req.HasContext = true
	o.req.Context = version.Context{Bucket: uint64(kt.bucket), KeyHash: protocol.Hash(kt.name, []byte(kt.key))}
}

func register(o *order) {
	bucket := []string{"sloppy", "sloppy", "lww", "lwwstrict", "one"}[o.r.IntN(5)]
	kt := o.on(bucket, 'r')
	switch k := o.r.IntN(20); {
	case k < 10:
		o.get()
		if o.r.IntN(2) == 0 {
			o.req.R = 1
		}
	case k < 18:
		o.put()
		if o.r.IntN(4) == 0 {
			o.with(kt)
		}
	default:
		o.del()
	}
}

func strictRegister(o *order) {
	kt := o.on("strict", 's')
	switch k := o.r.IntN(20); {
	case k < 9:
		o.get()
	case k < 17:
		o.put()
		if o.r.IntN(2) == 0 {
			o.with(kt)
		}
	case k < 19:
		o.del()
		if o.r.IntN(2) == 0 {
			o.with(kt)
		}
	default:
		o.put()
		o.fresh(kt)
	}
}

func sets(o *order) {
	kt := o.on("sloppy", 'q')
	switch k := o.r.IntN(20); {
	case k < 7:
		o.get()
		o.req.R = protocol.Count(o.r.IntN(3))
	case k < 13: // replace what the client last saw
		o.put()
		o.with(kt)
	case k < 17: // add a sibling
		o.put()
		o.fresh(kt)
	default:
		o.del()
		o.with(kt)
	}
}

func churn(o *order) {
	kt := o.on([]string{"sloppy", "strict", "lww"}[o.r.IntN(3)], 'd')
	switch k := o.r.IntN(10); {
	case k < 3:
		o.get()
	case k < 6:
		o.put()
		if o.r.IntN(2) == 0 {
			o.with(kt)
		}
	default:
		o.del()
		if o.r.IntN(2) == 0 {
			o.with(kt)
		}
	}
}

func ttl(o *order) {
	kt := o.on("ttl", 't')
	switch k := o.r.IntN(10); {
	case k < 5:
		o.get()
		o.req.R = protocol.Count(o.r.IntN(3))
	case k < 9:
		o.put()
		o.req.TTL = between(o.r, time.Second, 40*time.Second).Truncate(time.Millisecond)
		if o.r.IntN(2) == 0 {
			o.with(kt)
		}
	default:
		o.del()
	}
}

func sessions(o *order) {
	kt := o.on([]string{"sloppy", "one", "strict"}[o.r.IntN(3)], 'n')
	switch k := o.r.IntN(10); {
	case k < 6:
		o.get()
		o.req.R = 1
		if t := o.client.tokens[kt]; t != nil && t.text != "" {
			if c, err := version.ParseContext(t.text); err == nil {
				o.req.HasAfter = true
				o.req.After = c
				o.token = t
			}
		}
	default:
		o.put()
		o.req.W = protocol.Count(o.r.IntN(2))
		if o.r.IntN(3) > 0 {
			o.with(kt)
		}
	}
}

func durable(o *order) {
	kt := o.on("sloppy", 'w')
	switch k := o.r.IntN(10); {
	case k < 2:
		o.get()
	default:
		o.put()
		n := o.w.draw.Replicas
		o.req.W = protocol.Count(min(n, 2+o.r.IntN(2)))
		switch o.r.IntN(4) {
		case 0:
			o.req.W = protocol.All
		case 1:
			o.req.PW = 1
		}
		if o.r.IntN(3) == 0 {
			o.with(kt)
		}
		if o.r.IntN(4) == 0 {
			o.req.Sloppy = protocol.No
		}
	}
}

func late(o *order) {
	names := o.w.auth.late
	if len(names) == 0 {
		register(o)
		return
	}
	o.on(names[max(0, len(names)-1-o.r.IntN(2))], 'l')
	o.node = nil
	if o.r.IntN(2) == 0 {
		o.get()
	} else {
		o.put()
	}
}

func staleMap(o *order) {
	kt := o.on([]string{"sloppy", "strict"}[o.r.IntN(2)], 'm')
	o.node = o.w.nodes[o.r.IntN(len(o.w.nodes))]
	switch k := o.r.IntN(10); {
	case k < 3:
		o.get()
	case k < 9:
		o.put()
		if o.r.IntN(2) == 0 {
			o.with(kt)
		}
	default:
		o.del()
	}
}

func pile(o *order) {
	kt := o.at("sloppy", []byte("pile")) // one key for the whole run
	switch k := o.r.IntN(100); {
	case k < 90:
		o.put()
		o.fresh(kt)
	case k < 99:
		o.get()
	default:
		o.put()
		o.with(kt)
	}
}

func retries(o *order) {
	kt := o.on([]string{"sloppy", "strict"}[o.r.IntN(2)], 'e')
	if o.r.IntN(3) == 0 {
		o.get()
		return
	}
	o.put()
	o.again = true
	if o.r.IntN(2) == 0 {
		o.with(kt)
	}
}

func survey(o *order) {
	o.on([]string{"sloppy", "strict", "lww"}[o.r.IntN(3)], []byte("rsqdw")[o.r.IntN(5)])
	if o.r.IntN(3) > 0 {
		o.req.Op = protocol.OpInspect
		return
	}
	o.req.Op = protocol.OpList
	o.req.List = step.ListRequest{Limit: 1 + o.r.IntN(50), Values: o.r.IntN(2) == 0, Reverse: o.r.IntN(2) == 0}
	for _, bound := range []*[]byte{&o.req.List.Start, &o.req.List.End, &o.req.List.After} {
		if o.r.IntN(4) == 0 {
			*bound = o.req.Key
		}
	}
	o.req.Key = nil // a list is about no key, so no burst follows it
	if _, ok := o.w.auth.state.Buckets[strongBucket]; ok && o.r.IntN(4) == 0 {
		o.req.Bucket = strongBucket
	}
}
