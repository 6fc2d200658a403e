package sim

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// scrubWalkRows is the number of rows in a scrub slice. It is small so that scrubs take several.
const scrubWalkRows = 16

// loadScrubRecords returns the corrupt records, and those of the query's leaves that do not match their leaf rows.
func (r *rows) loadScrubRecords(l *step.Load, q step.ScrubRecordsQuery) step.Loaded {
	keys := r.keys()
	from, found := slices.BinarySearchFunc(keys, recordKey{q.After.Bucket, string(q.After.Key)}, recordKey.compare)
	if found {
		from++
	}
	var places []antientropy.Pos
	for _, k := range keys[from:min(from+scrubWalkRows+1, len(keys))] {
		places = append(places, antientropy.Pos{Bucket: k.bucket, Key: []byte(k.key)})
	}
	var intact []step.ScrubbedRecord
	out := r.scrub(l, places, func(k recordKey) bool {
		name, exists := q.Names[k.bucket]
		if !exists {
			return true
		}
		key, o := []byte(k.key), r.records[k]
		hash := protocol.Hash(name, key)
		_, suspect := slices.BinarySearch(q.Leaves, step.LeafOf(hash))
		if r.corrupt[k] || suspect && (!r.matchesLeaf(k) || r.leaves[k].leaf != step.LeafOf(hash)) {
			return false
		}
		intact = append(intact, step.ScrubbedRecord{Bucket: k.bucket, Hash: hash, Version: o.Hash(), Totals: step.TotalsOf(key, o)})
		return true
	})
	out.Scrub.Records = intact
	return out
}

// loadScrubLeaves compares leaf rows with their records, and returns the mismatches.
func (r *rows) loadScrubLeaves(l *step.Load, q step.ScrubLeavesQuery) step.Loaded {
	var places []antientropy.Pos
	for k, leaf := range r.leaves { // order-free: sorted below
		at := antientropy.Pos{Leaf: leaf.leaf, Bucket: k.bucket, Key: []byte(k.key)}
		if _, in := slices.BinarySearch(q.Leaves, leaf.leaf); (in || q.Leaves == nil) && at.Compare(q.After) > 0 {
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
