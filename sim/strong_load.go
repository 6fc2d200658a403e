package sim

import (
	"fmt"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/sim/check"
)

// strongBucket exists from the start in runs that use strong mode.
const strongBucket = "strong"

// strongTry is one client operation on a strong bucket, including its retries.
type strongTry struct {
	name      string // the name of its value, or a description
	key       string
	partition uint32
	op        int // index in the history
	read      bool
	renews    bool          // it changes only the ttl
	ttl       time.Duration // as asked for
	level     protocol.Level
	epoch     uint64 // the active epoch when it began; 0: none
	id        strong.RequestID
	copies    int // copies sent
	waiting   int // copies not yet answered
	refused   int // copies answered not_applied
	decided   bool
	code      protocol.Code
	at        strong.Position // the log position at which it took effect
	lock      *lockOrder
}

// refusedAll reports whether the client got a final refusal.
func (s *strongTry) refusedAll() bool { return s.decided && s.code != protocol.OK }

// strongSeen is what a client remembers of a key.
type strongSeen struct {
	version strong.Version
	value   string // the value's name; empty: not found
	list    string // W2: the elements
}

// askStrong is ask for the strong bucket.
func (l *load) askStrong(w *World, n *node, by *client, req *step.Request, b *hashring.Bucket, ring *hashring.Ring) *call {
	c := &call{client: by, node: n, req: req, op: -1, began: w.now}
	if len(req.Key) == 0 {
		l.send(w, c)
		return c
	}
	if req.Op == protocol.OpAtomic {
		l.askAtomic(w, c, 0)
		return c
	}
	if old := w.strong.byID[req.StrongID]; old != nil && !req.StrongID.IsZero() { // a retry
		c.strong, c.op = old, old.op
		l.copyStrong(w, c)
		return c
	}
	s := &strongTry{
		key:       string(req.Key),
		partition: ring.PartitionOf(b.Placement(req.Key)),
		level:     req.Level,
		id:        req.StrongID,
		op:        len(l.history),
	}
	if part := &w.auth.state.Partitions[s.partition]; part.Strong != nil && part.Strong.Activated {
		s.epoch = part.Strong.Epoch
	}
	op := check.Op{Client: by.id, Bucket: b.Name, Key: s.key, Call: w.now, Node: n.name, Outcome: check.Unknown, Level: check.Strict}
	switch req.Op {
	case protocol.OpGet:
		s.read, s.name = true, "a read"
		op.Kind, op.Outcome = check.Read, check.Failed
		if strings.HasPrefix(s.key, counterKeys) {
			op.Kind = check.Total
		}
		if req.Level == protocol.LevelStale {
			op.Level = check.Past
		}
	case protocol.OpPut, protocol.OpDelete, protocol.OpExpire:
		s.name = valueName(req.Value)
		s.ttl = req.TTL
		s.renews = req.Op == protocol.OpExpire
		if s.renews {
			s.name = fmt.Sprint(renewalName, s.op)
		}
		op.Kind = check.Write
		op.Value = s.name
		op.TTL = promisedTTL(req)
		if req.Op == protocol.OpDelete {
			op.Kind, s.name = check.Delete, "a deletion"
		}
		switch {
		case !req.If.IfMatch.IsZero():
			op.Kind = check.CAS
			op.HasContext = true
			op.Context = []string{w.strong.names[versionOf{s.key, req.If.IfMatch}]}
		case req.If.IfNoneMatch:
			op.Kind, op.HasContext = check.CAS, true
		}
		if op.Value != "" {
			w.strong.tries[op.Value] = s
		}
	case protocol.OpIncrement:
		s.name = fmt.Sprintf("an increment by %d", req.Delta)
		op.Kind, op.Delta = check.Add, req.Delta
	default:
		l.send(w, c)
		return c
	}
	if !s.id.IsZero() {
		w.strong.byID[s.id] = s
	}
	c.strong, c.op = s, s.op
	l.history = append(l.history, op)
	l.copyStrong(w, c)
	return c
}

func (l *load) copyStrong(w *World, c *call) {
	c.strong.copies++
	c.strong.waiting++
	c.tries = c.strong.copies - 1
	l.send(w, c)
}

// strongAnswered completes one copy of an operation. r is nil if no reply arrived.
func (l *load) strongAnswered(w *World, c *call, r *step.Reply) {
	s, op := c.strong, &l.history[c.op]
	s.waiting--
	if r != nil {
		w.strong.answered(c, r)
		if w.failed() {
			return
		}
		r = c.reply
	}
	if s.read {
		l.strongRead(w, c, r)
		return
	}
	if s.decided {
		l.lateAnswer(w, c, r)
		return
	}
	switch {
	case r != nil && r.Outcome == protocol.Applied:
		op.Outcome = check.OK
		op.Version = versionText(r.Strong.Version)
		op.Return = w.now
		op.Count = r.Strong.Count
		s.decided, s.code = true, protocol.OK
		l.counts.Acked++
		l.okOps++
		w.probe.hitIf(r.Strong.Again, pDoneBefore)
		w.strong.names[versionOf{s.key, r.Strong.Version}] = op.Value
		c.client.saw(s.key, strongSeen{r.Strong.Version, op.Value, listOf(c.req.Value)})
		s.lock.granted(c, r)
	case r != nil && r.Code == protocol.PreconditionFailed && (s.copies == 1 || !s.id.IsZero()):
		op.Outcome, op.Return = check.Mismatch, w.now
		if r.Strong != nil {
			op.Version = versionText(r.Strong.Version)
		}
		s.decided, s.code = true, r.Code
		l.counts.NotApplied++
		w.probe.hit(pMismatch)
		delete(c.client.strong, s.key)
	case r != nil && r.Outcome == protocol.NotApplied:
		s.refused++
		if s.refused == s.copies {
			op.Outcome, op.Return = check.NotApplied, w.now
			s.code = r.Code
			s.decided = s.waiting == 0
			l.counts.NotApplied++
			l.againStrong(w, c, false)
			return
		}
		l.againStrong(w, c, true)
	default:
		op.Outcome, op.Return = check.Unknown, w.now
		l.counts.Unknown++
		w.probe.hitIf(r != nil, pStrongUnknown)
		w.probe.hitIf(r != nil && r.Code == protocol.IdempotencyExpired, pIDExpired)
		l.againStrong(w, c, true)
	}
}

// lateAnswer checks that a reply agrees with the earlier reply to another copy of the request.
func (l *load) lateAnswer(w *World, c *call, r *step.Reply) {
	s, op := c.strong, &l.history[c.op]
	switch {
	case r == nil || r.Outcome == protocol.Unknown:
	case r.Outcome == protocol.Applied && s.code != protocol.OK:
		w.violate(w.strong.about(s, "S12", "one copy returned %v, but another was applied as %v", s.code, r.Strong.Version))
	case r.Outcome == protocol.Applied && versionText(r.Strong.Version) != op.Version:
		w.violate(w.strong.about(s, "S12", "one copy was applied as %s, another as %v", op.Version, r.Strong.Version))
	case r.Code == protocol.PreconditionFailed && s.code == protocol.OK:
		w.violate(w.strong.about(s, "S12", "it was applied as %s, but a copy was refused with %v (F22)", op.Version, r.Code))
	}
}

// strongTries is the number of copies after which a client stops retrying.
const strongTries = 5

// againStrong may retry an operation that has a request id, sending two copies to random nodes. Operations
// without an id are not retried.
func (l *load) againStrong(w *World, c *call, open bool) {
	s := c.strong
	mayRetry := !s.id.IsZero() && s.copies < strongTries && !l.stopped
	retries := mayRetry && (open || chance(l.rand, 0.5))
	if !retries {
		if s.waiting == 0 && s.refused == s.copies {
			s.decided = true
		}
		return
	}
	if !open {
		l.history[c.op].Outcome, l.history[c.op].Return = check.Unknown, w.now
		s.decided = false
	}
	for range 2 {
		to := w.nodes[l.rand.IntN(len(w.nodes))]
		if !to.up {
			continue
		}
		w.probe.hit(pStrongResent)
		req := *c.req
		next := &call{op: c.op, client: c.client, node: to, req: &req, strong: s, began: w.now}
		if d := between(l.rand, 0, 2*time.Second); l.rand.IntN(3) == 0 { // delay it, so that another write may come first (F23)
			s.copies++
			s.waiting++
			w.do(d, func() { next.began = w.now; l.send(w, next) })
			continue
		}
		l.copyStrong(w, next)
	}
}

func (l *load) strongRead(w *World, c *call, r *step.Reply) {
	s, op := c.strong, &l.history[c.op]
	op.Return = w.now
	if r == nil || r.Code != protocol.OK && r.Code != protocol.KeyNotFound {
		op.Outcome = check.Failed
		l.counts.ReadsFailed++
		return
	}
	op.Outcome = check.OK
	l.counts.Reads++
	l.okOps++
	var v *strong.Value
	if r.Strong != nil {
		v = r.Strong.Value
		op.Version = versionText(r.Strong.Version)
	}
	level := s.level
	if level == protocol.LevelLease && r.Strong != nil { // the level that was actually used
		level = r.Strong.Level
	}
	w.probe.n[pReadLeader+probe(min(max(level, protocol.LevelLeader)-protocol.LevelLeader, 4))]++
	w.probe.hitIf(s.level != protocol.LevelStale && w.auth.outage > 0, pStrongInOutage)
	seen := strongSeen{}
	if v.Live() {
		seen = strongSeen{v.Version, valueName(v.Data), listOf(v.Data)}
		if name := w.strong.names[versionOf{s.key, v.Version}]; strings.HasPrefix(name, renewalName) {
			seen.value = name
		}
		w.strong.names[versionOf{s.key, v.Version}] = seen.value
		if op.Kind == check.Total {
			op.Count = parseCount(v.Data)
		} else {
			op.Read = []string{seen.value}
		}
	}
	c.client.saw(s.key, seen)
}

func (c *client) saw(key string, s strongSeen) {
	if c.strong == nil || len(c.strong) >= maxTokens {
		c.strong = map[string]strongSeen{}
	}
	c.strong[key] = s
}

func versionText(v strong.Version) string {
	if v.IsZero() {
		return ""
	}
	return v.String()
}

func parseCount(b []byte) (n int64) {
	_, _ = fmt.Sscan(string(b), &n) // a malformed number counts as 0 and fails the sum check
	return n
}

// newID returns a new Idempotency-Key stamped with n's wall clock.
func (l *load) newID(w *World, n *node) strong.RequestID {
	l.reqSeq++
	text := fmt.Sprintf("%d-%x.%x", n.wall(), w.opt.Seed, l.reqSeq)
	id := validate.StrongID(text)
	l.keyTexts[id] = text
	return id
}
