package antientropy

import "github.com/quoratedb/quorate/quorum/version"

// clockOf returns o's context and dots, which suffice to tell which replica lacks what.
func clockOf(o *version.Object) *version.Object {
	if o == nil {
		return nil
	}
	c := &version.Object{Context: o.Context, Siblings: make([]version.Sibling, len(o.Siblings))}
	for i := range o.Siblings {
		c.Siblings[i].Dot = o.Siblings[i].Dot
	}
	return c
}

func clockSize(o *version.Object) int { return 2 + 9*(len(o.Context)+len(o.Siblings)) }

// lacks reports whether joining theirs would change mine. It ignores values.
func lacks(mine, theirs *version.Object) bool {
	return theirs != nil && !version.Same(version.Join(mine, theirs), mine)
}
