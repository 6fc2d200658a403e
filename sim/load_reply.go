package sim

import (
	"slices"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/sim/check"
)

func (l *load) wrote(w *World, c *call, r *step.Reply) {
	op, a := &l.history[c.op], c.att
	a.unheard = a.unheard || r == nil
	if r == nil {
		op.Outcome, op.Return = check.Unknown, w.now
		l.maybeRetry(w, c)
		l.counts.Unknown++
		return
	}
	if len(a.mints) > 1 {
		op.Resent = true
	}
	if op.Return != 0 && op.Outcome == check.OK { // another copy was already acked
		if !r.Context.IsZero() && r.Outcome == protocol.Applied {
			c.client.keep(c.key, a.gained(c, r))
		}
		return
	}
	op.Return = w.now
	switch r.Outcome {
	case protocol.Applied:
		op.Outcome = check.OK
		l.counts.Acked++
		l.okOps++
		w.truth.answered(a, r, c.began)
	case protocol.NotApplied:
		op.Outcome = check.NotApplied
		if c.tries > 1 || a.unsure {
			op.Outcome = check.Unknown // an earlier copy may have been applied
		} else {
			w.truth.answered(a, r, c.began)
		}
		l.counts.NotApplied++
	default:
		op.Outcome = check.Unknown
		l.counts.Unknown++
		l.maybeRetry(w, c)
	}
	if !r.Context.IsZero() && r.Outcome != protocol.NotApplied {
		c.client.keep(c.key, a.gained(c, r))
	}
}

// maybeRetry may retry a write of unknown outcome at a random node, with the same id (E16).
func (l *load) maybeRetry(w *World, c *call) {
	c.att.unsure = true
	if c.tries >= 3 || l.stopped || !chance(l.rand, w.draw.Retry) {
		return
	}
	to := w.nodes[l.rand.IntN(len(w.nodes))]
	if !to.up {
		return
	}
	w.probe.hit(pResent)
	req := *c.req
	l.history[c.op].Resent = true
	next := &call{op: c.op, client: c.client, node: to, req: &req, key: c.key, att: c.att, token: c.token, began: w.now, tries: c.tries}
	l.send(w, next)
}

// gained returns the token that the client gets from a write's reply.
func (a *attempt) gained(c *call, r *step.Reply) *token {
	t := &token{text: r.Context.Token(), knows: slices.Clone(a.knows)}
	for _, m := range a.mints {
		if !r.Context.Seen.Covers(m.dot) {
			continue
		}
		t.knows = append(t.knows, m)
		if !a.has {
			t.knows = append(t.knows, m.covers...)
		}
	}
	if a.value != "" {
		t.values = []string{a.value}
	} else if c.token != nil && a.has {
		t.values = c.token.values
	}
	return t
}

func (l *load) didRead(w *World, c *call, r *step.Reply) {
	op := &l.history[c.op]
	op.Return = w.now
	if r == nil || r.Code != protocol.OK && r.Code != protocol.KeyNotFound {
		op.Outcome = check.Failed
		l.counts.ReadsFailed++
		return
	}
	op.Outcome = check.OK
	l.counts.Reads++
	l.okOps++
	t := &token{}
	for _, s := range r.Object.Live(r.AtMS) {
		op.Read = append(op.Read, valueName(s.Value))
	}
	if r.Object != nil {
		t.knows = c.key.append(nil, r.Object)
		t.values = op.Read
	}
	w.truth.read(c.key, c, r)
	if !r.Context.IsZero() { // "not found" carries a context too
		t.text = r.Context.Token()
		c.client.keep(c.key, t)
	}
}

// maxTokens limits the tokens that a client keeps.
const maxTokens = 64

func (c *client) keep(kt *keyTruth, t *token) {
	if len(c.tokens) >= maxTokens {
		clear(c.tokens)
	}
	c.tokens[kt] = t
}

// pageFits reports whether rows are within the limit and the range of a list, and in its order.
func pageFits(l *step.ListRequest, rows []step.ListRow) bool {
	last := string(l.After)
	for i := range rows {
		key := string(rows[i].Key)
		follows := key > last
		if l.Reverse {
			follows = key < last
		}
		inOrder := last == "" || follows
		inRange := key >= string(l.Start) && (len(l.End) == 0 || key < string(l.End))
		if !inOrder || !inRange {
			return false
		}
		last = key
	}
	return len(rows) <= l.Limit
}
