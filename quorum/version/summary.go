package version

import "slices"

// Summary returns o with each value replaced by its length. It has the same Size and Hash as o. A store
// can read a summary without the values, but never sends one or stores it as a record.
func (o *Object) Summary() *Object {
	out := o.Brief()
	out.Replaced = o.Replaced
	for i := range out.Siblings {
		out.Siblings[i].Omitted += uint32(len(o.Siblings[i].Value))
	}
	return out
}

// IsSummary reports whether o lacks a value.
func (o *Object) IsSummary() bool {
	return o != nil && slices.ContainsFunc(o.Siblings, func(s Sibling) bool { return s.Omitted > 0 })
}

// Replaces reports whether no sibling of old is left in the join of the two.
func (o *Object) Replaces(old *Object) bool {
	for i := range old.Siblings {
		d := old.Siblings[i].Dot
		if !o.Context.Covers(d) || slices.ContainsFunc(o.Siblings, func(s Sibling) bool { return s.Dot == d }) {
			return false
		}
	}
	return true
}
