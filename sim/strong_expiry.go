package sim

import (
	"math"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// This file has the workload and the ground truth for expiry in strong buckets (PROTOCOLS.md, 3.8). In the
// history, a renewal is a compare-and-set to a new name, so that every version has a name of its own.

const renewalName = "renewal"

var leaseWorkload = workload{"leases", "W18", "strong: locks with a ttl, which are renewed, released or abandoned", leases}

// drawLeases adds the workload to half of the runs that have a strong bucket. It has its own stream, so that
// the other choices of recorded seeds stay as they are.
func (d *Draw) drawLeases(o *Options) {
	drawn := o.Workloads == nil && d.hasStrong() && stream(o.Seed, forLeases).IntN(2) == 0
	if drawn || slices.Contains(o.Workloads, leaseWorkload.name) {
		d.Workloads[leaseWorkload.name] = 4
	}
}

// leases gives every write a request id, which tells it from an expiry.
func leases(o *order) {
	seen := o.onStrong("E", max(1, o.w.draw.Keys/4))
	ttl := between(o.r, time.Millisecond, 8*time.Second).Truncate(time.Millisecond)
	abandoned := seen.version.Index%2 == 0
	switch k := o.r.IntN(10); {
	case k < 3:
		o.strongGet()
		return
	case seen.value == "" || k < 5 || abandoned && k < 9:
		o.put()
		o.req.If.IfNoneMatch, o.req.TTL = true, ttl
	case k == 5:
		o.del()
		o.match(seen)
	default:
		o.req.Op, o.req.TTL = protocol.OpExpire, ttl
		o.match(seen)
	}
	o.identify(true)
}

// promisedTTL returns check.Op.TTL for a request, assuming accurate clocks.
func promisedTTL(req *step.Request) time.Duration {
	if req.TTL == 0 || req.TTL == step.Forever {
		return 0
	}
	return max(req.TTL-expirySlack, 1)
}

// expiry checks an effect against the expiry of the value that it replaces (Y2). try is the effect's write, if
// a client made it.
func (t *strongTruth) expiry(p uint32, sp *strongPart, e *strong.Entry, try *strongTry) {
	key := string(e.Key)
	old, writer := sp.valueAt(key, e.Index-1), sp.writers[key]
	sp.writers[key] = try
	if try != nil && try.renews {
		t.names[versionOf{key, e.Value.Version}] = try.name
	}
	expires := try == nil && e.Value.Tombstone && old.Expiry() != 0
	switch {
	case expires && !old.Overdue(e.TimeMS):
		t.wrong(p, "Y2", "%v expires a value %d ms early", e, old.ExpiryMS-e.TimeMS)
	case !expires && old.Overdue(e.TimeMS):
		t.wrong(p, "Y2", "%v replaces an overdue value that has not been expired", e)
	case expires && writer != nil:
		t.w.probe.hit(pStrongExpired)
		op := &t.w.load.history[writer.op]
		t.lastedItsTTL(p, e, op.Call, writer.ttl)
		op.TTL = max(op.TTL-t.w.clockDrift, 1)
		if sp.alone || t.w.clocksWrong >= op.Call || t.w.secondFastest() > clockRight.Milliseconds() {
			op.TTL = 1 // too many clocks were wrong to promise any duration (Y5)
		}
	}
}

// lastedItsTTL checks the expiry e of a value that was first asked for at the time asked (Y5). The entry was made
// before it committed, so its own time is checked too.
func (t *strongTruth) lastedItsTTL(p uint32, e *strong.Entry, asked, ttl time.Duration) {
	w := t.w
	if !w.clocksExact() {
		return
	}
	lasted := min(w.now, time.Duration(e.TimeMS-epochMS)*time.Millisecond) - asked
	if lasted < ttl-time.Millisecond {
		t.wrong(p, "Y5", "%v ends a ttl of %v after %v, although all clocks are exact", e, ttl, lasted)
	}
	if e.TimeMS > w.trueTime().Milliseconds() {
		t.wrong(p, "Y5", "%v is stamped in the future, although all clocks are exact", e)
	}
}

// unswept counts the keys that were overdue a second ago by the clocks of all members (Y4).
func (w *World) unswept(sp *strongPart, members []hashring.SID) (n int) {
	slowest := int64(math.MaxInt64)
	for _, sid := range members {
		if m := w.holder(sid); m != nil {
			slowest = min(slowest, m.wall())
		}
	}
	for _, list := range sp.effects { // order-free: a count
		if list[len(list)-1].Value.Overdue(slowest - 1000) {
			n++
		}
	}
	return n
}

// expiriesIndexed checks that no overwritten value has left its row in a store's index of expiries (Y4). A
// primary with drifted values may cause that.
func (w *World) expiriesIndexed(n *node, p uint32) {
	r, left := n.eng.parts[p].strong, 0
	if r.values() == nil || w.probe.n[pDrifted] > 0 {
		return
	}
	for k := range r.gens[r.hard.Generation].expiries { // order-free: a count
		if r.values()[k.recordKey].Expiry() != k.atMS {
			left++
		}
	}
	if left > 0 {
		w.strong.wrong(p, "Y4", "%s has %d expiries in its index that no value has", n.name, left)
	}
}
