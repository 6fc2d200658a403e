package strongdriver

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/overlay"
	"github.com/quoratedb/quorate/quorum/strong"
)

// A partition is its replica's storage. It writes to the step's batch and reads the overlay, then the
// engine.
var _ strong.Storage = (*partition)(nil)

// rowOverhead is the approximate memory that a staged row takes besides its key and value, in bytes.
const rowOverhead = 64

// stagedRows is the overlay of the shard's strong partitions.
type stagedRows struct {
	overlay.Overlay[stagedRow]
	name []byte // scratch: the name of the row being looked up
}

// stagedRow is a value or a completion record. If it has neither, it is a value that was dropped.
type stagedRow struct {
	value    *strong.Value
	done     *strong.Completion
	deferred int // 1-based index among its partition's deferred rows; 0: not deferred
}

func (s *stagedRows) beginName(kind byte, p uint32, generation uint64) {
	s.name = append(s.name[:0], kind)
	s.name = binary.BigEndian.AppendUint32(s.name, p)
	s.name = binary.BigEndian.AppendUint64(s.name, generation)
}

// valueName returns the name of a key's value. It is valid until the next name is made.
func (s *stagedRows) valueName(p uint32, generation uint64, b hashring.BucketID, key []byte) []byte {
	s.beginName('v', p, generation)
	s.name = binary.BigEndian.AppendUint64(s.name, uint64(b))
	s.name = append(s.name, key...)
	return s.name
}

// completionName is like valueName, for the completion record of a request.
func (s *stagedRows) completionName(p uint32, generation uint64, id strong.RequestID) []byte {
	s.beginName('c', p, generation)
	s.name = binary.BigEndian.AppendUint64(s.name, uint64(id.StampMS))
	s.name = append(s.name, id.Nonce[:]...)
	return s.name
}

// put replaces the contents of a row, which batch seq writes.
func (s *stagedRows) put(name []byte, value *strong.Value, done *strong.Completion, seq uint64) {
	row := s.Open(name)
	row.Contents.value = value
	row.Contents.done = done
	s.Stage(row, seq)
}

// SettleRows drops the rows that are durable from the overlay.
func (c *Driver) SettleRows() { c.staged.Settle(c.Durable()) }

// Stage puts an effect into the step's batch, or, if it is lazy, into a later one.
func (sp *partition) Stage(w strong.Write) {
	if w.Kind == strong.PutValue {
		sp.noteValue(&w.Row)
	}
	if w.Lazy {
		sp.deferWrite(&w)
		return
	}
	if needsFlush(&w) {
		sp.flush()
	}
	c, row := sp.c, &w.Row
	switch w.Kind {
	case strong.PutEntry: // the replica keeps its unsynced entries in memory, so they need no row in the overlay
		c.StageStrong(sp.id, &w, w.Entry.Size())
	case strong.PutValue:
		seq := c.StageStrong(sp.id, &w, rowOverhead+len(row.Key)+len(row.Value.Data))
		c.staged.put(c.staged.valueName(sp.id, w.Generation, row.Bucket, row.Key), row.Value, nil, seq)
	case strong.DropValue:
		c.dropped++
		seq := c.StageStrong(sp.id, &w, rowOverhead+len(row.Key))
		c.staged.put(c.staged.valueName(sp.id, w.Generation, row.Bucket, row.Key), nil, nil, seq)
	case strong.PutCompletion:
		seq := c.StageStrong(sp.id, &w, rowOverhead)
		c.staged.put(c.staged.completionName(sp.id, w.Generation, row.Done.ID), nil, row.Done, seq)
	default:
		c.StageStrong(sp.id, &w, 0)
	}
}

// Entry reads an applied, durable entry. The replica keeps all others in memory.
func (sp *partition) Entry(index uint64) (*strong.Entry, error) {
	return sp.c.StrongEngine().StrongEntry(sp.id, index)
}

// Value reads a key's value in a generation.
func (sp *partition) Value(generation uint64, b hashring.BucketID, key []byte) (*strong.Value, error) {
	staged := &sp.c.staged
	if !staged.Empty() && !plant.Is(plant.StrongOverlayGone) {
		if row := staged.Get(staged.valueName(sp.id, generation, b, key)); row != nil {
			return row.Contents.value, nil
		}
	}
	return sp.c.StrongEngine().StrongValue(sp.id, generation, b, key)
}

// Completion reads the completion record of a request.
func (sp *partition) Completion(generation uint64, id strong.RequestID) (*strong.Completion, error) {
	staged := &sp.c.staged
	if !staged.Empty() {
		if row := staged.Get(staged.completionName(sp.id, generation, id)); row != nil {
			return row.Contents.done, nil
		}
	}
	return sp.c.StrongEngine().StrongCompletion(sp.id, generation, id)
}

// noteValue checks each stored value, since the log or a snapshot may deliver one after its bucket was
// deleted. Deleting such a value also truncates the log, which may hold a copy.
func (sp *partition) noteValue(row *strong.Row) {
	switch {
	case !sp.c.Ring().Deleted(row.Bucket):
	case row.Value.Live():
		sp.leftovers.Flag()
	default:
		sp.replica.CutSoon(row.Value.Version.Index)
	}
}
