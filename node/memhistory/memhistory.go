// Package memhistory is a store's history of changes (D14) as plain lists in memory. The simulator and the core's tests
// use it in place of the one on disk, which is tested against it.
package memhistory

import (
	"bytes"
	"maps"
	"slices"
	"sort"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// History is the history of one store. Call Start before it is used.
type History struct {
	// Limit, if not 0, is how many changes each partition keeps in each mode.
	Limit int

	end        step.HistoryPosition
	ended      map[uint64]uint64 // the last stamps of earlier runs
	partitions map[uint32]*partition
}

type partition struct {
	gone    uint64 // the stamp of the newest change that is missing
	changes []step.Row
	entries []*strong.Entry
}

// Start begins a run of the store. run must be new, and not 0.
func (h *History) Start(run uint64) {
	if h.ended == nil {
		h.ended = map[uint64]uint64{}
	}
	if h.end.Run != 0 {
		h.ended[h.end.Run] = h.end.Stamp
	}
	h.end.Run = run
}

// End implements step.Engine.HistoryEnd.
func (h *History) End() step.HistoryPosition { return h.end }

// Clone returns a copy that shares nothing that changes.
func (h *History) Clone() History {
	out := History{Limit: h.Limit, end: h.end, ended: maps.Clone(h.ended)}
	for p, from := range h.partitions { // order-free: they are copied
		*out.partition(p) = partition{gone: from.gone, changes: slices.Clone(from.changes), entries: slices.Clone(from.entries)}
	}
	return out
}

func (h *History) partition(p uint32) *partition {
	if h.partitions == nil {
		h.partitions = map[uint32]*partition{}
	}
	if h.partitions[p] == nil {
		h.partitions[p] = &partition{}
	}
	return h.partitions[p]
}

// Apply adds the changes of a durable batch.
func (h *History) Apply(b *step.Batch) {
	for _, p := range b.HistoryBreaks {
		h.end.Stamp = step.NextStamp(h.end.Stamp, b.TimeMS)
		h.partition(p).gone = h.end.Stamp
		h.partition(p).changes = nil
	}
	for i := range b.Records {
		if w := &b.Records[i]; !w.Quiet {
			h.end.Stamp = step.NextStamp(h.end.Stamp, b.TimeMS)
			p := h.partition(w.Partition)
			p.changes = append(p.changes, step.Row{Bucket: w.Bucket, Key: bytes.Clone(w.Key), Gen: h.end.Stamp})
			h.limit(p)
		}
	}
	for i := range b.Strong {
		switch w := &b.Strong[i]; w.Kind {
		case strong.PutEntry:
			p := h.partition(w.Partition)
			p.addEntry(w.Entry)
			h.limit(p)
		case strong.CutTail:
			h.partition(w.Partition).cutTail(w.Index)
		}
	}
}

func (h *History) limit(p *partition) {
	if h.Limit != 0 {
		p.keep(h.Limit)
	}
}

// Cut drops all changes, as time does.
func (h *History) Cut() {
	for _, p := range h.partitions { // order-free: each by itself
		p.keep(0)
	}
}

// keep drops all but the newest n changes of each mode.
func (p *partition) keep(n int) {
	if over := len(p.changes) - n; over > 0 {
		p.gone = p.changes[over-1].Gen
		p.changes = p.changes[over:]
	}
	p.entries = p.entries[max(0, len(p.entries)-n):]
}

func (p *partition) addEntry(e *strong.Entry) {
	p.cutTail(e.Index)
	if n := len(p.entries); n > 0 && p.entries[n-1].Index != e.Index-1 {
		p.entries = nil
	}
	p.entries = append(p.entries, e)
}

func (p *partition) cutTail(from uint64) {
	keep := sort.Search(len(p.entries), func(i int) bool { return p.entries[i].Index >= from })
	p.entries = p.entries[:keep]
}

// Changes executes a step.ChangesQuery.
func (h *History) Changes(l *step.Load, q step.ChangesQuery) step.Loaded {
	p, after := h.partition(l.Partition), q.After.Stamp
	if after < p.gone || !h.reached(q.After) {
		return step.Loaded{Token: l.Token, Err: step.ErrHistoryGone}
	}
	out := step.Loaded{Token: l.Token, Next: h.end}
	first := sort.Search(len(p.changes), func(i int) bool { return p.changes[i].Gen > after })
	for _, c := range p.changes[first:] {
		if q.Bucket != 0 && c.Bucket != q.Bucket || !bytes.HasPrefix(c.Key, q.Prefix) {
			continue
		}
		out.Rows = append(out.Rows, c)
		if len(out.Rows) == l.MaxRows {
			out.More = c.Gen < h.end.Stamp
			out.Next.Stamp = c.Gen
			break
		}
	}
	return out
}

func (h *History) reached(at step.HistoryPosition) bool {
	last, known := h.ended[at.Run]
	if at.Run == h.end.Run {
		last, known = h.end.Stamp, true
	}
	return known && at.Stamp <= last
}

// Entries executes a step.EntriesQuery.
func (h *History) Entries(l *step.Load, q step.EntriesQuery) step.Loaded {
	out := step.Loaded{Token: l.Token}
	if q.After >= q.Upto {
		return out
	}
	all := h.partition(l.Partition).entries
	if len(all) == 0 || q.After+1 < all[0].Index || q.After >= all[len(all)-1].Index {
		return step.Loaded{Token: l.Token, Err: step.ErrHistoryGone}
	}
	size := 0
	for _, e := range all[q.After+1-all[0].Index:] {
		out.Entries = append(out.Entries, e)
		size += e.Size()
		out.More = e.Index < q.Upto
		if !out.More || len(out.Entries) == l.MaxRows || l.MaxBytes > 0 && size >= l.MaxBytes {
			break
		}
	}
	return out
}
