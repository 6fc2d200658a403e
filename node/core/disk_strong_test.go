package core

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongDisk is what a disk in memory holds of one strong partition: what was synced.
type strongDisk struct {
	hard    strong.Hard
	entries map[uint64]*strong.Entry
	gens    map[uint64]*generation
	corrupt string // a key that cannot be trusted
}

type generation struct {
	values map[string]strong.Row
	done   map[strong.RequestID]*strong.Completion
}

func (d *disk) strongPart(p uint32) *strongDisk {
	if d.strong[p] == nil {
		d.strong[p] = &strongDisk{entries: map[uint64]*strong.Entry{}, gens: map[uint64]*generation{}}
	}
	return d.strong[p]
}

func (d *strongDisk) gen(g uint64) *generation {
	if d.gens[g] == nil {
		d.gens[g] = &generation{map[string]strong.Row{}, map[strong.RequestID]*strong.Completion{}}
	}
	return d.gens[g]
}

func strongKey(b hashring.BucketID, key []byte) string {
	return string(append(binary.BigEndian.AppendUint64(nil, uint64(b)), key...))
}

func (d *strongDisk) apply(w *strong.Write) {
	switch w.Kind {
	case strong.PutHard:
		d.hard = w.Hard
	case strong.PutEntry:
		d.entries[w.Entry.Index] = w.Entry
	case strong.CutTail:
		maps.DeleteFunc(d.entries, func(i uint64, _ *strong.Entry) bool { return i >= w.Index })
	case strong.CutHead:
		maps.DeleteFunc(d.entries, func(i uint64, _ *strong.Entry) bool { return i <= w.Index })
	case strong.PutValue:
		d.gen(w.Generation).values[strongKey(w.Row.Bucket, w.Row.Key)] = w.Row
	case strong.DropValue:
		delete(d.gen(w.Generation).values, strongKey(w.Row.Bucket, w.Row.Key))
	case strong.PutCompletion:
		d.gen(w.Generation).done[w.Row.Done.ID] = w.Row.Done
	case strong.Expire:
		maps.DeleteFunc(d.gen(w.Generation).done, func(id strong.RequestID, _ *strong.Completion) bool { return id.StampMS < w.StampMS })
	case strong.DropGeneration:
		delete(d.gens, w.Generation)
	}
}

func (d *disk) StrongSaved(p uint32) (strong.Saved, error) {
	s := d.strongPart(p)
	maps.DeleteFunc(s.gens, func(g uint64, _ *generation) bool { return !s.hard.Keeps(g) })
	out := strong.Saved{Hard: s.hard}
	for i := s.hard.Base.Index + 1; s.entries[i] != nil; i++ {
		e := s.entries[i]
		out.Log = append(out.Log, strong.HeaderOf(e))
	}
	return out, nil
}

func (d *disk) StrongEntry(p uint32, i uint64) (*strong.Entry, error) {
	return d.strongPart(p).entries[i], nil
}

func (d *disk) StrongValue(p uint32, g uint64, b hashring.BucketID, key []byte) (*strong.Value, error) {
	s := d.strongPart(p)
	if s.corrupt != "" && s.corrupt == string(key) {
		return nil, step.ErrCorrupt
	}
	return s.gen(g).values[strongKey(b, key)].Value, nil
}

func (d *disk) StrongCompletion(p uint32, g uint64, id strong.RequestID) (*strong.Completion, error) {
	return d.strongPart(p).gen(g).done[id], nil
}

// loadStrong reads a slice of a generation in the order of its keys.
func (d *disk) loadStrong(l step.Load, q step.StrongPartQuery) step.Loaded {
	type place struct {
		at  []byte
		row strong.Row
	}
	var all []place
	g := d.strongPart(l.Partition).gen(q.Generation)
	if q.Part == strong.PartValues {
		for k, row := range g.values {
			all = append(all, place{[]byte(k), row})
		}
	} else if q.Part == strong.PartExpiries {
		for k, row := range g.values {
			if row.Value.ExpiryMS != 0 {
				all = append(all, place{append(binary.BigEndian.AppendUint64(nil, uint64(row.Value.ExpiryMS)), k...), row})
			}
		}
	} else {
		for id, done := range g.done {
			at := append(binary.BigEndian.AppendUint64(nil, uint64(id.StampMS)), id.Nonce[:]...)
			all = append(all, place{at, strong.Row{Done: done}})
		}
	}
	slices.SortFunc(all, func(a, b place) int { return bytes.Compare(a.at, b.at) })
	out := step.Loaded{Token: l.Token}
	for _, p := range all {
		switch {
		case q.After != nil && bytes.Compare(p.at, q.After) <= 0:
		case len(out.Strong.Rows) == l.MaxRows:
			out.More = true
			return out
		default:
			out.Strong.Rows, out.Strong.Next = append(out.Strong.Rows, p.row), p.at
		}
	}
	return out
}

// loadStrongValues reads the values of given keys.
func (d *disk) loadStrongValues(l step.Load, q step.ValuesQuery) step.Loaded {
	out := step.Loaded{Token: l.Token, More: len(q.Keys) > l.MaxRows}
	for _, key := range q.Keys[:min(len(q.Keys), l.MaxRows)] {
		value, _ := d.StrongValue(l.Partition, q.Generation, q.Bucket, key) // it has no damage
		out.Rows = append(out.Rows, step.Row{Bucket: q.Bucket, Key: key, Strong: value})
	}
	return out
}

// loadStrongLive lists live values of a bucket.
func (d *disk) loadStrongLive(l step.Load, q step.LiveValuesQuery) step.Loaded {
	var rows []step.Row
	for _, row := range d.strongPart(l.Partition).gen(q.Generation).values {
		if row.Bucket == q.Bucket && q.Selects(string(row.Key)) {
			rows = append(rows, step.Row{Bucket: row.Bucket, Key: row.Key, Strong: row.Value})
		}
	}
	return firstListed(l, q.Listing, rows, func(row *step.Row) bool { return !row.Strong.Live() })
}
