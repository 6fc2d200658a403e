package membership

import (
	"slices"
	"sync"

	"github.com/quoratedb/quorate/hashring"
)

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
	c.steps = append(c.steps, ringStep{from: known.Version, to: r.Version, change: change})
	c.bytes += len(change)
	bytesMax := 4<<10 + 64*len(r.Partitions)
	gone := 0
	for c.bytes > bytesMax {
		c.bytes -= len(c.steps[gone].change)
		gone++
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
func (rc *ringCopy) changeTo(known, r *hashring.Ring) []byte {
	if known == nil {
		return nil
	}
	change, err := r.Change(known)
	if err != nil {
		rc.log.Error("cannot encode a ring change; saving and sending the full state", "error", err)
		return nil
	}
	return change
}
