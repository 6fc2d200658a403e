package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// The clients of counters in eventual buckets (W11). Increment i of a counter adds or subtracts 4^i, so
// every sum shows which increments it includes, and whether one is included twice. counters_truth.go has
// the checks.

// maxIncrements limits the increments of one counter, so that its sum fits 64 bits.
const maxIncrements = 30

var counterWorkload = workload{"tally", "W11", "increment, read and delete eventual counters, retrying at other nodes", tally}

// counterCall is a request for a counter.
type counterCall struct {
	of      *counterTruth
	add     int          // an increment's index
	removes *counterWipe // set for a delete
	must    uint64       // increments that a strict read has to include
}

// drawCounters decides whether a run has counters. It has its own stream, so that the other choices of
// recorded seeds stay as they are.
func (d *Draw) drawCounters(o *Options) {
	if o.Workloads == nil && stream(o.Seed, forCounters).IntN(2) == 0 || slices.Contains(o.Workloads, counterWorkload.name) {
		d.Workloads[counterWorkload.name] = 4
	}
}

func tally(o *order) {
	bucket, slot := []string{"sloppy", "strict", "lww"}[o.r.IntN(3)], o.r.IntN(2)
	ct := o.w.counters.current(o.w, bucket, slot)
	if o.burst != nil {
		ct = o.w.counters.of(o.w, o.burst.bucket, string(o.burst.key))
	}
	o.req.Bucket = ct.name
	o.req.Key = []byte(ct.key)
	o.counter = ct
	switch n := o.r.IntN(20); {
	case n < 5 || len(ct.adds) == maxIncrements:
		o.req.Op, o.req.Sloppy = protocol.OpGet, protocol.Tri(o.r.IntN(2)) // the bucket's default, or strict
	case n < 8 && slot == 1:
		o.req.Op = protocol.OpDelete
		o.req.HasContext = o.r.IntN(3) > 0 && !ct.read.IsZero()
		if o.req.HasContext {
			o.req.Context = ct.read
		}
	default:
		o.req.Op = protocol.OpIncrement
		o.req.Delta = 1 - 2*int64(o.r.IntN(3)/2)
		o.req.W = protocol.Count(o.r.IntN(3) / 2)
		if o.r.IntN(3) > 0 {
			o.w.load.identifyIncrement(o.w, &o.req)
			o.again = o.r.IntN(4) == 0
		}
	}
}

func (l *load) identifyIncrement(w *World, req *step.Request) {
	text := fmt.Sprintf("%d-%d", epochMS+w.now.Milliseconds(), l.ids())
	req.StrongID = validate.StrongID(text)
	l.keyTexts[req.StrongID] = text
}

// askCounter records a request for a counter and sends it. Of an increment's delta, only the sign counts.
func (l *load) askCounter(w *World, n *node, by *client, req *step.Request, ct *counterTruth) *call {
	cc := &counterCall{of: ct}
	switch req.Op {
	case protocol.OpIncrement:
		cc.add = len(ct.adds)
		req.Delta <<= 2 * cc.add
		ct.adds = append(ct.adds, increment{delta: req.Delta})
	case protocol.OpDelete:
		cc.removes = &counterWipe{may: ^uint64(0)}
		if req.HasContext {
			cc.removes.may, _, _ = ct.decode(req.Context.Counter.Sum().Low)
			cc.removes.must = cc.removes.may
		}
		ct.wipes = append(ct.wipes, cc.removes)
	default:
		if req.Sloppy == protocol.No && req.R == 0 {
			cc.must = ct.strict
		}
	}
	return l.sendCounter(w, n, by, req, cc, 0)
}

func (l *load) sendCounter(w *World, n *node, by *client, req *step.Request, cc *counterCall, tries int) *call {
	if req.Op == protocol.OpIncrement {
		cc.of.adds[cc.add].copies++
		cc.of.refused &^= 1 << cc.add
	}
	again := *req
	c := &call{client: by, node: n, req: &again, op: -1, began: w.now, counter: cc, tries: tries}
	l.send(w, c)
	return c
}

// retryIncrement sends an increment with an id again, to a random node.
func (l *load) retryIncrement(w *World, r *rand.Rand, c *call) {
	if to := w.nodes[r.IntN(len(w.nodes))]; to.up && !l.stopped && c.tries < 3 {
		l.sendCounter(w, to, c.client, c.req, c.counter, c.tries)
	}
}

// counterAnswered completes a call for a counter. r is nil if the client got no reply.
func (l *load) counterAnswered(w *World, c *call, r *step.Reply) {
	ok := r != nil && (r.Code == protocol.OK || r.Code == protocol.KeyNotFound)
	switch {
	case ok && c.req.Op == protocol.OpGet:
		l.counts.Reads++
		l.okOps++
		c.counter.of.read = r.Context
	case c.req.Op == protocol.OpGet:
		l.counts.ReadsFailed++
	case ok:
		l.counts.Acked++
		l.okOps++
	case r != nil && r.Outcome == protocol.NotApplied:
		l.counts.NotApplied++
	default:
		l.counts.Unknown++
		if !c.req.StrongID.IsZero() && chance(l.rand, w.draw.Retry) {
			w.probe.hit(pIncrementRetried)
			w.do(between(l.rand, 0, 3*time.Second), func() { l.retryIncrement(w, l.rand, c) })
		}
	}
}

// counters holds the ground truth of all counters.
type counters struct {
	keys  map[truthKey]*counterTruth
	order []*counterTruth
	slots map[string]*counterTruth
}

// current returns the counter that a bucket's slot stands for. A full one is replaced.
func (cs *counters) current(w *World, bucket string, slot int) *counterTruth {
	name := fmt.Sprint(bucket, slot)
	if ct := cs.slots[name]; ct == nil || len(ct.adds) == maxIncrements {
		cs.slots[name] = cs.of(w, bucket, fmt.Sprintf("tally%d.%d", slot, len(cs.order)))
	}
	return cs.slots[name]
}

func (cs *counters) of(w *World, bucket, key string) *counterTruth {
	ring := w.auth.ringAt(w.auth.state.Version)
	b, _ := ring.Bucket(bucket)
	k := truthKey{b.ID, key}
	if cs.keys[k] == nil {
		cs.keys[k] = &counterTruth{keyTruth: keyTruth{
			truthKey:  k,
			name:      bucket,
			partition: ring.PartitionOf(protocol.Hash(bucket, []byte(key))),
		}}
		cs.order = append(cs.order, cs.keys[k])
	}
	return cs.keys[k]
}

// record returns n's durable record of the counter.
func (ct *counterTruth) record(n *node) *version.Object {
	return n.ownDisk().parts[ct.partition].records[recordKey(ct.truthKey)]
}
