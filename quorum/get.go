package quorum

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// Get collects R replies to a read and joins them. A full owner's reply always counts. A fallback's counts
// only if it has the key, since it may never have been sent it (E6, F46). Owners that are not full are not
// asked.
type Get struct {
	policy    Policy
	after     version.Vector // what the answer must include
	purged    version.Vector // the purge clock
	owners    []hashring.SID // not asked yet, best first
	fallbacks []hashring.SID // not asked yet
	replies   []getReply
	asks      []Ask
	object    *version.Object

	// Inline storage for three owners: one allocation instead of seven.
	ownerBuf [inline]hashring.SID
	replyBuf [inline]getReply
	askBuf   [inline]Ask
}

type getReply struct {
	from     hashring.SID
	fallback bool
	state    answer
	reason   Reason
	object   *version.Object
}

// NewGet plans a read. owners lists the full owners in the order to ask them. The result must cover after,
// a session's context, which may be nil. purged is the partition's purge clock; see includesAfter.
func NewGet(policy Policy, owners, fallbacks []hashring.SID, reachable func(hashring.SID) bool, after, purged version.Vector) *Get {
	g := &Get{policy: policy, after: after, purged: purged, fallbacks: fallbacks}
	g.owners = g.ownerBuf[:0]
	g.replies = g.replyBuf[:0]
	g.asks = g.askBuf[:0]
	for _, o := range owners {
		if o == policy.Joint.From && !o.IsZero() && !reachable(policy.Joint.To) {
			o = policy.Joint.To // the place cannot answer
		}
		if reachable(o) {
			g.owners = append(g.owners, o)
		} else {
			g.replies = append(g.replies, getReply{from: o, state: failed, reason: ReasonUnreachable})
		}
	}
	for range policy.Need {
		g.More()
	}
	return g
}

// Take returns and clears the list of stores to ask now.
func (g *Get) Take() []Ask {
	a := g.asks
	g.asks = nil // do not reuse the array: the caller may still be iterating over it
	return a
}

// More asks one more store, after a failure or to hedge a late reply: a spare owner, or else a fallback if
// the read is sloppy. It returns false if there is none.
func (g *Get) More() bool {
	switch {
	case len(g.owners) > 0:
		g.ask(g.owners[0], false)
		if g.owners[0] == g.policy.Joint.From && !plant.Is(plant.JointHalfAnswers) {
			g.ask(g.policy.Joint.To, false)
		}
		g.owners = g.owners[1:]
	case g.policy.Sloppy && len(g.fallbacks) > 0 && !g.allOwnersReplied():
		g.ask(g.fallbacks[0], true)
		g.fallbacks = g.fallbacks[1:]
	default:
		return false
	}
	return true
}

func (g *Get) ask(to hashring.SID, fallback bool) {
	g.replies = append(g.replies, getReply{from: to, fallback: fallback, state: asked})
	a := Ask{To: to}
	if fallback {
		a.Target = to // any target will do for a read
	}
	g.asks = append(g.asks, a)
}

// Again repeats the request to all stores that have not answered, except one.
func (g *Get) Again(except hashring.SID) {
	for i := range g.replies {
		if r := &g.replies[i]; r.state == asked && r.from != except {
			a := Ask{To: r.from}
			if r.fallback {
				a.Target = r.from
			}
			g.asks = append(g.asks, a)
		}
	}
}

func (g *Get) allOwnersReplied() bool {
	owners, _ := g.counted()
	return owners == g.policy.N
}

// counted returns how many places and fallbacks have answered. A joint place needs both its stores.
func (g *Get) counted() (owners, fallbacks int) {
	shared := 0
	for i := range g.replies {
		switch r := &g.replies[i]; {
		case r.state != acked:
		case r.fallback:
			fallbacks++
		case !g.policy.Joint.has(r.from):
			owners++
		case shared == 1 || plant.Is(plant.JointHalfAnswers):
			owners++
		default:
			shared++
		}
	}
	return owners, fallbacks
}

// enough reports whether there are R replies that count.
func (g *Get) enough() bool {
	owners, fallbacks := g.counted()
	return owners+fallbacks >= g.policy.Need
}

// Reply records that from holds o, which is nil if the key is absent.
func (g *Get) Reply(from hashring.SID, o *version.Object) {
	r := g.find(from)
	if r == nil || r.state != asked {
		return
	}
	if r.fallback && g.uncertain(o) && !plant.Is(plant.FallbackAbsence) {
		r.state, r.reason = failed, ReasonNone
		g.More()
		return
	}
	r.state, r.object = acked, o
	g.object = version.Join(g.object, o)
	if g.enough() && !g.includesAfter() {
		g.More()
	}
}

// uncertain reports whether a fallback's object is unusable: it is absent, or has siblings at or below the
// purge clock, which may have been deleted since (E6). Dropping just those siblings would be wrong,
// because the context would cover values that the reader never saw.
func (g *Get) uncertain(o *version.Object) bool {
	if o == nil {
		return true
	}
	for i := range o.Siblings {
		if g.purged.Covers(o.Siblings[i].Dot) {
			return true
		}
	}
	return false
}

// above returns the dots of v that clock does not cover.
func above(v, clock version.Vector) version.Vector {
	if len(clock) == 0 || len(v) == 0 {
		return v
	}
	out := make(version.Vector, 0, len(v))
	for _, d := range v {
		if !clock.Covers(d) {
			out = append(out, d)
		}
	}
	return out
}

// Fail records that from gave no usable reply, and asks the next store.
func (g *Get) Fail(from hashring.SID, why Reason) {
	if r := g.find(from); r != nil && r.state == asked {
		r.state, r.reason = failed, why
		g.More()
	}
}

func (g *Get) find(from hashring.SID) *getReply {
	for i := range g.replies {
		if g.replies[i].from == from {
			return &g.replies[i]
		}
	}
	return nil
}

// includesAfter reports whether the result covers the session's context. Once an owner has replied, dots
// at or below the purge clock are exempt: if the owner lacks them, they were deleted. A fallback's reply
// proves no such thing, because the clock also covers live values.
func (g *Get) includesAfter() bool {
	switch {
	case len(g.after) == 0 || plant.Is(plant.SessionIgnored):
		return true
	case g.object != nil && g.object.Context.Dominates(g.after):
		return true
	case len(g.purged) == 0 || !g.ownerReplied():
		return false
	}
	rest := above(g.after, g.purged)
	return len(rest) == 0 || g.object != nil && g.object.Context.Dominates(rest)
}

func (g *Get) ownerReplied() bool {
	for i := range g.replies {
		if r := &g.replies[i]; r.state == acked && !r.fallback {
			return true
		}
	}
	return false
}

// Verdict returns Won once there are Need replies that together cover the session's context.
func (g *Get) Verdict() Verdict {
	if g.enough() && g.includesAfter() {
		return Won
	}
	for i := range g.replies {
		if g.replies[i].state == asked {
			return Pending
		}
	}
	return Lost
}

// Stale reports whether there are enough replies but they do not cover the session's context.
func (g *Get) Stale() bool { return g.enough() && !g.includesAfter() }

// Object returns the join of the replies so far, or nil if none had the key.
func (g *Get) Object() *version.Object { return g.object }

// Waiting lists the stores that have been asked and have not answered.
func (g *Get) Waiting() []hashring.SID { return g.AppendWaiting(nil) }

// AppendWaiting is like Waiting but appends to dst.
func (g *Get) AppendWaiting(dst []hashring.SID) []hashring.SID {
	for i := range g.replies {
		if g.replies[i].state == asked {
			dst = append(dst, g.replies[i].from)
		}
	}
	return dst
}

// Behind lists the owners whose reply was older than the object.
func (g *Get) Behind(object *version.Object) (out []hashring.SID) {
	for i := range g.replies {
		if r := &g.replies[i]; r.state == acked && !r.fallback && !version.Same(r.object, object) {
			out = append(out, r.from)
		}
	}
	return out
}

// UpToDate lists the owners that replied with exactly this version.
func (g *Get) UpToDate(object *version.Object) (out []hashring.SID) {
	for i := range g.replies {
		if r := &g.replies[i]; r.state == acked && !r.fallback && version.Same(r.object, object) {
			out = append(out, r.from)
		}
	}
	return out
}

// Receipt counts the replies so far.
func (g *Get) Receipt() protocol.Receipt {
	owners, fallbacks := g.counted()
	return protocol.Receipt{N: g.policy.N, Need: g.policy.Need, Acks: owners + fallbacks, Owners: owners, Fallbacks: fallbacks}
}

// AppendReplied appends the stores whose replies are part of the object.
func (g *Get) AppendReplied(dst []hashring.SID) []hashring.SID {
	for i := range g.replies {
		if g.replies[i].state == acked {
			dst = append(dst, g.replies[i].from)
		}
	}
	return dst
}

// Failures lists the stores that gave no reply that counts.
func (g *Get) Failures() (out []Failure) {
	for i := range g.replies {
		switch r := &g.replies[i]; {
		case r.state == failed && r.reason != ReasonNone:
			out = append(out, Failure{r.from, r.reason})
		case r.state == asked:
			out = append(out, Failure{r.from, ReasonTimeout})
		}
	}
	return out
}
