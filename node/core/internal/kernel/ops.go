package kernel

import (
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// Op is an operation in progress: a request that this shard coordinates, or background work.
type Op interface {
	OnMessage(m step.Message)  // a reply with its id arrived
	OnTimer(kind TimerKind)    // one of its timers fired
	OnDurable()                // the batch passed to AwaitSync is durable
	OnDown(store hashring.SID) // the connection to store was lost
	Activity() string          // what such ops are called in Pending, in the plural
}

// Ops holds the operations in progress, by id. An op that is removed hears nothing more, so its timers and late
// replies need not be cancelled.
type Ops struct {
	byID  map[uint64]Op
	shard uint64
	count uint64
}

func newOps(cfg *step.Config) Ops {
	return Ops{
		byID:  map[uint64]Op{},
		shard: uint64(cfg.Shard),
		count: cfg.Rand.Uint64() >> 16, // late replies to the previous process must not match an op
	}
}

// Add registers an op under a new id, and returns that.
func (t *Ops) Add(o Op) uint64 {
	id := t.NewID()
	t.byID[id] = o
	return id
}

// Remove forgets an id. Removing it again does nothing.
func (t *Ops) Remove(id uint64) { delete(t.byID, id) }

// Get returns the op with this id, or nil if it has ended.
func (t *Ops) Get(id uint64) Op { return t.byID[id] }

// Has reports whether the op with this id is still in progress.
func (t *Ops) Has(id uint64) bool { return t.byID[id] != nil }

// Len returns the number of registered ids.
func (t *Ops) Len() int { return len(t.byID) }

// IDs returns the registered ids, oldest first.
func (t *Ops) IDs() []uint64 { return SortedKeys(t.byID) }

// NewID returns an id that this process has not used. Its top byte is the shard, so that a reply can be routed back.
func (t *Ops) NewID() uint64 {
	t.count++
	return t.shard<<56 | t.count
}

// Rotation returns a number that grows with every id. It spreads requests over stores without drawing a random number.
func (t *Ops) Rotation() uint64 { return t.count }

func (t *Ops) describe() (out []string) {
	counts := map[string]int{}
	for _, o := range t.byID { // order-free: counts
		counts[o.Activity()]++
	}
	for _, activity := range SortedKeys(counts) {
		out = append(out, fmt.Sprintf("%d %s", counts[activity], activity))
	}
	return out
}

// TellOpsDown tells every op that the connection to a store was lost.
func (c Control) TellOpsDown(store hashring.SID) {
	for _, id := range c.k.Ops.IDs() {
		if o := c.k.Ops.Get(id); o != nil { // an earlier one may have ended it
			o.OnDown(store)
		}
	}
}
