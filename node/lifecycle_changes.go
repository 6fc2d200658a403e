package node

import (
	"context"
	"slices"
	"sync"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
)

// protocolChanges is the protocol version of nodes that read ring changes.
const protocolChanges = 8

// ringChanges are the newest changes of this node's ring, each from the ring before it, for
// nodes that are only a little behind. Beyond a part of what the whole state takes they are
// not worth keeping.
type ringChanges struct {
	mu    sync.Mutex
	steps []ringStep
	bytes int
}

type ringStep struct {
	from, to uint64
	change   []byte
}

// add follows a ring that comes after known; nil: the change to it is not told.
func (c *ringChanges) add(known, r *hashring.Ring, change []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if change == nil {
		c.steps, c.bytes = nil, 0
		return
	}
	c.steps, c.bytes = append(c.steps, ringStep{known.Version, r.Version, change}), c.bytes+len(change)
	gone := 0
	for ; c.bytes > 4<<10+64*len(r.Partitions); gone++ {
		c.bytes -= len(c.steps[gone].change)
	}
	c.steps = slices.Delete(c.steps, 0, gone)
}

// since gives the changes for a node that has ring version have; nil: it needs the whole.
func (c *ringChanges) since(have uint64) (changes [][]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.steps {
		switch {
		case s.to <= have:
		case s.from > have && changes == nil:
			return nil
		default:
			changes = append(changes, s.change)
		}
	}
	return changes
}

// changeTo gives the change from known to r, where it may be told and saved; else nil.
func (l *lifecycle) changeTo(known, r *hashring.Ring) []byte {
	if known == nil || known.Feature < hashring.FeatureMoves {
		return nil
	}
	change, err := r.Change(known)
	if err != nil {
		l.log.Error("a ring change is saved and sent as a whole state", "error", err)
		return nil
	}
	return change
}

// ringNews brings one ring to other nodes, as changes where they know one of late.
type ringNews struct {
	l     *lifecycle
	ring  *hashring.Ring
	whole func() ([]byte, error) // the state, encoded when it is first needed
}

func (l *lifecycle) news(r *hashring.Ring) *ringNews {
	return &ringNews{l, r, sync.OnceValues(func() ([]byte, error) { return hashring.EncodeState(r.State) })}
}

// tell gives the ring version that m then has.
func (n *ringNews) tell(ctx context.Context, m *gossip.Member) (version uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, n.l.cfg.Times.Push)
	defer cancel()
	if m.Feature >= protocolChanges {
		if changes := n.l.changes.since(max(m.RingVersion, n.l.pusher.known(m.SID))); changes != nil {
			if version, err = n.push(ctx, m, ringPush{Changes: changes}); err != nil || version >= n.ring.Version {
				return version, err
			}
		}
	}
	state, err := n.whole()
	if err != nil {
		n.l.log.Error("ring state not pushed", "error", err)
		return 0, err
	}
	return n.push(ctx, m, ringPush{State: state})
}

func (n *ringNews) push(ctx context.Context, m *gossip.Member, p ringPush) (version uint64, err error) {
	p.head = head{lifeFormat}
	var out ringAnswer
	if err = n.l.ask(ctx, m.Peer, methodRingPush, p, &out); err != nil {
		n.l.log.Debug("ring state not pushed", "to", m.Node, "error", err)
	}
	return out.Version, err
}
