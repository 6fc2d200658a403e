package core

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// A strongPart is its replica's storage. It writes to the step's batch and reads the overlay, then the
// engine.

var _ strong.Storage = (*strongPart)(nil)

// addToBatch puts an effect into the step's batch.
func (sp *strongPart) addToBatch(w strong.Write) *step.Batch {
	b := sp.c.openBatch()
	if b.Strong == nil {
		b.Strong = make([]step.StrongWrite, 0, min(sp.c.lastStrong, maxSpare)+1)
	}
	b.Strong = append(b.Strong, step.StrongWrite{sp.id, w})
	return b
}

// Stage puts an effect into the step's batch, or, if it is lazy, into a later one.
func (sp *strongPart) Stage(w strong.Write) {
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
	b, o := sp.addToBatch(w), &sp.c.overlay
	switch w.Kind {
	case strong.PutEntry:
		// The replica keeps its unsynced entries in memory, so the overlay only counts their size.
		o.count(b.Seq, w.Entry.Size())
	case strong.PutValue:
		o.nameValue(sp.id, w.Generation, w.Row.Bucket, w.Row.Key)
		o.putStrong(w.Row.Value, nil, b.Seq, len(w.Row.Key)+len(w.Row.Value.Data))
	case strong.DropValue:
		sp.c.dropped++
		o.nameValue(sp.id, w.Generation, w.Row.Bucket, w.Row.Key)
		o.putStrong(nil, nil, b.Seq, len(w.Row.Key))
	case strong.PutCompletion:
		o.nameCompletion(sp.id, w.Generation, w.Row.Done.ID)
		o.putStrong(nil, w.Row.Done, b.Seq, 0)
	}
}

// Entry reads an applied, durable entry. The replica keeps all others in memory.
func (sp *strongPart) Entry(index uint64) (*strong.Entry, error) {
	return sp.c.eng.StrongEntry(sp.id, index)
}

// Value reads a key's value in a generation.
func (sp *strongPart) Value(generation uint64, b hashring.BucketID, key []byte) (*strong.Value, error) {
	if o := &sp.c.overlay; len(o.rows) > 0 && !plant.Is(plant.StrongOverlayGone) {
		o.nameValue(sp.id, generation, b, key)
		if s := o.rows[string(o.name)]; s != nil {
			return s.value, nil
		}
	}
	return sp.c.eng.StrongValue(sp.id, generation, b, key)
}

// Completion reads the completion record of a request.
func (sp *strongPart) Completion(generation uint64, id strong.RequestID) (*strong.Completion, error) {
	if o := &sp.c.overlay; len(o.rows) > 0 {
		o.nameCompletion(sp.id, generation, id)
		if s := o.rows[string(o.name)]; s != nil {
			return s.done, nil
		}
	}
	return sp.c.eng.StrongCompletion(sp.id, generation, id)
}

// noteValue checks each stored value, since the log or a snapshot may deliver one after its bucket was
// deleted. Deleting such a value also truncates the log, which may hold a copy.
func (sp *strongPart) noteValue(row *strong.Row) {
	switch {
	case !sp.c.ring.Deleted(row.Bucket):
	case row.Value.Live():
		sp.leftovers.maybe = true
	default:
		sp.r.CutSoon(row.Value.Version.Index)
	}
}
