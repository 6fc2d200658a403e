package version

import (
	"encoding/binary"
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// Live returns pointers to the siblings that a reader sees at wall time nowMS, newest first. It omits
// tombstones and expired siblings. A retried write may be stored twice, so of the siblings with one
// request id it returns only the newest (E16). A counter appears as one sibling whose value is its sum (E14).
func (o *Object) Live(nowMS int64) []*Sibling {
	if o == nil {
		return nil
	}
	var out []*Sibling
	if s := o.counterView(); s != nil {
		out = append(out, s)
	}
next:
	for i := range o.Siblings {
		s := &o.Siblings[i]
		if !s.isValueAt(nowMS) {
			continue
		}
		for j, t := range out {
			if !s.Request.IsZero() && s.Request == t.Request {
				if newer(s, t) {
					out[j] = s
				}
				continue next
			}
		}
		out = append(out, s)
	}
	slices.SortFunc(out, func(a, b *Sibling) int {
		if newer(a, b) {
			return -1
		}
		return 1
	})
	return out
}

// IsLive reports whether Live would return any sibling.
func (o *Object) IsLive(nowMS int64) bool {
	if o == nil {
		return false
	}
	for i := range o.Siblings {
		s := &o.Siblings[i]
		if s.isValueAt(nowMS) {
			return true
		}
	}
	return o.Counter().Exists()
}

func newer(a, b *Sibling) bool {
	return a.HLC > b.HLC || a.HLC == b.HLC && a.Dot.Compare(b.Dot) > 0
}

// Hash returns a hash of the object's context and dots, which is the same on every replica. 0 is reserved
// for an absent object. Leaf rows (D5) and ETags hold this hash.
func (o *Object) Hash() uint64 {
	if o == nil {
		return 0
	}
	var arr [512]byte
	b := arr[:0]
	for _, d := range o.Context {
		b = binary.BigEndian.AppendUint64(b, uint64(d.Actor))
		b = binary.BigEndian.AppendUint64(b, d.Counter)
	}
	b = append(b, 0xff)
	for i := range o.Siblings {
		b = binary.BigEndian.AppendUint64(b, uint64(o.Siblings[i].Dot.Actor))
		b = binary.BigEndian.AppendUint64(b, o.Siblings[i].Dot.Counter)
	}
	if h := sum64(b); h != 0 {
		return h
	}
	return 1
}

// isValueAt reports whether the sibling is a plain value that has not expired at nowMS.
func (s *Sibling) isValueAt(nowMS int64) bool {
	expired := s.ExpiryMS != 0 && s.ExpiryMS <= nowMS && !plant.Is(plant.ExpiredShown)
	return !s.Tombstone && s.Counter == nil && !expired
}
