package membership

import (
	"context"
	"sync"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
)

// toldMax bounds pusher.told, which would otherwise grow as stores come and go.
const toldMax = 2 * hashring.MaxStores

// pusher sends the newest ring state to every live node. Each node has at most one push in flight, and a
// slow node does not delay the others.
type pusher struct {
	signal chan struct{}
	mu     sync.Mutex
	busy   map[hashring.SID]bool   // a push is in flight
	told   map[hashring.SID]uint64 // the version that each store is known to have
	wg     sync.WaitGroup
}

func newPusher() *pusher {
	return &pusher{signal: make(chan struct{}, 1), busy: map[hashring.SID]bool{}, told: map[hashring.SID]uint64{}}
}

func (p *pusher) wake() {
	select {
	case p.signal <- struct{}{}:
	default:
	}
}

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

// pushLoop pushes new ring states in the background. A node that misses one learns its version from gossip
// or from a message.
func (l *Lifecycle) pushLoop(ctx context.Context) {
	defer l.pusher.wg.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.pusher.signal:
		}
		r := l.ring.Load()
		if r == nil {
			continue
		}
		update := l.update(r)
		for _, m := range l.parts.Load().gossip.View().Members {
			if m.State != gossip.Alive || m.SID == l.self || m.SID == l.alias || m.Cluster.IsZero() || !l.pusher.claim(m.SID, r.Version) {
				continue
			}
			l.pusher.wg.Go(func() {
				version, err := update.tell(ctx, &m)
				l.pusher.done(m.SID, max(r.Version, version), err)
				if l.version() > r.Version {
					l.pusher.wake() // the ring changed during the push
				}
			})
		}
	}
}
