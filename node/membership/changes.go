package membership

import (
	"context"
	"slices"
	"sync"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/peer"
)

// protocolChanges is the first protocol version that accepts incremental ring changes.
const protocolChanges = 8

// ringChanges holds the most recent incremental changes of the ring, for nodes that are only slightly
// behind. Their total size is limited to a fraction of the full state's.
type ringChanges struct {
	mu    sync.Mutex
	steps []ringStep
	bytes int
}

type ringStep struct {
	from, to uint64
	change   []byte
}

// add records the change from known to r. A nil change clears the history.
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

// since returns the changes after version have, or nil if the full state is needed.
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

// changeTo encodes the change from known to r. It returns nil if the full state must be used.
func (l *Lifecycle) changeTo(known, r *hashring.Ring) []byte {
	if known == nil || known.Feature < hashring.FeatureMoves {
		return nil
	}
	change, err := r.Change(known)
	if err != nil {
		l.log.Error("cannot encode a ring change; saving and sending the full state", "error", err)
		return nil
	}
	return change
}

// ringUpdate sends one ring to other nodes, incrementally to those that have a recent version.
type ringUpdate struct {
	l     *Lifecycle
	ring  *hashring.Ring
	whole func() ([]byte, error) // encodes the full state on first use
}

func (l *Lifecycle) update(r *hashring.Ring) *ringUpdate {
	return &ringUpdate{l, r, sync.OnceValues(func() ([]byte, error) { return hashring.EncodeState(r.State) })}
}

// tell sends the ring to m and returns m's resulting ring version.
func (n *ringUpdate) tell(ctx context.Context, m *gossip.Member) (version uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, n.l.cfg.RoundTrip().Stretch(n.l.cfg.Times.Push, 2*peer.CallTrips))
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

func (n *ringUpdate) push(ctx context.Context, m *gossip.Member, p ringPush) (version uint64, err error) {
	p.head = head{payloadFormat}
	var out ringResponse
	if err = n.l.ask(ctx, m.Peer, methodRingPush, p, &out); err != nil {
		n.l.log.Debug("ring state not pushed", "to", m.Node, "error", err)
	}
	return out.Version, err
}
