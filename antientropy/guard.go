package antientropy

import "github.com/quoratedb/quorate/quorum/version"

// Strip keeps purged data from returning to a full owner (E6). It removes the incoming siblings that are
// at or below the purge clock and not in the local object. Every owner had seen those when the clock rose,
// so they must have been replaced. The context is kept, since it can only remove siblings.
//
// Strip returns nil if no sibling remains and the key is absent locally, and may return in itself. It is
// not used by fallbacks, by building stores, or to restore a quarantined key from a full owner.
func Strip(in, local *version.Object, clock version.Vector) *version.Object {
	if in == nil || len(clock) == 0 {
		return in
	}
	gone := 0
	for i := range in.Siblings {
		if stale(&in.Siblings[i], local, clock) {
			gone++
		}
	}
	switch {
	case gone == len(in.Siblings) && local == nil:
		return nil
	case gone == 0:
		return in
	}
	out := &version.Object{Context: in.Context, Siblings: make([]version.Sibling, 0, len(in.Siblings)-gone), Replaced: in.Replaced}
	for i := range in.Siblings {
		if s := &in.Siblings[i]; !stale(s, local, clock) {
			out.Siblings = append(out.Siblings, *s)
		}
	}
	return out
}

func stale(s *version.Sibling, local *version.Object, clock version.Vector) bool {
	return clock.Covers(s.Dot) && !holds(local, s.Dot)
}

func holds(o *version.Object, d version.Dot) bool {
	return o != nil && o.Sibling(d) != nil
}

// Purgeable reports whether an owner may drop a key once the purge clock reaches clock: the key has only
// tombstones, and clock covers its context. A key written since the round has a later dot.
func Purgeable(o *version.Object, clock version.Vector) bool {
	if o == nil || !clock.Dominates(o.Context) {
		return false
	}
	for i := range o.Siblings {
		if !o.Siblings[i].Tombstone {
			return false
		}
	}
	return true
}

// Expire turns the siblings that had expired by atMS, the T of a purge commit, into tombstones with the
// same dot (E8). All owners use the same T, so they agree regardless of their clocks. It may return o
// itself.
func Expire(o *version.Object, atMS int64) *version.Object {
	if o == nil || !expired(o, atMS) {
		return o
	}
	out := &version.Object{Context: o.Context, Siblings: make([]version.Sibling, len(o.Siblings)), Replaced: o.Replaced}
	copy(out.Siblings, o.Siblings)
	for i := range out.Siblings {
		if s := &out.Siblings[i]; expiredSibling(s, atMS) {
			*s = version.Sibling{Dot: s.Dot, HLC: s.HLC, Tombstone: true, Request: s.Request, RetryUntilMS: s.RetryUntilMS}
		}
	}
	return out
}

func expired(o *version.Object, atMS int64) bool {
	for i := range o.Siblings {
		if expiredSibling(&o.Siblings[i], atMS) {
			return true
		}
	}
	return false
}

func expiredSibling(s *version.Sibling, atMS int64) bool {
	return !s.Tombstone && s.ExpiryMS != 0 && s.ExpiryMS <= atMS
}
