package snapshot

import (
	"maps"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// changedBytes is the memory for changed keys that wait to be read. A key that changes again meanwhile is read once.
const changedBytes = 4 << 20

// Follow passes to Log what has changed since an earlier copy, and returns the new position. The error is ErrRestart if
// the history cannot tell: it has been cut, is another one, or its store cannot be asked.
func (c *Copy) Follow(from Position) (Position, error) {
	c.at = from
	var err error
	switch {
	case c.Bucket.Mode == hashring.Strong && from.Cut != (step.Cut{}):
		err = c.catchUp(&Message{Changes: true})
	case len(from.Bookmarks) > 0:
		err = c.followOwners()
	default:
		err = ErrRestart
	}
	return c.at, err
}

// followOwners reads the keys that have changed at any of the owners, up to where their histories ended at its first
// call.
func (c *Copy) followOwners() error {
	changed := changedKeys{keys: map[string]bool{}}
	owners := len(c.at.Bookmarks)
	var goals []step.Bookmark
	for {
		s, err := c.scan(&Message{Changes: true})
		if err != nil {
			return err
		}
		if len(s.Bookmarks) != owners { // a quorum has shrunk, and nobody speaks for the store that was left out
			return ErrRestart
		}
		if goals == nil {
			goals = s.Bookmarks
			c.beginAt(goals)
		}
		changed.add(s.Records)
		done := c.reached(goals)
		if !c.switched && (done || changed.bytes >= changedBytes) {
			err = c.read(changed.take(), c.Log)
		}
		if c.switched {
			return ErrRestart
		}
		if done || err != nil {
			return err
		}
	}
}

// beginAt takes the answer to the first call as it is: it need not resemble the earlier copy's bookmarks, from which
// each store has just vouched that it continues.
func (c *Copy) beginAt(first []step.Bookmark) {
	c.at.Bookmarks = slices.Clone(first)
	c.switched = false
}

// reached reports whether each bookmark has come to the end that its goal names.
func (c *Copy) reached(goals []step.Bookmark) bool {
	for _, goal := range goals {
		short := func(b step.Bookmark) bool { return b.Store == goal.Store && b.Stamp < goal.End }
		if slices.ContainsFunc(c.at.Bookmarks, short) {
			return false
		}
	}
	return true
}

// changedKeys is a set of keys.
type changedKeys struct {
	keys  map[string]bool
	bytes int
}

func (s *changedKeys) add(records []Record) {
	for i := range records {
		if key := records[i].Key; !s.keys[string(key)] {
			s.keys[string(key)] = true
			s.bytes += records[i].Size()
		}
	}
}

// take empties the set, and returns its keys in order.
func (s *changedKeys) take() []Record {
	records := make([]Record, 0, len(s.keys))
	for _, key := range slices.Sorted(maps.Keys(s.keys)) {
		records = append(records, Record{Key: []byte(key)})
	}
	clear(s.keys)
	s.bytes = 0
	return records
}
