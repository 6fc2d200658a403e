package snapshot

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/quoratedb/quorate/node/step"
)

// ErrRestart means that a partition's history does not continue from the copy's position. Everything that the Copy has
// produced is void.
var ErrRestart = errors.New("the partition's history was cut or replaced while it was being copied")

// Position is the state of a partition that a copy has reached, from which a later one can follow the history.
type Position struct {
	Cut       step.Cut        `json:"cut,omitzero"`        // in a strong bucket
	Bookmarks []step.Bookmark `json:"bookmarks,omitempty"` // in an eventual one, unless it was read from changing owners
}

// Copy reads one partition of one bucket, once (R1, R2). The result is the earlier copy, changed by the records given
// to Row, and then by those given to Log.
type Copy struct {
	Bucket    Bucket
	Partition uint32
	// Call makes a call on the bucket, and retries it as it sees fit. It may leave out all but the first Records. If a
	// Scan is answered with protocol.Conflict, it returns ErrRestart.
	Call func(Call, *Message) (*Message, error)
	// Row receives records in key order. Log receives them in any order, and a key's last one counts.
	Row, Log func(Record) error
	// Limit is the most keys in a slice; 0 means step.MaxSliceKeys.
	Limit int

	// Live is what the partition had at the last call.
	Live step.Live

	at       Position
	switched bool // the owners that answered have changed
}

// ByKey orders records by their keys.
func ByKey(a, b Record) int { return bytes.Compare(a.Key, b.Key) }

func (c *Copy) limit() int { return cmp.Or(c.Limit, step.MaxSliceKeys) }

// scan makes one Scan, passes on its log, and advances the position.
func (c *Copy) scan(m *Message) (*Message, error) {
	m.Bucket = c.Bucket.ID
	m.Partition = c.Partition
	m.Since = c.at.Cut
	m.Bookmarks = c.at.Bookmarks
	s, err := c.Call(Scan, m)
	if err != nil {
		return nil, err
	}
	c.Live = s.Live
	c.at.Cut = s.Cut
	c.noteOwners(s.Bookmarks, m.Changes)
	for _, r := range s.Log {
		if err := c.Log(r); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// noteOwners takes the bookmarks of a response. Only one with changes moves them.
//
// A store's sum describes the copy only if it has been the same throughout. A purge round can take a sum back to an
// earlier value, so none may have come between.
func (c *Copy) noteOwners(now []step.Bookmark, changes bool) {
	before := c.at.Bookmarks
	c.at.Bookmarks = slices.Clone(now)
	if len(before) == 0 {
		return
	}
	c.switched = c.switched || len(now) != len(before)
	for i := range c.at.Bookmarks {
		b := &c.at.Bookmarks[i]
		k := slices.IndexFunc(before, func(old step.Bookmark) bool { return old.Store == b.Store && old.Epoch == b.Epoch })
		if k < 0 {
			c.switched = true
			continue
		}
		if b.Sum != before[k].Sum || b.Purges != before[k].Purges {
			b.Sum = 0
		}
		if !changes {
			b.Run = before[k].Run
			b.Stamp = before[k].Stamp
		}
	}
}

// read reads the keys, which must be in order, and passes on a record for each.
func (c *Copy) read(keys []Record, each func(Record) error) error {
	for limit := c.limit(); len(keys) > 0; {
		asked := keys[:min(len(keys), limit)]
		s, err := c.scan(&Message{Records: asked})
		if err != nil {
			return err
		}
		n := len(s.Records)
		sameKey := func(a, b Record) bool { return ByKey(a, b) == 0 }
		if n == 0 || n > len(asked) || !slices.EqualFunc(s.Records, asked[:n], sameKey) {
			return ErrMalformed
		}
		for _, r := range s.Records {
			if err := each(r); err != nil {
				return err
			}
		}
		keys = keys[n:]
		limit = min(NextCount(len(asked), n), c.limit())
	}
	return nil
}

// NextCount returns how many keys a call should name after one that named asked keys, and dealt with done. A call ends
// early at its limit of bytes or of pace, and whatever it has named beyond that was sent in vain.
func NextCount(asked, done int) int {
	if done < asked {
		return done + done/8 + 1
	}
	return min(2*asked, step.MaxSliceKeys)
}

// catchUp takes a strong partition's log, up to the entries that were applied when it began.
func (c *Copy) catchUp(first *Message) error {
	s, err := c.scan(first)
	if err != nil {
		return err
	}
	for goal := s.Applied; c.at.Cut.Index < goal; {
		if _, err := c.scan(&Message{}); err != nil {
			return err
		}
	}
	return nil
}
