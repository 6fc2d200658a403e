package sim

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// scrubWalkRows is the number of rows in a scrub slice. It is small so that scrubs take several.
const scrubWalkRows = 64

// loadScrub compares records with their leaf rows, or the reverse, and returns the mismatches.
func (r *rows) loadScrub(l *step.Load) step.Loaded {
	out := step.Loaded{Token: l.Token}
	names := map[hashring.BucketID]string{}
	for _, k := range l.Keys {
		names[k.Bucket] = string(k.Key)
	}
	for _, at := range r.places(l) {
		if out.Walked >= scrubWalkRows {
			out.More = true
			break
		}
		k := recordKey{at.Bucket, string(at.Key)}
		out.Last = at
		out.Walked++
		out.Bytes += uint64(leafRowBytes + len(k.key) + r.records[k].Size())
		name, known := names[k.bucket]
		leaf, indexed := r.leaves[k]
		o := r.records[k]
		right := indexed && o != nil && !r.corrupt[k] && o.Hash() == leaf.version
		if l.Kind == step.LoadScrubRecords {
			right = right && leaf.leaf == step.LeafOf(protocol.Hash(name, at.Key)) || !known
		}
		if right && l.Kind == step.LoadScrubRecords {
			out.Counted.Count(o)
		}
		if !right {
			out.Rows = append(out.Rows, step.Row{Bucket: k.bucket, Key: at.Key, Damaged: true})
		}
	}
	return out
}

// places returns the positions of the rows after l.LeafAfter, in scan order.
func (r *rows) places(l *step.Load) (out []antientropy.Pos) {
	if l.Kind == step.LoadScrubRecords {
		for _, k := range r.keys() {
			if at := (antientropy.Pos{Bucket: k.bucket, Key: []byte(k.key)}); at.Compare(l.LeafAfter) > 0 {
				out = append(out, at)
			}
		}
		return out
	}
	for k, leaf := range r.leaves { // order-free: sorted below
		if at := (antientropy.Pos{Leaf: leaf.leaf, Bucket: k.bucket, Key: []byte(k.key)}); at.Compare(l.LeafAfter) > 0 {
			out = append(out, at)
		}
	}
	slices.SortFunc(out, antientropy.Pos.Compare)
	return out
}
