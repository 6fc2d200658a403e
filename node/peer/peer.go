package peer

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/wire"
)

var (
	errReplaced = errors.New("the peer has made a new connection")
	errRemoved  = errors.New("the store is no longer a peer")
	errClosed   = errors.New("the transport is closed")
)

// peer is one other store: its address and its two links.
type peer struct {
	t     *Transport
	sid   hashring.SID
	small link
	bulk  link
	// isSmaller: the peer's store id is below this store's.
	isSmaller bool
	born      time.Time
	clock     atomic.Pointer[clustertime.Interval] // nil until it is measured

	mu      sync.Mutex // acquired before link.mu; never held while blocking
	addr    string     // empty: not dialled
	boot    uint64     // of the newest hello
	down    bool       // the current outage has been reported
	gone    bool       // reaped or closed; must not be used
	refusal string     // why the peer refused the last dial, if it did
	quiet   int        // janitor ticks spent idle
}

func newPeer(t *Transport, sid hashring.SID) *peer {
	p := &peer{t: t, sid: sid, isSmaller: bytes.Compare(sid[:], t.self[:]) < 0, born: time.Now()}
	p.small.init(p, kindMessages)
	p.bulk.init(p, kindBulk)
	return p
}

func (p *peer) links() [2]*link { return [2]*link{&p.small, &p.bulk} }

func (p *peer) link(k kind) *link {
	if k == kindBulk {
		return &p.bulk
	}
	return &p.small
}

// send queues m on the link for its size. It returns false if p is gone and must be re-created.
func (p *peer) send(m step.Message) bool {
	if wire.SizeHint(m) <= framing.MaxPayload {
		if v := p.small.put(m); v != tooLong {
			return v == done
		}
	}
	return p.bulk.putLarge(m) == done
}

func (p *peer) isGone() bool {
	p.small.mu.Lock()
	defer p.small.mu.Unlock()
	return p.small.closed
}

func (p *peer) address() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.addr
}

func (p *peer) setAddr(addr string) {
	p.mu.Lock()
	same := p.addr == addr
	p.addr = addr
	p.mu.Unlock()
	if same {
		return
	}
	for _, l := range p.links() {
		if addr == "" {
			l.closeDialled()
		}
		l.wakeUp()
	}
}

// add adopts a connection, or returns false if p is gone. A higher boot count in the hello closes the
// connections to the previous process, whose requests died with it.
func (p *peer) add(c *conn) bool {
	p.mu.Lock()
	if p.gone {
		p.mu.Unlock()
		return false
	}
	var old []*conn
	if c.hello.Boot > p.boot {
		for _, l := range p.links() {
			old = append(old, l.takeAll()...)
		}
		if len(old) > 0 && !p.down {
			p.t.notes.push(note{sid: p.sid})
		}
		p.boot = c.hello.Boot
	}
	prev := c.link.set(c)
	if prev != nil && c.hello.Verified {
		prev = c.link.drain(prev)
	}
	if prev != nil {
		old = append(old, prev)
	}
	if c.link.kind == kindMessages {
		c.pingDue.Store(true)
		p.down = false
		if c.isDialled { // an inbound connection proves nothing, because the dialler checks the hello last
			p.refusal = ""
		}
		p.t.notes.push(note{sid: p.sid, up: true, hello: c.hello})
	}
	p.mu.Unlock()
	for _, o := range old {
		o.fail(errReplaced)
	}
	c.link.wakeUp()
	return true
}

// lost is called once for every connection that ended.
func (p *peer) lost(c *conn) {
	p.mu.Lock()
	had := c.link.unset(c)
	if had && c.link.kind == kindMessages && !p.gone && !p.small.connected() {
		p.down = true
		p.t.notes.push(note{sid: p.sid})
	}
	p.mu.Unlock()
	c.link.wakeUp()
}

// unreachable handles a failed dial. The peer is not reported down while its link for small messages
// works.
func (p *peer) unreachable(err error, hadSomething bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var refusal *RefusedError
	switch {
	case errors.As(err, &refusal) && refusal.ByPeer():
		p.refusal = refusal.Reason
	case !errors.Is(err, context.Canceled):
		p.refusal = ""
	}
	isNews := hadSomething || !p.down
	if isNews && !p.gone && !p.small.connected() {
		p.down = true
		p.t.notes.push(note{sid: p.sid})
	}
}

// close shuts the peer down permanently.
func (p *peer) close() {
	p.mu.Lock()
	p.gone = true
	p.mu.Unlock()
	for _, l := range p.links() {
		for _, c := range l.close() {
			c.fail(errClosed)
		}
	}
}
