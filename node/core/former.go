package core

import "github.com/quoratedb/quorate/hashring"

// A bucket can be deleted and recreated under the same name, and nodes learn of this at different times.
// Forwarded requests carry only the name, so two nodes may mean different buckets. A bucket's id is the
// ring version that created it, so a sender with an older ring cannot know the bucket.

// former reports whether m's sender had not yet seen this bucket. If so, m refers to an earlier bucket of
// the same name.
func former(m *Message, id hashring.BucketID) bool { return m.RingVersion < uint64(id) }

// outlived reports whether the bucket of a forwarded request has since been deleted. The forwarder could
// mistake the answer for one about a new bucket of the same name.
func (c *Core) outlived(to origin, id hashring.BucketID) bool {
	if to.from.IsZero() {
		return false
	}
	_, there := c.ring.BucketByID(id)
	return !there
}
