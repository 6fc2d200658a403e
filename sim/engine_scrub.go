package sim

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// scrubWalkRows is the number of rows in a scrub slice. It is small so that scrubs take several.
const scrubWalkRows = 64

// loadScrubRecords compares records with their leaf rows, and returns the mismatches.
func (r *rows) loadScrubRecords(l *step.Load, q step.ScrubRecordsQuery) step.Loaded {
	var places []antientropy.Pos
	for _, k := range r.keys() {
		if at := (antientropy.Pos{Bucket: k.bucket, Key: []byte(k.key)}); at.Compare(q.After) > 0 {
			places = append(places, at)
		}
	}
	var counted step.Counters
	out := r.scrub(l, places, func(k recordKey) bool {
		name, known := q.Names[k.bucket]
		right := !known || r.matchesLeaf(k) && r.leaves[k].leaf == step.LeafOf(protocol.Hash(name, []byte(k.key)))
		if right {
			counted.Count(r.records[k])
		}
		return right
	})
	out.Scrub.Counted = counted
	return out
}

// loadScrubLeaves compares leaf rows with their records, and returns the mismatches.
func (r *rows) loadScrubLeaves(l *step.Load, q step.ScrubLeavesQuery) step.Loaded {
	var places []antientropy.Pos
	for k, leaf := range r.leaves { // order-free: sorted below
		if at := (antientropy.Pos{Leaf: leaf.leaf, Bucket: k.bucket, Key: []byte(k.key)}); at.Compare(q.After) > 0 {
			places = append(places, at)
		}
	}
	slices.SortFunc(places, antientropy.Pos.Compare)
	return r.scrub(l, places, r.matchesLeaf)
}

// scrub checks the first slice of places, and returns those that are not right as damaged rows.
func (r *rows) scrub(l *step.Load, places []antientropy.Pos, right func(recordKey) bool) step.Loaded {
	out := step.Loaded{Token: l.Token}
	for _, at := range places {
		if out.Scrub.Walked >= scrubWalkRows {
			out.More = true
			break
		}
		k := recordKey{at.Bucket, string(at.Key)}
		out.Last = at
		out.Scrub.Walked++
		out.Scrub.Bytes += uint64(leafRowBytes + len(k.key) + r.records[k].Size())
		if !right(k) {
			out.Rows = append(out.Rows, step.Row{Bucket: k.bucket, Key: at.Key, Damaged: true})
		}
	}
	return out
}

// matchesLeaf reports whether a key has an intact record, and a leaf row with that record's version.
func (r *rows) matchesLeaf(k recordKey) bool {
	leaf, indexed := r.leaves[k]
	o := r.records[k]
	return indexed && o != nil && !r.corrupt[k] && o.Hash() == leaf.version
}
