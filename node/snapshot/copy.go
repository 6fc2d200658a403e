package snapshot

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// sliceKeys bounds the work for one slice, during which a shard serves no client.
const sliceKeys = 250

// ErrRestart means that a strong partition's log has a gap since the previous slice. Everything that the
// Copy has produced is void.
var ErrRestart = errors.New("the partition's log was cut or replaced while it was being copied")

// Copy reads one partition of one bucket at one cut (R1, R2). The partition at that cut is Base, changed by
// the records given to Row, and then by those given to Log.
type Copy struct {
	Bucket    Bucket
	Partition uint32
	// Call makes a call on the bucket, and retries it as it sees fit. If a Scan is answered with
	// protocol.Conflict, it returns ErrRestart.
	Call func(Call, *Message) (*Message, error)
	// Base returns the next key and fingerprint of an earlier copy, in key order, and nil at the end. It is
	// nil for a full copy.
	Base func() (*Record, error)
	// Row receives the records that differ from Base, in key order. Log receives the writes that a strong
	// partition has applied meanwhile, in their order.
	Row, Log func(Record) error
	// Limit is the most keys in a slice; 0 means sliceKeys.
	Limit int

	known []Record // the keys of Base that follow the last slice
	cut   step.Cut
}

// Run makes the copy and returns its cut, which is zero in an eventual bucket.
func (c *Copy) Run() (step.Cut, error) {
	most := cmp.Or(c.Limit, sliceKeys)
	var after []byte
	for limit, more := most, true; more; {
		s, err := c.slice(after, limit)
		if err != nil {
			return step.Cut{}, err
		}
		after, more = s.End, s.More
		// Large values end a slice early. The owners that send none should not walk much further.
		limit = min(most, 2*s.Walked+8)
	}
	// Keys were read after the last slice's log, so at least one more is needed.
	for behind := c.Bucket.Mode == hashring.Strong; behind; {
		s, err := c.scan(&Message{})
		if err != nil {
			return step.Cut{}, err
		}
		behind = s.Behind
	}
	return c.cut, nil
}

// scan makes one Scan and passes on its log.
func (c *Copy) scan(m *Message) (*Message, error) {
	m.Bucket = c.Bucket.ID
	m.Partition = c.Partition
	m.Since = c.cut
	s, err := c.Call(Scan, m)
	if err != nil {
		return nil, err
	}
	c.cut = s.Cut
	for _, r := range s.Log {
		if err := c.Log(r); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// slice copies the next keys, and returns the response with the end of what it has copied.
func (c *Copy) slice(after []byte, limit int) (*Message, error) {
	if err := c.readBase(limit + 1); err != nil {
		return nil, err
	}
	sent := c.known[:min(limit, len(c.known))]
	m := &Message{After: after, Limit: limit}
	for i := range sent {
		m.Known = append(m.Known, sent[i].Fingerprint)
	}
	s, err := c.scan(m)
	if err != nil {
		return nil, err
	}
	if len(c.known) > limit && (!s.More || bytes.Compare(s.End, sent[limit-1].Key) > 0) { // the rest was not compared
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
	if err := c.emit(rows); err != nil {
		return nil, err
	}
	for len(c.known) > 0 && !beyond(c.known[0]) {
		c.known = c.known[1:]
	}
	return s, nil
}

// ByKey orders records by their keys.
func ByKey(a, b Record) int { return bytes.Compare(a.Key, b.Key) }

// readBase fills known up to n keys.
func (c *Copy) readBase(n int) error {
	for c.Base != nil && len(c.known) < n {
		r, err := c.Base()
		if r == nil || err != nil {
			c.Base = nil
			return err
		}
		c.known = append(c.known, *r)
	}
	return nil
}

// emit passes on those rows that differ from Base. It reads the ones that have no values.
func (c *Copy) emit(rows []Record) error {
	unread := slices.DeleteFunc(slices.Clone(rows), func(r Record) bool { return len(r.Values) > 0 })
	var read []Record
	for _, r := range rows {
		if len(r.Values) == 0 {
			if len(read) == 0 {
				m, err := c.Call(Read, &Message{Bucket: c.Bucket.ID, Records: unread[:min(len(unread), MaxRecords)]})
				if err != nil {
					return err
				}
				read = m.Records
			}
			if len(read) == 0 || ByKey(read[0], r) != 0 {
				return ErrMalformed
			}
			r = read[0]
			read, unread = read[1:], unread[1:]
		}
		var old uint64
		if i, found := slices.BinarySearchFunc(c.known, r, ByKey); found {
			old = c.known[i].Fingerprint
		}
		if r.Fingerprint != old {
			if err := c.Row(r); err != nil {
				return err
			}
		}
	}
	return nil
}
