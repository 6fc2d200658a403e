package sim

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Clients move money between the accounts of a bank, which share a tag. An account may be overdrawn, and one
// with a balance of 0 is deleted, so the accounts of a bank always sum to 0. The history checkers know only
// single keys; these requests are checked against the committed log instead.

var transferWorkload = workload{"transfer", "",
	"strong: move money between accounts in atomic batches, and read all of them at once", transfers}

// accounts is the number of keys in a bank. They end in one digit.
const accounts = 4

// drawTransfers adds transfers to half of the runs that have a strong bucket. Like drawCounters, it has its
// own stream.
func (d *Draw) drawTransfers(o *Options) {
	drawn := o.Workloads == nil && d.hasStrong() && stream(o.Seed, forTransfers).IntN(2) == 0
	if drawn || slices.Contains(o.Workloads, transferWorkload.name) {
		d.Workloads[transferWorkload.name] = 3
	}
}

// accountOf returns account i of the bank that key belongs to.
func accountOf(key []byte, i int) []byte {
	return append(bytes.Clone(key[:len(key)-1]), byte('0'+i%accounts))
}

func balanceOf(v *strong.Value) int64 {
	if !v.Live() {
		return 0
	}
	return parseCount(v.Data)
}

func transfers(o *order) {
	bank := fmt.Appendf(nil, "{T%d.%d}0", o.w.now/era, o.r.IntN(max(1, o.w.draw.Keys/4)))
	if o.burst != nil {
		bank = o.burst.key
	}
	o.req.Bucket = strongBucket
	if o.r.IntN(5) < 2 {
		o.req.Atomic(audit(bank))
		return
	}
	from, amount := o.r.IntN(accounts), int64(1+o.r.IntN(2))
	steps := []step.Request{o.client.adjust(accountOf(bank, from), -amount), o.client.adjust(accountOf(bank, from+1), amount)}
	if o.r.IntN(2) == 0 {
		steps = append(steps, step.Request{Request: protocol.Request{Op: protocol.OpGet, Key: accountOf(bank, from+2)}})
	}
	o.req.Atomic(steps)
	o.identify(true)
}

// audit returns the steps that read all accounts of a bank.
func audit(bank []byte) (steps []step.Request) {
	for i := range accounts {
		steps = append(steps, step.Request{Request: protocol.Request{Op: protocol.OpGet, Key: accountOf(bank, i)}})
	}
	return steps
}

// adjust returns the step that changes an account, provided it is as the client saw it last.
func (c *client) adjust(key []byte, by int64) step.Request {
	seen := c.strong[string(key)]
	step := step.Request{
		Request: protocol.Request{Op: protocol.OpDelete, Key: key},
		If:      strong.Condition{IfMatch: seen.version, IfNoneMatch: seen.version.IsZero()},
	}
	if balance := parseCount([]byte(seen.value)) + by; balance != 0 {
		step.Op, step.Value = protocol.OpPut, strconv.AppendInt(nil, balance, 10)
		step.Sum = crc32.Checksum(step.Value, castagnoli)
	}
	return step
}

// batchCall is one copy of an atomic batch.
type batchCall struct {
	*call
	w      *World
	p      uint32
	after  int // the entries that were committed when it was sent
	copies int // sent before it
}

// askAtomic sends a copy of an atomic batch.
func (l *load) askAtomic(w *World, c *call, copies int) {
	p := w.auth.ringAt(w.auth.state.Version).Locate(c.req.Bucket, c.req.Key)
	c.then = (&batchCall{c, w, p, len(w.strong.part(p).log), copies}).answered
	l.send(w, c)
}

func (b *batchCall) answered() {
	w := b.w
	l := &b.w.load
	r := b.reply
	sp := b.w.strong.part(b.p)
	id, write := b.req.StrongID, b.req.IsWrite()
	switch {
	case r != nil && r.Code == protocol.OK && write:
		l.counts.Acked++
		b.applied(sp, r.Strong)
	case r != nil && r.Code == protocol.OK:
		l.counts.Reads++
		b.read(sp, r.Strong.Values)
	case !write:
		l.counts.ReadsFailed++
	case r != nil && (r.Code == protocol.PreconditionFailed || r.Outcome == protocol.NotApplied && b.copies == 0):
		l.counts.NotApplied++
		sp.refused[id] = true
		if sp.requests[id] != 0 {
			w.strong.wrong(b.p, "S14", "a batch returned %v but took effect at %d", r.Code, sp.requests[id])
		}
	default:
		l.counts.Unknown++
		if to := w.nodes[l.rand.IntN(len(w.nodes))]; !id.IsZero() && b.copies < strongTries && !l.stopped {
			req := *b.req
			l.askAtomic(w, &call{client: b.client, node: to, req: &req, op: -1, began: w.now}, b.copies+1)
		}
	}
}

// applied checks the answer to a batch that has written: its entry is committed, and it has read the state
// before that entry.
func (b *batchCall) applied(sp *strongPart, r *step.StrongReply) {
	at := r.Version.Index
	loggedElsewhere := !b.req.StrongID.IsZero() && sp.requests[b.req.StrongID] != at
	if at == 0 || int(at) > len(sp.log) || loggedElsewhere {
		b.w.strong.wrong(b.p, "S9", "a batch was acked as %v, which is not its committed entry", r.Version)
		return
	}
	b.w.load.okOps++
	for i := range b.req.Steps {
		step := &b.req.Steps[i]
		switch key := string(step.Key); {
		case step.Op != protocol.OpGet:
			b.saw(key, sp.valueAt(key, at))
		case !sameValue(r.Values[i], sp.valueAt(key, at-1)) && !(r.Again && r.Values[i] == nil):
			b.w.strong.wrong(b.p, "A5", "the batch at %d read %s, but the log says %s",
				at, formatValue(r.Values[i]), formatValue(sp.valueAt(key, at-1)))
		}
	}
}

// read checks that a batch of gets has seen one state of the committed log, no older than the request.
func (b *batchCall) read(sp *strongPart, values []*strong.Value) {
	b.w.load.okOps++
	for at := b.after; at <= len(sp.log); at++ {
		same := true
		for i, v := range values {
			same = same && sameValue(v, sp.valueAt(string(b.req.Steps[i].Key), uint64(at)))
		}
		if same {
			for i, v := range values {
				b.saw(string(b.req.Steps[i].Key), v)
			}
			return
		}
	}
	b.w.strong.wrong(b.p, "A2", "an atomic read of %s shows no state between entries %d and %d", b.req.Key, b.after, len(sp.log))
}

func (b *batchCall) saw(key string, v *strong.Value) {
	seen := strongSeen{}
	if v.Live() {
		seen = strongSeen{version: v.Version, value: string(v.Data)}
	}
	b.client.saw(key, seen)
}

// checkBank checks a committed effect if it is on a bank's accounts.
func (t *strongTruth) checkBank(p uint32, sp *strongPart, e *strong.Entry) {
	if protocol.Tag(e.Key) == nil || e.Bucket != t.bucket { // a restore fills its bucket key by key
		return
	}
	if e.Done != nil && sp.refused[t.clientID(e.Done)] {
		t.wrong(p, "S14", "a batch was refused but took effect at %v", e.At())
	}
	var sum int64
	for i := range accounts {
		sum += balanceOf(sp.valueAt(string(accountOf(e.Key, i)), e.Index))
	}
	if sum != 0 {
		t.wrong(p, "A2", "after %v the accounts sum to %d", e, sum)
	}
}
