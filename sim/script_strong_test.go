package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongly gives a script's world a strong bucket.
func strongly(d *Draw) { d.Strong.On = true }

// bySnapshots also makes log and history so short that a store which is away soon needs a snapshot.
func bySnapshots(d *Draw) {
	strongly(d)
	d.Strong.LogEntries = 8
	d.History = 4
}

// lead returns the partition's primary according to the ring.
func (s *script) lead() *node { return s.w.bySID[s.w.auth.state.Partitions[0].Primary] }

// follow returns the other members.
func (s *script) follow() (out []*node) {
	for _, sid := range s.w.auth.state.Partitions[0].Strong.Members() {
		if n := s.w.bySID[sid]; n != s.lead() {
			out = append(out, n)
		}
	}
	return out
}

// away returns a node that is not a member.
func (s *script) away() *node {
	for _, n := range s.w.nodes {
		if !s.w.auth.state.Partitions[0].Strong.IsMember(n.sid) {
			return n
		}
	}
	return nil
}

func at(l protocol.Level) func(*step.Request) { return func(r *step.Request) { r.Level = l } }
func ifMatch(v strong.Version) func(*step.Request) {
	return func(r *step.Request) { r.If.IfMatch = v }
}
func ifNone(r *step.Request) { r.If.IfNoneMatch = true }
func keyed(id strong.RequestID) func(*step.Request) {
	return func(r *step.Request) { r.StrongID = id }
}

// key is a new Idempotency-Key.
func (s *script) key() strong.RequestID { return s.w.load.newID(s.w, s.a) }

// sput, sget and sdel work on the strong bucket.
func (s *script) sput(n *node, value string, opts ...func(*step.Request)) *step.Reply {
	return s.wait(s.ask(n, protocol.OpPut, strongBucket, value, opts...))
}

func (s *script) sget(n *node, opts ...func(*step.Request)) *step.Reply {
	return s.wait(s.ask(n, protocol.OpGet, strongBucket, "", opts...))
}

// made is a write that must be acked; it returns its version.
func (s *script) made(n *node, value string, opts ...func(*step.Request)) strong.Version {
	r := s.sput(n, value, opts...)
	if r == nil || r.Outcome != protocol.Applied {
		s.fail("%s at %s: %s", value, n.name, show(r))
		return strong.Version{}
	}
	return r.Strong.Version
}

// name makes another store the primary (T1); moved waits until it serves.
func (s *script) name(n *node) {
	s.w.auth.change([]hashring.StrongChange{{Partition: 0, Epoch: s.epoch(), Kind: hashring.StrongPrimary, Primary: n.sid}})
	if s.lead() != n {
		s.fail("%s is not made the primary", n.name)
	}
}

func (s *script) moved(n *node) {
	s.name(n)
	s.served()
}

func (s *script) epoch() uint64 { return s.w.auth.state.Partitions[0].Strong.Epoch }

// served waits until the partition has an active primary.
func (s *script) served() {
	s.w.runUntil(s.w.now+30*time.Second, func() bool { return s.w.auth.state.Partitions[0].Strong.Activated })
	if !s.w.auth.state.Partitions[0].Strong.Activated {
		s.fail("no active primary after 30 s: %s", s.w.auth.formatConfig(0))
	}
	s.run(100 * time.Millisecond)
}

// failsOver waits until somebody else leads.
func (s *script) failsOver(from *node, within time.Duration) {
	since := s.w.now
	s.w.runUntil(s.w.now+within, func() bool { return s.lead() != from && s.w.auth.state.Partitions[0].Strong.Activated })
	if s.lead() == from || !s.w.auth.state.Partitions[0].Strong.Activated {
		s.fail("no other primary serves %v later: %s", s.w.now-since, s.w.auth.formatConfig(0))
	}
}

// joins commits T2 to other stores.
func (s *script) joins(to ...*node) {
	var sids []hashring.SID
	for _, n := range to {
		sids = append(sids, n.sid)
	}
	s.w.auth.change([]hashring.StrongChange{{Partition: 0, Epoch: s.epoch(), Kind: hashring.StrongJoint, Primary: sids[0], Stores: sids}})
}

// leaves commits T3, or T4, under the given primary.
func (s *script) leaves(kind hashring.StrongKind, primary *node) {
	s.w.auth.change([]hashring.StrongChange{{Partition: 0, Epoch: s.epoch(), Kind: kind, Primary: primary.sid}})
}

// activateOnly stops the failover controllers from changing primaries and sets.
func (s *script) activateOnly() { s.w.auth.activateOnly = true }

// cutOff isolates nodes in both directions, and rejoin undoes that.
func (s *script) cutOff(nodes ...*node) { s.divergent(1, nodes) }
func (s *script) rejoin(nodes ...*node) { s.divergent(-1, nodes) }

func (s *script) divergent(by int, nodes []*node) {
	for _, n := range nodes {
		for _, o := range s.w.nodes {
			if !slices.Contains(nodes, o) {
				s.w.cutLink(n, o, by)
				s.w.cutLink(o, n, by)
			}
		}
	}
}

// strongLost drops one node's outgoing strong messages of the given kinds.
func (s *script) strongLost(from *node, kinds ...strong.MessageKind) {
	s.w.onSend = func(a, _ *node, m step.Message) verdict {
		if a == from && holdsKind(m, kinds) {
			return drop
		}
		return deliver
	}
}

// strongEdited replaces each strong message with f's result; nil drops it.
func (s *script) strongEdited(f func(a, b *node, m *strong.Message) *strong.Message) {
	s.w.onSend = func(a, b *node, m step.Message) verdict {
		if len(step.StrongOf(m)) == 0 {
			return deliver
		}
		var out []*strong.Message
		for _, sm := range step.StrongOf(m) {
			sm = f(a, b, sm)
			if sm != nil {
				out = append(out, sm)
			}
		}
		setStrong(m, out)
		if len(out) == 0 && m.Kind() >= step.MsgStrong {
			return drop
		}
		return deliver
	}
}

// untold keeps a primary from learning that it was replaced: it receives only acks.
func (s *script) untold(old *node) {
	old.ringBlocked++
	s.strongEdited(func(_, b *node, m *strong.Message) *strong.Message {
		if b == old && m.Kind != strong.MsgConfirmAck && m.Kind != strong.MsgAppendAck {
			return nil
		}
		return m
	})
	edited := s.w.onSend
	s.w.onSend = func(a, b *node, m step.Message) verdict {
		if b == old {
			m.Head().RingVersion = 0 // so that it does not fetch a newer ring
			if m.Kind() < step.MsgStrong {
				return drop
			}
		}
		return edited(a, b, m)
	}
}

// strongCopied keeps a copy of every message with entries from one node to another, and
// lets it pass; letGo sends the copies.
func (s *script) strongCopied(from, to *node) {
	s.strongKept(from, to, strong.MsgAppend)
	held := s.w.onSend
	s.w.onSend = func(a, b *node, m step.Message) verdict {
		held(a, b, m)
		return deliver
	}
}

// strongKept holds them back until letGo.
func (s *script) strongKept(from, to *node, kinds ...strong.MessageKind) {
	s.w.onSend = func(a, b *node, m step.Message) verdict {
		if a != from || to != nil && b != to || !holdsKind(m, kinds) {
			return deliver
		}
		c := step.Clone(m)
		setStrong(c, slices.Clone(step.StrongOf(m)))
		s.kept = append(s.kept, kept{a, c})
		return hold
	}
}

// strongKeptTo holds back what comes to one node.
func (s *script) strongKeptTo(to *node, kinds ...strong.MessageKind) {
	s.w.onSend = func(a, b *node, m step.Message) verdict {
		if b != to || !holdsKind(m, kinds) {
			return deliver
		}
		c := step.Clone(m)
		setStrong(c, slices.Clone(step.StrongOf(m)))
		s.kept = append(s.kept, kept{a, c})
		return hold
	}
}

// setStrong replaces the messages of strong replicas that m carries.
func setStrong(m step.Message, messages []*strong.Message) {
	switch m := m.(type) {
	case *step.StrongParcel:
		m.Messages = messages
	case *step.Beats:
		m.Messages = messages
	}
}

func holdsKind(m step.Message, kinds []strong.MessageKind) bool {
	return slices.ContainsFunc(step.StrongOf(m), func(sm *strong.Message) bool { return slices.Contains(kinds, sm.Kind) })
}

// shows reads at every level through some node, and expects one value.
func (s *script) shows(n *node, want string) {
	for _, l := range []protocol.Level{protocol.LevelLeader, protocol.LevelQuorum, protocol.LevelReplica} {
		if got := show(s.sget(n, at(l))); got != want {
			s.fail("a read of level %d at %s shows %q, not %q", l, n.name, got, want)
		}
	}
}

// met fails the scenario if it did not hit the given probes.
func (s *script) met(p probe) {
	if s.w.probe.n[p] == 0 {
		s.fail("%s was not met", probeNames[p])
	}
}

func values(n int) (out []string) {
	for i := range n {
		out = append(out, fmt.Sprintf("w%d", i))
	}
	return out
}

// value returns a new value and stores it in s.last.
func (s *script) value() string {
	s.seq++
	s.last = fmt.Sprintf("x%d", s.seq)
	return s.last
}

// strongLostAfter lets a store get one more append with entries from another, and then
// nothing.
func (s *script) strongLostAfter(from, to *node) {
	passed := false
	s.w.onSend = func(a, b *node, m step.Message) verdict {
		if a != from || b != to || !holdsKind(m, []strong.MessageKind{strong.MsgAppend}) {
			return deliver
		}
		if passed {
			return drop
		}
		passed = slices.ContainsFunc(step.StrongOf(m), func(sm *strong.Message) bool { return len(sm.Entries) > 0 })
		return deliver
	}
}
