package topk

import (
	"cmp"
	"slices"
)

// Merge returns the summary of several streams together. Guarantees 1 and 2 hold for it: a summary that
// does not list an item adds between nothing and its Floor to that item's weight (Agarwal et al.,
// Mergeable Summaries, 2012). The result shares the items' names with parts.
func Merge(parts ...Summary) Summary {
	var out Summary
	var listed []float64 // for each item, the sum of the floors of the parts that list it
	index := map[uint64]int{}
	for _, p := range parts {
		out.Total += p.Total
		out.Floor += p.Floor
		for _, it := range p.Items {
			at, ok := index[it.Hash]
			if !ok {
				at = len(out.Items)
				index[it.Hash] = at
				out.Items = append(out.Items, Item{Hash: it.Hash, Group: it.Group, Name: it.Name})
				listed = append(listed, 0)
			}
			out.Items[at].Count += it.Count
			out.Items[at].Error += it.Error
			listed[at] += p.Floor
		}
	}
	for i := range out.Items {
		unseen := max(0, out.Floor-listed[i])
		out.Items[i].Count += unseen
		out.Items[i].Error += unseen
	}
	slices.SortFunc(out.Items, heaviestFirst)
	return out
}

// Concat is Merge for streams that have no item in common. Errors then do not add up.
func Concat(parts ...Summary) Summary {
	var out Summary
	for _, p := range parts {
		out.Items = append(out.Items, p.Items...)
		out.Total += p.Total
		out.Floor = max(out.Floor, p.Floor)
	}
	slices.SortFunc(out.Items, heaviestFirst)
	return out
}

// Top returns a summary of the k items with the highest lower bounds. Its Floor covers the others.
func (s Summary) Top(k int) Summary {
	if len(s.Items) <= k {
		return s
	}
	items := slices.Clone(s.Items)
	slices.SortStableFunc(items, func(a, b Item) int { return cmp.Compare(b.Least(), a.Least()) })
	for _, it := range items[k:] {
		s.Floor = max(s.Floor, it.Count)
	}
	s.Items = items[:k]
	slices.SortFunc(s.Items, heaviestFirst)
	return s
}

// Find returns the bounds on an item's weight, whether or not it is listed.
func (s Summary) Find(hash uint64) Item {
	for _, it := range s.Items {
		if it.Hash == hash {
			return it
		}
	}
	return Item{Hash: hash, Count: s.Floor, Error: s.Floor}
}
