package sim

import (
	"fmt"
	"math/bits"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// delivered records requests planned under an older epoch than n knows. n must refuse them.
func (t *truth) delivered(n *node, m step.Message) {
	h := m.Head()
	old := n.ring != nil && int(h.Partition) < len(n.ring.Partitions) && h.Epoch < n.ring.Partitions[h.Partition].PlanEpoch()
	var reply step.Kind
	switch m := m.(type) {
	case *step.Exchange:
		t.w.probe.hitIf(old, pOldExchange)
		t.w.probe.hitIf(t.w.load.boost > 1, pExchangeBusy)
		return
	case *step.Copy:
		t.w.probe.hitIf(len(m.Body.Batch.Rows) > 0, pCopied)
		return
	case *step.Write, *step.WriteRows, *step.Hint:
		reply = step.MsgWriteAck
	case *step.Read:
		reply = step.MsgReadReply
	case *step.Forward:
		if t.w.auth.state.Buckets[m.Request.Bucket].Mode == hashring.Strong {
			return // strong partitions have their own epochs
		}
		reply = step.MsgForwarded
	case *step.Scan:
		if m.Bucket == t.w.strong.bucket {
			return // likewise
		}
		reply = step.MsgScanReply
	default:
		return
	}
	k := staleKey{n.idx, t.w.bySID[h.From].idx, h.Partition, h.ID, reply, targetOf(m)}
	if h.ID == 0 {
		return
	}
	if len(t.stale) >= maxStale {
		t.stale, t.older = map[staleKey]bool{}, t.stale
	}
	t.w.probe.hitIf(old, pOldEpoch)
	if was, known := t.planned(k); !known || was {
		t.stale[k] = old
	}
}

// planned reports whether every copy of a request was stale on arrival. A stale duplicate is not enough,
// because the first copy may have arrived in time.
func (t *truth) planned(k staleKey) (old, known bool) {
	old, known = t.stale[k]
	if !known {
		old, known = t.older[k]
	}
	return old, known
}

// maxStale limits each of the two generations of remembered requests.
const maxStale = 1 << 14

// sent checks that n is entitled to send a successful reply.
func (t *truth) sent(n *node, m step.Message) {
	if !m.Kind().IsReply() || step.RefusalOf(m) != quorum.ReasonNone {
		if m.Kind().IsReply() {
			t.w.probe.refused(m)
		}
		return
	}
	h := m.Head()
	if len(t.stale) > 0 {
		k := staleKey{n.idx, t.w.bySID[h.To].idx, h.Partition, h.ID, m.Kind(), targetOf(m)}
		if old, _ := t.planned(k); old {
			t.w.violate(Violation{
				Check:  "epoch",
				Kind:   "OLD_EPOCH",
				Detail: fmt.Sprintf("%s serves a %s that was planned under an older epoch than it knows", n.name, m.Kind()),
			})
		}
	}
	read, isRead := m.(*step.ReadReply)
	readsAsOwner := isRead && !read.Fallback
	asOwner := readsAsOwner || m.Kind() == step.MsgWriteAck && targetOf(m).IsZero()
	if readsAsOwner && n.ring != nil {
		if role, ok := n.ring.Role(h.Partition, n.sid); ok && role != hashring.Filled && role != hashring.Joining {
			t.w.violate(Violation{
				Check:  "owner",
				Kind:   "NOT_FULL",
				Detail: fmt.Sprintf("%s answers a read of p%d, where it is %v", n.name, h.Partition, role),
			})
		}
	}
	if asOwner && !n.confirmed {
		t.w.violate(Violation{
			Check:  "owner",
			Kind:   "UNCONFIRMED",
			Detail: fmt.Sprintf("%s replies as an owner (%s) before its start is confirmed", n.name, m.Kind()),
		})
	}
}

func (t *truth) wrong(kt *keyTruth, check, kind, format string, args ...any) Violation {
	return Violation{Check: check, Kind: kind, Bucket: kt.name, Key: kt.key, Detail: fmt.Sprintf(format, args...)}
}

// by attaches operations to a violation, the offending one first.
func (v Violation) by(ops ...int) Violation {
	for _, i := range ops {
		if i >= 0 {
			v.Ops = append(v.Ops, i)
		}
	}
	return v
}

// answered checks the reply to a write against what is on disk (D1, E2).
func (t *truth) answered(a *attempt, r *step.Reply, began time.Duration) {
	first := !a.answered
	a.answered = true
	a.outcome = r.Outcome
	a.nothing = r.NothingWritten
	a.seen = r.Context.Seen
	kt := a.key
	for _, m := range a.mints {
		m.acked = r.Outcome == protocol.Applied && r.Context.Seen.Covers(m.dot)
	}
	switch {
	case r.Outcome == protocol.NotApplied && len(a.mints) > 0 && first:
		t.w.violate(t.wrong(kt, "outcome", "NOT_APPLIED_YET_DONE", "%s returned not_applied (%v) but was minted as %v",
			a.value, r.Code, a.mints[0].dot).by(a.op))
	case r.Outcome != protocol.Applied || r.NothingWritten:
	default:
		t.onDisk(a, r, began)
	}
	kt.has(&version.Object{}, 0, true) // prunes kt.open
}

func (t *truth) onDisk(a *attempt, r *step.Reply, began time.Duration) {
	kt := a.key
	var best *mint
	for _, m := range a.mints {
		if m.acked {
			best = m
		}
	}
	if best == nil {
		t.w.violate(t.wrong(kt, "durability", "ACKED_NOT_MINTED", "%s was acked, but the reply's context covers no version of it",
			a.value).by(a.op))
		return
	}
	owners, all := 0, 0
	var holders uint64
	need, counts, joint := t.counting(a, r)
	a.need = min(a.need, need) // the coordinator's ring may have had fewer full owners
	t.limitCopies(a)           // the key may have lost owners since
	for _, m := range a.mints {
		holders |= m.owners | m.fallbacks
		has := m.owners & counts
		if has&joint != joint { // E4: a joint place counts only if both stores have it
			has &^= joint
		}
		has &^= joint & -joint // and then it counts once
		owners = max(owners, bits.OnesCount64(has))
		all = max(all, bits.OnesCount64(has|m.fallbacks))
	}
	count := all
	if !a.sloppy {
		count = owners
	}
	if count < need || owners < a.pw || count < r.Receipt.Acks {
		t.w.violate(t.wrong(kt, "durability", "ACKED_TOO_EARLY",
			"%s was acked (need %d, %v), but only %d owners and %d stores in total have it on disk",
			a.value, need, r.Receipt, owners, all).by(a.op))
	}
	if wrong := t.w.checkZones(r, holders); wrong != "" {
		t.w.violate(t.wrong(kt, "durability", "ACKED_TOO_EARLY", "%s: %s", a.value, wrong).by(a.op))
	}
	if by := t.w.bySID[r.ServedBy]; by.up && by.born < began && !by.confirmed &&
		r.Receipt.Owners > bits.OnesCount64(best.owners&^by.bit()) {
		t.w.violate(t.wrong(kt, "owner", "UNCONFIRMED", "%s counts its own copy of %s before its start is confirmed",
			by.name, a.value).by(a.op))
	}
	i, s := best.at.idx, int(kt.partition)%t.w.draw.Shards
	if !best.copied && !best.ahead && best.at.store == best.store { // clones and earlier stores have their own clocks
		t.acked[i][s] = max(t.acked[i][s], best.hlc)
	}
	kt.ackedStamp = max(kt.ackedStamp, best.hlc)
	if len(a.mints) == 1 {
		kt.ackedSeen = kt.ackedSeen.With(best.dot)
	}
}

// targetOf returns the owner for which a hint, or the ack of a hint, is meant. It is zero for other messages.
func targetOf(m step.Message) hashring.SID {
	switch m := m.(type) {
	case *step.Hint:
		return m.Target
	case *step.WriteAck:
		return m.Target
	}
	return hashring.SID{}
}
