package sim

import (
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// mustSee returns what a strict read that begins now must include: acked writes and, if steady, the
// results of earlier strict reads (R+W>N; E11).
func (kt *keyTruth) mustSee(steady bool) version.Vector {
	if !steady {
		return kt.ackedSeen
	}
	return kt.ackedSeen.Join(kt.readSeen)
}

// read checks the reply to a read.
func (t *truth) read(kt *keyTruth, c *call, r *step.Reply) {
	if r.Object != nil {
		for i := range r.Object.Siblings {
			d := r.Object.Siblings[i].Dot
			m := kt.mints[d]
			switch {
			case m == nil:
				t.w.violate(t.wrong(kt, "reads", "PHANTOM", "a read returned %v, which was never minted", d).by(c.op))
			case m.owners|m.fallbacks == 0:
				t.w.violate(t.wrong(kt, "reads", "DIRTY", "a read at %s returned %v (%s), which is not on any disk",
					c.node.name, d, m.by.value).by(c.op, m.by.op))
			}
		}
	}
	t.checkFallbacks(kt, c, r)
	t.midPurge(kt)
	t.purgedShown(kt, c, r)
	if r.Code == protocol.OK && !anyLive(r.Object, r.AtMS) {
		t.w.violate(t.wrong(kt, "reads", "EXPIRED", "a read at %s returned only expired or deleted values: %v",
			c.node.name, r.Object).by(c.op))
	}
	t.expiry(kt, c, r.Object, r.AtMS)
	if c.req.HasAfter && !t.knows(c, r, c.req.After.Seen) {
		t.w.violate(t.wrong(kt, "session", "SESSION", "a read required %v but covers only %v", c.req.After.Seen, r.Context.Seen).by(c.op))
	}
	if c.strict && kt.strict && !t.knows(c, r, c.mustSee) {
		t.w.violate(t.wrong(kt, "strict", "STALE", "a strict read sent at %v covers %v, but %v was acked or read before",
			c.began, r.Context.Seen, c.mustSee).by(c.op))
	}
	if c.steady && kt.strict {
		kt.readSeen = kt.readSeen.Join(r.Context.Seen)
	}
}

func anyLive(o *version.Object, wall int64) bool {
	for i := range o.Siblings {
		if s := &o.Siblings[i]; !s.Tombstone && (s.ExpiryMS == 0 || s.ExpiryMS > wall) {
			return true
		}
	}
	return false
}

// checkFallbacks checks that a fallback counts as a reply only if it holds the key.
func (t *truth) checkFallbacks(kt *keyTruth, c *call, r *step.Reply) {
	if r.Receipt.Fallbacks == 0 || r.Receipt.AgeMS != 0 { // a cached reply has the counts of an earlier read
		return
	}
	held := 0
	for _, n := range t.w.nodes {
		if last, gone := kt.hintHeld[n]; gone && last >= c.began || len(t.holding(n, kt, false)) > 0 {
			held++
		}
	}
	if held < r.Receipt.Fallbacks {
		t.w.violate(t.wrong(kt, "reads", "E6", "a read counted %d fallbacks, but only %d held the key", r.Receipt.Fallbacks, held).by(c.op))
	}
}

// search is one memoized traversal of the version graph.
type search struct {
	present func(*mint) bool
	id      int
}

// explained reports whether m, or a direct or transitive successor, is present.
func (s *search) explained(m *mint) bool {
	if m.good == s.id {
		return true
	}
	if m.mark == s.id {
		return false // in progress, or already found unexplained
	}
	m.mark = s.id
	if s.present(m) {
		m.good = s.id
		return true
	}
	for i := len(m.coveredBy) - 1; i >= 0; i-- {
		if s.explained(m.coveredBy[i]) {
			m.good = s.id
			return true
		}
	}
	return false
}

// account checks a key's state against all its writes. An acked write is LOST if it is neither present nor
// replaced. A sibling is RESURRECTED if it is present although an acked write replaced it.
func (t *truth) account(kt *keyTruth, last *version.Object, when string) {
	if kt.conflict == hashring.LWW {
		t.accountLWW(kt, last, when)
		return
	}
	present := func(m *mint) bool { return last != nil && holds(last, m.dot) }
	purge := t.w.auth.purge(kt.partition)
	look := search{func(m *mint) bool { return present(m) || purge.settled(m) }, t.w.load.ids()}
	for i := len(kt.attempts) - 1; i >= 0; i-- { // the newest first: they explain the older ones
		a := kt.attempts[i]
		if !a.answered || a.outcome != protocol.Applied || a.nothing || a.forfeit {
			continue
		}
		kept := false
		for _, m := range a.mints {
			kept = look.explained(m) || kept
		}
		if !kept {
			t.w.violate(t.wrong(kt, when, "LOST", "%s, acked as %v, is gone; the key holds %v", a.value, a.dots(), last).by(a.op))
			return
		}
		for _, m := range a.mints {
			if !m.acked {
				continue
			}
			for _, c := range m.covers {
				if present(c) && when == "final" {
					t.w.violate(t.wrong(kt, when, "RESURRECTED",
						"%v (%s) is present, but the acked %v (%s) overwrote it; the key holds %v",
						c.dot, c.by.value, m.dot, a.value, last).by(a.op, c.by.op))
					return
				}
			}
		}
	}
}

// accountLWW checks that the surviving value is at least as new as every acked write (E10).
func (t *truth) accountLWW(kt *keyTruth, last *version.Object, when string) {
	if last != nil && len(last.Siblings) > 1 {
		t.w.violate(t.wrong(kt, when, "SIBLINGS", "a last-write-wins key has %v", last))
		return
	}
	var newest version.Sibling
	if s := last.Newest(); s != nil {
		newest = *s
	}
	purge := t.w.auth.purge(kt.partition)
	for _, m := range kt.mints { // order-free: the greatest
		if purge.settled(m) && newer(m, &newest) {
			newest = version.Sibling{Dot: m.dot, HLC: m.hlc}
		}
	}
	for _, a := range kt.attempts {
		if !a.answered || a.outcome != protocol.Applied || a.nothing || a.forfeit {
			continue
		}
		for _, m := range a.mints {
			if m.acked && newer(m, &newest) {
				t.w.violate(t.wrong(kt, when, "LOST", "%s, acked as %v at %d, is newer than the surviving %v",
					a.value, m.dot, m.hlc, last).by(a.op))
				return
			}
		}
	}
}

func newer(m *mint, than *version.Sibling) bool {
	return than.HLC < m.hlc || than.HLC == m.hlc && than.Dot.Compare(m.dot) < 0
}

func (a *attempt) dots() (out []version.Dot) {
	for _, m := range a.mints {
		out = append(out, m.dot)
	}
	return out
}

// onDisks returns the join of a key across all disks: what would survive a power loss now.
func (t *truth) onDisks(kt *keyTruth) *version.Object {
	var o *version.Object
	for _, n := range t.w.nodes {
		o = version.Join(o, t.inStore(kt, n.eng))
		if n.original != nil {
			o = version.Join(o, t.inStore(kt, n.original))
		}
	}
	if kt.conflict == hashring.LWW {
		o, _ = version.ReduceLWW(o)
	}
	return o
}

// durable checks that every acked write would survive a power loss.
func (t *truth) durable(when string) {
	for _, kt := range t.order {
		t.account(kt, t.onDisks(kt), when)
		if len(t.w.violations) > 0 {
			return
		}
	}
}

// converged checks that all owners of the key hold the same object, and returns it.
func (t *truth) converged(kt *keyTruth, r *hashring.Ring) (*version.Object, bool) {
	b, ok := r.BucketByID(kt.bucket)
	if !ok {
		return nil, false
	}
	var first *version.Object
	for i, sid := range r.Owners(kt.partition, r.N(b, kt.partition)) {
		n := t.w.holder(sid)
		if n == nil {
			t.w.violate(t.wrong(kt, "convergence", "NO_OWNER", "store %s is lost and was not replaced", sid.Short()))
			return nil, false
		}
		o := n.eng.parts[kt.partition].records[recordKey{kt.bucket, kt.key}]
		if i == 0 {
			first = o
		} else if !version.Same(first, o) {
			t.w.violate(t.wrong(kt, "convergence", "DIVERGED", "%s has %v, %s has %v",
				t.w.bySID[r.Owners(kt.partition, 1)[0]].name, first, n.name, o))
			return nil, false
		}
	}
	return first, true
}

func formatObject(o *version.Object) string {
	if o == nil {
		return ""
	}
	return fmt.Sprintf(" %v", o)
}
