// Package overlay holds the rows that a shard has staged but that are not durable yet. A shard goes on stepping while
// its batches sync, so every read looks here before it asks the engine.
//
// A row has only its newest contents. It stays until every batch that wrote it is durable and nobody holds it.
package overlay

import "github.com/quoratedb/quorate/node/core/internal/fifo"

// MaxSpare is the number of rows in a full step: 256 events with one row each. It bounds what is kept for reuse.
const MaxSpare = 256

// maxSpareRows is larger, because a copy stages 1,024 rows in one event.
const maxSpareRows = 1024 + MaxSpare

// Overlay maps names to staged rows with contents of type T. The zero value is empty. Names are copied, so callers
// may build them in a buffer that they reuse.
type Overlay[T any] struct {
	rows   map[string]*Row[T]
	writes fifo.Queue[write[T]] // in the order of their batches
	spare  []*Row[T]
}

// Row is a staged row. It is valid until the Settle that drops it.
type Row[T any] struct {
	Contents T

	name string
	seq  uint64
	refs int // one for each write that is not durable, and one while it is held
}

type write[T any] struct {
	seq uint64
	row *Row[T]
}

// Seq returns the newest batch that writes the row.
func (r *Row[T]) Seq() uint64 { return r.seq }

// Rewritten reports whether more than one write of the row is not durable yet.
func (r *Row[T]) Rewritten() bool { return r.refs > 1 }

// Hold keeps the row in the overlay while its contents are in no batch. StageHeld ends that.
func (r *Row[T]) Hold() { r.refs++ }

// Empty reports whether there are no rows, in which case a reader need not build a name.
func (o *Overlay[T]) Empty() bool { return len(o.rows) == 0 }

// Get returns the named row, or nil.
func (o *Overlay[T]) Get(name []byte) *Row[T] { return o.rows[string(name)] }

// Open returns the named row, and creates it if necessary. The caller must stage or hold it.
func (o *Overlay[T]) Open(name []byte) *Row[T] {
	r := o.rows[string(name)]
	if r != nil {
		return r
	}
	if n := len(o.spare); n > 0 {
		r = o.spare[n-1]
		o.spare = o.spare[:n-1]
	} else {
		r = &Row[T]{}
	}
	if o.rows == nil {
		o.rows = map[string]*Row[T]{}
	}
	r.name = string(name)
	o.rows[r.name] = r
	return r
}

// Stage records that batch seq, which must be the newest, writes the row.
func (o *Overlay[T]) Stage(r *Row[T], seq uint64) {
	r.Hold()
	o.StageHeld(r, seq)
}

// StageHeld is Stage for a row that was held until now.
func (o *Overlay[T]) StageHeld(r *Row[T], seq uint64) {
	r.seq = seq
	o.writes.Push(write[T]{seq, r})
}

// Settle drops the rows whose newest contents are in batches up to durable, and so can be read from the engine.
func (o *Overlay[T]) Settle(durable uint64) {
	for o.writes.Len() > 0 && o.writes.First().seq <= durable {
		r := o.writes.Pop().row
		r.refs--
		if r.refs > 0 {
			continue // newer contents are still staged
		}
		delete(o.rows, r.name)
		*r = Row[T]{}
		if len(o.spare) < maxSpareRows {
			o.spare = append(o.spare, r)
		}
	}
}
