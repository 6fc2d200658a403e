package snapshot

import (
	"bytes"
	"slices"

	"github.com/quoratedb/quorate/hashring"
)

// walk is one run of Copy.Walk.
type walk struct {
	*Copy
	base  func() (*Record, error) // nil at its end
	known []Record                // the keys of base that follow the last slice
}

// Walk examines every key, passes on those that differ from an earlier copy, and returns the new position. base returns
// the next key and fingerprint of that copy, in key order, and nil at the end. It is nil for a full copy.
func (c *Copy) Walk(base func() (*Record, error)) (Position, error) {
	strong := c.Bucket.Mode == hashring.Strong
	if !strong { // the bookmarks must precede every read
		if _, err := c.scan(&Message{Changes: true}); err != nil {
			return Position{}, err
		}
	}
	w := &walk{Copy: c, base: base}
	var after []byte
	for limit, more := c.limit(), true; more; {
		s, err := w.slice(after, limit)
		if err != nil {
			return Position{}, err
		}
		after = s.End
		more = s.More
		limit = min(NextCount(limit, s.Walked), c.limit()) // the owners that send no values should not walk much further
	}
	if strong { // keys were read after the last slice's log, so at least one more is needed
		err := c.catchUp(&Message{})
		return c.at, err
	}
	if c.switched {
		return Position{}, nil
	}
	return c.at, nil
}

// slice copies the next keys, and returns the response with the end of what it has copied.
func (w *walk) slice(after []byte, limit int) (*Message, error) {
	if err := w.readBase(limit + 1); err != nil {
		return nil, err
	}
	sent := w.known[:min(limit, len(w.known))]
	m := &Message{After: after, Limit: limit}
	for i := range sent {
		m.Known = append(m.Known, sent[i].Fingerprint)
	}
	s, err := w.scan(m)
	if err != nil {
		return nil, err
	}
	if len(w.known) > limit && (!s.More || bytes.Compare(s.End, sent[limit-1].Key) > 0) { // the rest was not compared
		s.End = sent[limit-1].Key
		s.More = true
		s.Walked = limit
	}
	rows := s.Records
	for _, i := range s.Missing {
		if int(i) >= len(sent) {
			return nil, ErrMalformed
		}
		rows = append(rows, Record{Key: sent[i].Key})
	}
	beyond := func(r Record) bool { return s.More && bytes.Compare(r.Key, s.End) > 0 }
	slices.SortStableFunc(rows, ByKey)
	rows = slices.DeleteFunc(rows, beyond)
	rows = slices.CompactFunc(rows, func(a, b Record) bool { return ByKey(a, b) == 0 })
	if err := w.emit(rows); err != nil {
		return nil, err
	}
	for len(w.known) > 0 && !beyond(w.known[0]) {
		w.known = w.known[1:]
	}
	return s, nil
}

// readBase fills known up to n keys.
func (w *walk) readBase(n int) error {
	for w.base != nil && len(w.known) < n {
		r, err := w.base()
		if r == nil || err != nil {
			w.base = nil
			return err
		}
		w.known = append(w.known, *r)
	}
	return nil
}

// emit passes on those rows that differ from the base. It reads the ones that have no values.
func (w *walk) emit(rows []Record) error {
	unread := slices.DeleteFunc(slices.Clone(rows), func(r Record) bool { return len(r.Values) > 0 })
	err := w.read(unread, func(r Record) error {
		at, _ := slices.BinarySearchFunc(rows, r, ByKey)
		before := rows[:at]
		rows = rows[at+1:]
		if err := w.emitChanged(before...); err != nil {
			return err
		}
		return w.emitChanged(r)
	})
	if err != nil {
		return err
	}
	return w.emitChanged(rows...)
}

func (w *walk) emitChanged(rows ...Record) error {
	for _, r := range rows {
		var old uint64
		if i, found := slices.BinarySearchFunc(w.known, r, ByKey); found {
			old = w.known[i].Fingerprint
		}
		if r.Fingerprint == old {
			continue
		}
		if err := w.Row(r); err != nil {
			return err
		}
	}
	return nil
}
