package membership

import (
	"context"
	"sync"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/peer"
)

// toldMax bounds pusher.told, which would otherwise grow as stores come and go.
const toldMax = 2 * hashring.MaxStores

// pusher sends the newest ring state to every live node. Each node has at most one push in flight, and a
// slow node does not delay the others.
type pusher struct {
	cfg   *Config
	log   *statusLog
	rings *ringCopy
	links *links

	signal signal
	wg     sync.WaitGroup // the pushes that run has started

	mu   sync.Mutex              // guards the maps; never held during a call
	busy map[hashring.SID]bool   // a push is in flight
	told map[hashring.SID]uint64 // the version that each store is known to have
}

func newPusher(cfg *Config, log *statusLog, rings *ringCopy, links *links) *pusher {
	return &pusher{
		cfg:    cfg,
		log:    log,
		rings:  rings,
		links:  links,
		signal: newSignal(),
		busy:   map[hashring.SID]bool{},
		told:   map[hashring.SID]uint64{},
	}
}

// wake makes run push the current ring.
func (p *pusher) wake() { p.signal.raise() }

// claim reserves the push of version v to a store. It fails if the store is busy or up to date.
func (p *pusher) claim(sid hashring.SID, v uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.busy[sid] || p.told[sid] >= v {
		return false
	}
	p.busy[sid] = true
	return true
}

// known returns the version that a store is known to have.
func (p *pusher) known(sid hashring.SID) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.told[sid]
}

func (p *pusher) done(sid hashring.SID, v uint64, err error) {
	p.heard(sid, v, err)
	p.mu.Lock()
	delete(p.busy, sid)
	p.mu.Unlock()
}

func (p *pusher) heard(sid hashring.SID, v uint64, err error) {
	p.mu.Lock()
	if err == nil {
		if len(p.told) >= toldMax {
			clear(p.told) // at worst a state is sent twice
		}
		p.told[sid] = max(p.told[sid], v)
	}
	p.mu.Unlock()
}

// run pushes new ring states in the background. A node that misses one learns its version from gossip
// or from a message.
func (p *pusher) run(ctx context.Context) {
	defer p.wg.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.signal:
		}
		r := p.rings.current()
		if r == nil {
			continue
		}
		update := newRingUpdate(r)
		for _, m := range p.links.view().Members {
			if !p.links.isOtherMember(&m) || !p.claim(m.SID, r.Version) {
				continue
			}
			p.wg.Go(func() {
				version, err := p.tell(ctx, &m, update)
				p.done(m.SID, max(r.Version, version), err)
				if p.rings.version() > r.Version {
					p.wake() // the ring changed during the push
				}
			})
		}
	}
}

// pushAndWait sends the current ring to all live nodes, so that a client can use a new bucket on any node at
// once. A node that misses the push catches up through gossip.
func (p *pusher) pushAndWait(ctx context.Context) {
	r := p.rings.current()
	if r == nil {
		return
	}
	update := newRingUpdate(r)
	p.links.everyLive(func(m gossip.Member) {
		if max(m.RingVersion, p.known(m.SID)) >= r.Version {
			return
		}
		version, err := p.tell(ctx, &m, update)
		p.heard(m.SID, version, err)
	})
}

// tell sends the ring to m, incrementally if m has a recent version. It returns m's resulting ring version.
func (p *pusher) tell(ctx context.Context, m *gossip.Member, update *ringUpdate) (version uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.RoundTrip().Stretch(p.cfg.Times.Push, 2*peer.CallTrips))
	defer cancel()
	if changes := p.rings.changesSince(max(m.RingVersion, p.known(m.SID))); changes != nil {
		version, err = p.send(ctx, m, ringPush{head: currentHead, Changes: changes})
		if err != nil || version >= update.ring.Version {
			return version, err
		}
	}
	state, err := update.whole()
	if err != nil {
		p.log.Error("ring state not pushed", "error", err)
		return 0, err
	}
	return p.send(ctx, m, ringPush{head: currentHead, State: state})
}

func (p *pusher) send(ctx context.Context, m *gossip.Member, push ringPush) (version uint64, err error) {
	var out ringResponse
	err = p.links.ask(ctx, m.Peer, methodRingPush, push, &out)
	if err != nil {
		p.log.Debug("ring state not pushed", "to", m.Node, "error", err)
	}
	return out.Version, err
}

// ringUpdate is one ring on its way to other nodes.
type ringUpdate struct {
	ring  *hashring.Ring
	whole func() ([]byte, error) // encodes the full state on first use
}

func newRingUpdate(r *hashring.Ring) *ringUpdate {
	return &ringUpdate{ring: r, whole: sync.OnceValues(func() ([]byte, error) { return hashring.EncodeState(r.State) })}
}
