package sim

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongWorkloads mix all read levels on the same keys. Failed writes that have a request id are retried,
// two copies at a time.
var strongWorkloads = []workload{
	{"linear", "W1", "strong: reads at every level, writes, compare-and-set and deletes", linear},
	{"append", "W2", "strong: append to lists with compare-and-set", appends},
	{"create", "W3", "strong: several clients race to create a key", creates},
	{"count", "W4", "strong: increment counters, sending every retry twice", counts},
	{"locks", "W5", "strong: locks with fencing tokens", locks},
}

// counterKeys is the prefix of counter keys.
const counterKeys = "C"

// onStrong picks one of the workload's current keys and, usually, one of its owners.
func (o *order) onStrong(set string, keys int) strongSeen {
	o.req.Bucket = strongBucket
	o.req.Key = fmt.Appendf(nil, "%s%d.%d", set, o.w.now/era, o.r.IntN(max(1, keys)))
	if o.burst != nil {
		o.req.Key = o.burst.key
	}
	ring := o.w.auth.ringAt(o.w.auth.state.Version)
	p := ring.PartitionOf(protocol.Hash(strongBucket, o.req.Key))
	if o.r.IntN(8) == 0 {
		o.req.Timeout = between(o.r, 100*time.Millisecond, 8*time.Second)
	}
	switch list := o.w.auth.state.Partitions[p].Replicas; o.r.IntN(4) {
	case 0:
		o.node = o.w.bySID[list[o.r.IntN(len(list))]]
	case 1, 2: // a client that knows the primary
		o.node = o.w.bySID[o.w.auth.state.Partitions[p].Primary]
	}
	return o.client.strong[string(o.req.Key)]
}

// strongGet reads at a random level.
func (o *order) strongGet() {
	o.req.Op = protocol.OpGet
	o.req.Level = []protocol.Level{protocol.LevelDefault, protocol.LevelLeader, protocol.LevelLeader,
		protocol.LevelQuorum, protocol.LevelQuorum, protocol.LevelReplica, protocol.LevelReplica, protocol.LevelStale}[o.r.IntN(8)]
	if o.req.Level == protocol.LevelDefault && o.w.draw.Strong.Lease > 0 {
		o.req.Level = protocol.LevelLease
	}
	if o.req.Level != protocol.LevelDefault && o.r.IntN(2) == 0 {
		o.node = nil
	}
}

// identify gives most writes a request id, stamped by a random node's clock.
func (o *order) identify(always bool) {
	if !always && o.r.IntN(3) == 0 {
		return
	}
	n := o.w.nodes[o.r.IntN(len(o.w.nodes))]
	o.req.StrongID = o.w.load.newID(o.w, n)
}

func (o *order) strongPut(seen strongSeen, match bool) {
	o.put()
	if match {
		o.match(seen)
	}
	o.identify(false)
}

// match makes a write conditional on what the client saw last.
func (o *order) match(seen strongSeen) {
	if seen.value != "" {
		o.req.If.IfMatch = seen.version
	} else if o.req.Op == protocol.OpPut {
		o.req.If.IfNoneMatch = true
	}
}

func linear(o *order) {
	seen := o.onStrong("R", o.w.draw.Keys)
	switch k := o.r.IntN(20); {
	case k < 10:
		o.strongGet()
	case k < 13:
		o.strongPut(seen, false)
	case k < 17:
		o.strongPut(seen, true)
	default:
		o.del()
		if o.r.IntN(2) == 0 {
			o.match(seen)
		}
		o.identify(false)
	}
}

// appends writes values that consist of a new name and the list of all names so far.
func appends(o *order) {
	seen := o.onStrong("L", max(1, o.w.draw.Keys/2))
	if seen.value == "" && o.r.IntN(3) > 0 || o.r.IntN(5) == 0 {
		o.strongGet()
		return
	}
	o.w.load.valueSeq++
	name := fmt.Sprintf("v%d", o.w.load.valueSeq)
	list := name
	if seen.value != "" {
		list = seen.list + "," + name
	}
	o.req.Op, o.req.Value = protocol.OpPut, []byte(name+" "+list)
	o.match(seen)
	o.identify(false)
}

// listOf returns the list in a W2 value.
func listOf(v []byte) string {
	_, list, _ := bytes.Cut(v, []byte(" "))
	return string(list)
}

func creates(o *order) {
	o.onStrong("N", 1+4*o.w.draw.Keys)
	if o.r.IntN(3) == 0 {
		o.strongGet()
		return
	}
	o.put()
	o.req.If = strong.Condition{IfNoneMatch: true}
	o.identify(false)
}

// maxAdds limits the increments of a counter. Each adds a different power of two.
const maxAdds = 60

func counts(o *order) {
	o.onStrong(counterKeys, max(1, o.w.draw.Keys/2))
	adds := o.w.load.adds[string(o.req.Key)]
	if o.r.IntN(3) == 0 || adds >= maxAdds {
		o.strongGet()
		return
	}
	o.w.load.adds[string(o.req.Key)]++
	o.req.Op, o.req.Delta = protocol.OpIncrement, 1<<adds
	o.identify(true)
}

// lockOrder is a lock as its holder sees it, with its fencing token.
type lockOrder struct {
	holder *client
	value  string
	token  strong.Version
	since  time.Duration
}

// holdMost is the time after which a holder releases a lock at its next opportunity.
const holdMost = 3 * time.Second

func locks(o *order) {
	seen := o.onStrong("K", max(1, o.w.draw.Keys/4))
	key := string(o.req.Key)
	if l := o.w.load.locks[key]; l != nil && l.holder == o.client && o.w.now-l.since > between(o.r, 0, holdMost) {
		delete(o.w.load.locks, key) // the holder stops using the lock before releasing it
		o.client.saw(key, strongSeen{version: l.token, value: l.value})
		o.del()
		o.req.If.IfMatch = l.token
		o.identify(true)
		return
	}
	switch {
	case seen.value != "" && o.r.IntN(20) == 0: // break the lock, as if its holder had died
		o.del()
		o.match(seen)
		o.identify(true)
	case o.r.IntN(3) == 0:
		o.strongGet()
	default:
		o.put()
		o.req.If.IfNoneMatch = true
		o.identify(true)
		o.lock = &lockOrder{holder: o.client, value: valueName(o.req.Value)}
	}
}

// granted records that the client now holds the lock.
func (k *lockOrder) granted(c *call, r *step.Reply) {
	if k == nil {
		return
	}
	w := c.node.w
	k.token, k.since = r.Strong.Version, w.now
	w.load.locks[c.strong.key] = k
	w.probe.hit(pLocked)
}

// appended checks that the lists of W2 contain every acked element and no duplicates.
func (w *World) appended() {
	acked := map[string][]int{}
	for i := range w.load.history {
		if o := &w.load.history[i]; o.Bucket == strongBucket && strings.HasPrefix(o.Key, "L") && o.Outcome == 0 && o.Value != "" {
			acked[o.Key] = append(acked[o.Key], i)
		}
	}
	lists := w.strong.lists()
	for _, key := range slices.Sorted(maps.Keys(lists)) {
		list := lists[key]
		names := strings.Split(list, ",")
		for n, name := range names {
			if slices.Contains(names[:n], name) {
				w.violate(Violation{
					Check:  "lists",
					Kind:   "DUPLICATE",
					Bucket: strongBucket,
					Key:    key,
					Detail: name + " is in the list twice",
				})
			}
		}
		for _, i := range acked[key] {
			if name := w.load.history[i].Value; !slices.Contains(names, name) {
				w.violate(Violation{
					Check:  "lists",
					Kind:   "LOST",
					Bucket: strongBucket,
					Key:    key,
					Detail: name + " was appended, but the list is " + list,
				}.by(i))
			}
		}
	}
}

// lists returns the final committed lists of W2, by key.
func (t *strongTruth) lists() map[string]string {
	out := map[string]string{}
	for _, sp := range t.parts { // order-free: entries are independent
		for key, list := range sp.effects { // order-free: likewise
			if v := list[len(list)-1].Value; strings.HasPrefix(key, "L") && v.Live() {
				out[key] = listOf(v.Data)
			}
		}
	}
	return out
}
