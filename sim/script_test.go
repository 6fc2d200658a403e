package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// script is the fixed cluster of one scenario: five nodes and one partition, with owners a, b and c and
// fallbacks x and y, in that order. A scenario fails through its own expectations or through any
// violation.
type script struct {
	w             *World
	a, b, c, x, y *node
	client        *client
	wrong         string
	kept          []kept
	seq           int
	last          string
}

type kept struct {
	from *node
	m    step.Message
}

// quiet returns the default configuration of scenarios.
func quiet() Draw {
	return Draw{
		Nodes:      5,
		Shards:     1,
		Partitions: 1,
		Replicas:   3,
		NetDelay:   time.Millisecond,
		SyncTime:   10 * time.Millisecond,
		StepTime:   time.Microsecond,
		DeadAfter:  5 * time.Second,
		PurgeEvery: 5 * time.Second,
		ScrubEvery: 30 * time.Second,
		Workloads:  map[string]int{},
	}
}

func newScript(d Draw, o Options) *script {
	o.Seed, o.Nodes = max(o.Seed, 1), d.Nodes
	s := &script{w: newWorld(o, d)}
	s.w.nemesis.plan(s.w)
	for _, n := range s.w.nodes {
		n.start()
	}
	s.w.load.start(s.w)
	s.client = &client{tokens: map[*keyTruth]*token{}}
	ring := s.w.auth.ringAt(s.w.auth.state.Version)
	stores := slices.Concat(ring.Owners(0, 3), ring.Fallbacks(0, 3))
	for i, role := range []**node{&s.a, &s.b, &s.c, &s.x, &s.y} {
		*role = s.w.bySID[stores[i]]
	}
	s.run(3 * time.Second)
	return s
}

func (s *script) run(d time.Duration) { s.w.runUntil(s.w.now+d, nil) }

func (s *script) fail(format string, args ...any) {
	if s.wrong == "" {
		s.wrong = fmt.Sprintf(format, args...)
	}
}

// ask begins an operation; with names the token it carries.
func (s *script) ask(n *node, op protocol.Op, bucket, value string, opts ...func(*step.Request)) *call {
	r := &step.Request{Request: protocol.Request{Op: op, Bucket: bucket, Key: []byte("k")}}
	if op == protocol.OpPut {
		r.Value = []byte(value)
	}
	for _, o := range opts {
		o(r)
	}
	ring := s.w.auth.ringAt(s.w.auth.state.Version)
	b, _ := ring.Bucket(bucket)
	with, _ := r.Waiter.(*token)
	if r.HasContext && r.Context.Bucket == 0 {
		r.Context.Bucket, r.Context.KeyHash = uint64(b.ID), protocol.Hash(bucket, r.Key)
	}
	return s.w.load.ask(s.w, n, s.client, r, with)
}

// wait runs until the client has its answer; nil: it has none.
func (s *script) wait(c *call) *step.Reply {
	s.w.runUntil(s.w.now+time.Minute, func() bool { return c.done })
	return c.reply
}

func (s *script) put(n *node, bucket, value string, opts ...func(*step.Request)) *step.Reply {
	return s.wait(s.ask(n, protocol.OpPut, bucket, value, opts...))
}

func (s *script) get(n *node, bucket string, opts ...func(*step.Request)) *step.Reply {
	return s.wait(s.ask(n, protocol.OpGet, bucket, "", opts...))
}

func (s *script) del(n *node, bucket string, opts ...func(*step.Request)) *step.Reply {
	return s.wait(s.ask(n, protocol.OpDelete, bucket, "", opts...))
}

// acked is put that must be acknowledged; it returns the token of the answer.
func (s *script) acked(n *node, bucket, value string, opts ...func(*step.Request)) *token {
	r := s.put(n, bucket, value, opts...)
	if r == nil || r.Outcome != protocol.Applied {
		s.fail("%s of %s at %s: %s", value, bucket, n.name, show(r))
		return &token{}
	}
	return s.token(bucket)
}

// token is the one that the client got last for the key.
func (s *script) token(bucket string, key ...string) *token {
	name := "k"
	if len(key) > 0 {
		name = key[0]
	}
	for kt, t := range s.client.tokens { // order-free: there is one
		if kt.name == bucket && kt.key == name {
			return t
		}
	}
	return &token{}
}

func wOf(n protocol.Count) func(*step.Request)  { return func(r *step.Request) { r.W = n } }
func rOf(n protocol.Count) func(*step.Request)  { return func(r *step.Request) { r.R = n } }
func pwOf(n protocol.Count) func(*step.Request) { return func(r *step.Request) { r.PW = n } }
func onKey(k string) func(*step.Request)        { return func(r *step.Request) { r.Key = []byte(k) } }
func ttlOf(d time.Duration) func(*step.Request) { return func(r *step.Request) { r.TTL = d } }
func idOf(id byte) func(*step.Request)          { return func(r *step.Request) { r.ID[0] = id } }
func within(d time.Duration) func(*step.Request) {
	return func(r *step.Request) { r.Timeout = d }
}

// fresh is a context that has seen nothing.
func fresh(r *step.Request) { r.HasContext = true }

// with carries a token as the write's context, after as the read's session.
func with(t *token) func(*step.Request) {
	return func(r *step.Request) {
		r.HasContext, r.Waiter = true, t
		r.Context, _ = version.ParseContext(t.text)
	}
}

func after(t *token) func(*step.Request) {
	return func(r *step.Request) {
		r.HasAfter, r.Waiter = true, t
		r.After, _ = version.ParseContext(t.text)
	}
}

// show formats a reply: its code unless it is ok, its outcome and its values.
func show(r *step.Reply) string {
	if r == nil {
		return "no answer"
	}
	var out []string
	if r.Code != protocol.OK {
		out = append(out, r.Code.String())
	}
	if r.Outcome != protocol.OutcomeNone {
		return strings.Join(append(out, r.Outcome.String()), " ")
	}
	var values []string
	if r.Strong != nil && r.Strong.Value.Live() {
		values = append(values, valueName(r.Strong.Value.Data))
	}
	for _, v := range r.Object.Live(epochMS) {
		values = append(values, string(v.Value))
	}
	slices.Sort(values)
	return strings.Join(append(out, values...), " ")
}

func (s *script) expect(r *step.Reply, want ...string) {
	if got := show(r); !slices.Contains(want, got) {
		s.fail("%s, not %s", got, strings.Join(want, " or "))
	}
}

// cut severs all links between one node and the given others, and reconnect restores them.
func (s *script) cut(n *node, from ...*node)       { s.sever(1, n, from) }
func (s *script) reconnect(n *node, from ...*node) { s.sever(-1, n, from) }

func (s *script) sever(by int, n *node, from []*node) {
	for _, o := range from {
		s.w.cutLink(n, o, by)
		s.w.cutLink(o, n, by)
	}
	if by > 0 {
		for _, o := range from { // they notice at once
			s.w.breakPair(s.w.link(n, o))
		}
		s.run(10 * time.Millisecond)
	}
}

// down kills nodes, and lets everybody notice.
func (s *script) down(nodes ...*node) {
	for _, n := range nodes {
		n.kill(false)
	}
	s.run(20 * time.Millisecond)
}

// cutPower kills a node and discards all of its unsynced batches.
func (s *script) cutPower(n *node) {
	for _, sh := range n.shards {
		sh.inFlight, sh.pending = nil, nil
	}
	n.kill(true)
	n.disk.stalled = 0
	s.run(20 * time.Millisecond)
}

// clocksBack sets the wall clocks of all machines back.
func (s *script) clocksBack(d time.Duration) {
	for _, n := range s.w.nodes {
		n.clock.offMS -= d.Milliseconds()
	}
}

// hang stalls the nodes' disks for d.
func (s *script) hang(d time.Duration, nodes ...*node) {
	for _, n := range nodes {
		n.disk.stalled = s.w.now + d
	}
}

// keep holds back messages of a kind between two nodes until letGo; lose drops them.
func (s *script) keep(from, to *node, k step.Kind) {
	s.w.onSend = func(a, b *node, m step.Message) verdict {
		if a != from || b != to || m.Kind() != k {
			return deliver
		}
		c := step.Clone(m)
		s.kept = append(s.kept, kept{a, c})
		return hold
	}
}

func (s *script) lose(from *node, kinds ...step.Kind) {
	s.w.onSend = func(a, _ *node, m step.Message) verdict {
		if a == from && slices.Contains(kinds, m.Kind()) {
			return drop
		}
		return deliver
	}
}

func (s *script) letGo() {
	list := s.kept
	s.kept, s.w.onSend = nil, nil
	for _, k := range list {
		s.w.send(k.from, k.m)
	}
}

// end heals the cluster, lets it settle and runs the final checks.
func (s *script) end() {
	if s.wrong != "" || s.w.failed() {
		return
	}
	s.w.onSend = nil
	for _, n := range s.w.nodes {
		for _, o := range s.w.nodes {
			if n != o {
				s.w.cutLink(n, o, -s.w.link(n, o).cut[s.w.link(n, o).dir(n)])
			}
		}
		n.ringBlocked = 0
	}
	s.w.auth.outage, s.w.auth.activateOnly = 0, false
	s.w.heal()
	s.w.load.stopped = true
	s.w.settle()
	if s.w.failed() {
		return
	}
	if !converges {
		s.w.readAll(2)
	}
	if s.w.failed() {
		return
	}
	s.run(quietFor)
	s.w.settle()
	s.w.verify()
}

// finding returns why the scenario failed, or "" if it passed.
func (s *script) finding() string {
	if len(s.w.violations) > 0 {
		return s.w.violations[0].String()
	}
	return s.wrong
}
