package sim

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/wire"
)

// Each pair of nodes shares one ordered connection, as in node/peer. When it breaks, messages in flight
// are lost and both ends are notified. Faults may also drop, duplicate and reorder single messages. TCP
// never does that, but the protocol must tolerate it.
const (
	silentAfter = 3 * time.Second // a silent connection is closed after this long
	dialTimeout = 3 * time.Second // for a dial over a cut link
	backoffMax  = time.Second     // between dials
	dialTrips   = 2               // round trips until a connection is open: TCP and the hellos
	heldMax     = 4096            // messages queued for a connection; the rest are dropped
)

// verdict is what a scenario decides to do with a message.
type verdict uint8

const (
	deliver verdict = iota
	drop
	hold
)

// packet is an encoded message in flight.
type packet struct {
	from  hashring.SID
	pair  *pair
	epoch uint32 // the connection's epoch; 0: the packet outlives the connection
	bytes []byte
}

// pair is the connection between nodes lo and hi.
type pair struct {
	lo, hi  *node
	up      bool
	dialing bool
	epoch   uint32
	since   uint32           // incremented when the link changes, to cancel pending silence timers
	cut     [2]int           // number of faults that block each direction
	cutAt   [2]time.Duration // since when they have done so
	tries   int
	delay   [2]time.Duration // added to each direction by faults and scenarios; see oneWay
	last    [2]time.Duration // latest arrival time, to keep messages in order
	held    [2][][]byte      // messages blocked by a cut or waiting for a connection
}

// wireFaults holds per-message faults. The slices are probabilities, indexed by from*nodes + to.
type wireFaults struct {
	loss, dup, reorder, slow, ghost []float64
	slowBy                          time.Duration
	late                            int // >0: messages in flight on a broken connection may still arrive
	sparse                          int // >0: see thin
}

func (w *World) link(a, b *node) *pair {
	if a.idx > b.idx {
		a, b = b, a
	}
	p := &w.pairs[a.idx*len(w.nodes)+b.idx]
	if p.lo == nil {
		p.lo = a
		p.hi = b
		p.up = true
		p.epoch = 1
	}
	return p
}

func (p *pair) dir(from *node) int {
	if from == p.lo {
		return 0
	}
	return 1
}

func (p *pair) other(n *node) *node {
	if n == p.lo {
		return p.hi
	}
	return p.lo
}

// send transmits a message from n to another node.
func (w *World) send(n *node, m step.Message) {
	to := w.holder(m.Head().To)
	if to == nil {
		return
	}
	w.strong.sent(n, m)
	if w.onSend != nil {
		switch w.onSend(n, to, m) {
		case drop:
			w.note("%s -> %s %s lost%s", n.name, to.name, m.Kind(), formatStrong(m))
			return
		case hold:
			w.note("%s -> %s %s held%s", n.name, to.name, m.Kind(), formatStrong(m))
			return
		}
	}
	if w.thin(to, m) {
		return
	}
	w.buf = wire.AppendMessage(w.buf[:0], m)
	b := append(make([]byte, 0, len(w.buf)), w.buf...)
	if w.logging() {
		w.note("%s -> %s %s p%d #%x %v%s",
			n.name, to.name, m.Kind(), m.Head().Partition, m.Head().ID&0xffff, step.RefusalOf(m),
			formatObject(step.ObjectOf(m))+formatStrong(m))
	}
	p := w.link(n, to)
	d := p.dir(n)
	switch {
	case p.up && p.cut[d] == 0:
		w.carry(p, d, b)
	case len(p.held[d]) >= heldMax:
	default:
		p.held[d] = append(p.held[d], b)
		if !p.up {
			w.dial(p)
		}
	}
}

// carry schedules the arrival of a message on an open connection.
func (w *World) carry(p *pair, d int, b []byte) {
	from, to := p.lo, p.hi
	if d == 1 {
		from, to = to, from
	}
	r := w.netRand
	delay := w.oneWay(from, to) + w.slowStart(from, to, len(b)) + around(r, w.draw.NetDelay)
	if w.draw.NetTail > 0 && r.IntN(100) == 0 {
		delay += between(r, 0, w.draw.NetTail)
	}
	at := max(w.now+delay, p.last[d])
	epoch := p.epoch
	if f := &w.wire; f.loss != nil {
		i := from.idx*len(w.nodes) + to.idx
		if chance(r, f.slow[i]) { // also delays later messages on this connection
			at = max(at, w.now+between(r, 0, f.slowBy))
		}
		if chance(r, f.loss[i]) {
			w.probe.hit(pMessageLost)
			return
		}
		if chance(r, f.dup[i]) && !once(b) {
			w.probe.hit(pMessageTwice)
			w.queue.put(event{
				at:   at + between(r, 0, 200*time.Millisecond),
				kind: evArrive,
				n:    to,
				inc:  to.inc,
				p:    &packet{from.sid, p, epoch, b},
			})
		}
		if chance(r, f.ghost[i]) && !once(b) {
			w.probe.hit(pGhost)
			w.queue.put(event{at: at + between(r, 0, time.Minute), kind: evArrive, n: to, inc: to.inc, p: &packet{from.sid, p, 0, b}})
		}
		if chance(r, f.reorder[i]) { // later messages may overtake it
			w.probe.hit(pMessageReordered)
			w.queue.put(event{
				at:   at + between(r, 0, 500*time.Millisecond),
				kind: evArrive,
				n:    to,
				inc:  to.inc,
				p:    &packet{from.sid, p, 0, b},
			})
			return
		}
	}
	p.last[d] = at
	w.queue.put(event{at: at, kind: evArrive, n: to, inc: to.inc, p: &packet{from.sid, p, epoch, b}})
}

// once reports whether a message must not be duplicated. Only forwards are not idempotent. TCP does not
// duplicate them, and a forwarder retries an owner only after that owner has declined.
func once(b []byte) bool { return step.Kind(b[1]) == step.MsgForward }

// arrive delivers a message to n, unless its connection broke in the meantime.
func (w *World) arrive(n *node, c *packet) {
	if !n.up {
		return
	}
	connectionBroke := c.epoch != 0 && c.epoch != c.pair.epoch
	if connectionBroke && (w.wire.late == 0 || w.netRand.IntN(2) == 0) {
		return
	}
	m, err := wire.DecodeMessage(c.bytes)
	if err != nil {
		w.violate(Violation{Check: "codec", Kind: "MALFORMED", Detail: "cannot decode a message that a node encoded: " + err.Error()})
		return
	}
	m.Head().From, m.Head().To = c.from, n.sid
	w.mixBytes(c.bytes)
	n.deliver(m)
}

// breakPair closes a connection, drops the messages in flight and notifies both ends.
func (w *World) breakPair(p *pair) {
	if !p.up {
		return
	}
	w.note("connection %s - %s breaks", p.lo.name, p.hi.name)
	w.probe.hit(pConnectionBroken)
	p.up = false
	p.held = [2][][]byte{}
	p.tries = 0
	p.epoch++
	for _, n := range [2]*node{p.lo, p.hi} {
		w.tellDown(n, p.other(n), between(w.netRand, 0, 5*time.Millisecond))
	}
}

func (w *World) tellDown(n, of *node, in time.Duration) {
	if n.up {
		w.after(in, event{kind: evDown, n: n, inc: n.inc, x: uint32(of.idx)})
	}
}

// dial schedules a connection attempt with exponential backoff, unless one is pending.
func (w *World) dial(p *pair) {
	if p.dialing {
		return
	}
	p.dialing = true
	pause := min(10*time.Millisecond<<min(p.tries, 7), backoffMax)
	if p.tries == 0 {
		pause = time.Millisecond
	}
	p.tries++
	if p.cut[0]+p.cut[1] > 0 {
		pause += dialTimeout
	}
	handshake := dialTrips * w.roundTrip(p.lo, p.hi)
	w.after(around(w.netRand, pause)+handshake, event{kind: evDial, p: p})
}

func (w *World) onDial(p *pair) {
	p.dialing = false
	if p.up {
		return
	}
	if p.lo.up && p.hi.up && p.lo.paused == 0 && p.hi.paused == 0 && p.cut[0]+p.cut[1] == 0 {
		w.connect(p)
		return
	}
	for d, n := range [2]*node{p.lo, p.hi} {
		if len(p.held[d]) > 0 { // drop the queued messages and notify their sender
			p.held[d] = nil
			w.tellDown(n, p.other(n), 0)
		}
	}
}

func (w *World) connect(p *pair) {
	p.up, p.tries = true, 0
	p.epoch++
	p.lo.tell(step.PeerUp(p.hi.sid))
	p.hi.tell(step.PeerUp(p.lo.sid))
	w.flush(p)
}

// flush sends the queued messages.
func (w *World) flush(p *pair) {
	for d := range 2 {
		if p.cut[d] > 0 {
			continue
		}
		waiting := p.held[d]
		p.held[d] = nil
		for _, b := range waiting {
			w.carry(p, d, b)
		}
	}
}

// cutLink adds (by=1) or removes (by=-1) one fault that blocks traffic from a to b.
func (w *World) cutLink(a, b *node, by int) {
	if a == b {
		return
	}
	p := w.link(a, b)
	if p.cut[p.dir(a)] == 0 {
		p.cutAt[p.dir(a)] = w.now
	}
	p.cut[p.dir(a)] += by
	w.changed(p)
}

// changed updates a connection after its link was cut or restored, or a node paused or resumed.
func (w *World) changed(p *pair) {
	p.since++
	quiet := p.cut[0]+p.cut[1] > 0 || p.lo.paused+p.hi.paused > 0
	switch {
	case p.up && quiet:
		w.after(silentAfter+between(w.netRand, 0, 500*time.Millisecond), event{kind: evSilence, p: p, x: p.since})
	case p.up:
		w.flush(p)
	case !quiet && (len(p.held[0]) > 0 || len(p.held[1]) > 0):
		w.dial(p)
	}
}

func (w *World) onSilence(p *pair, since uint32) {
	if p.since == since && p.up {
		w.breakPair(p)
	}
}

// passes reports whether the link from a to b is open.
func (w *World) passes(a, b *node) bool {
	if a == b {
		return true
	}
	p := w.link(a, b)
	return p.cut[p.dir(a)] == 0
}

// talks reports whether a and b are running and can reach each other.
func (w *World) talks(a, b *node) bool {
	return a.running() && b.running() && w.passes(a, b) && w.passes(b, a)
}
