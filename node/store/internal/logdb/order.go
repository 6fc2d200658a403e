package logdb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"sync"
)

// PrefixSize is how many bytes the keys of a group have in common. The write buffer sorts
// group by group, so iterating is cheap when there are many groups.
const PrefixSize = 5

// prefixOf returns the key's prefix as a number that sorts like the key.
func prefixOf(key []byte) uint64 {
	var b [8]byte
	copy(b[8-PrefixSize:], key)
	return binary.BigEndian.Uint64(b[:])
}

// prefixKey is the inverse of prefixOf.
func prefixKey(prefix uint64) []byte {
	return binary.BigEndian.AppendUint64(nil, prefix)[8-PrefixSize:]
}

// group holds the keys in a buffer that have a given prefix.
type group struct {
	prefix uint64
	keys   []ref // in order of arrival; guarded by the buffer's lock

	sorting sync.Mutex
	sorted  []ref // the first len(sorted) of keys; replaced or appended to, never changed
}

// groupIndex returns the index of the first group at or after prefix. The caller holds mu.
func (b *buffer) groupIndex(prefix uint64) int {
	i, _ := slices.BinarySearchFunc(b.ordered, prefix, func(g *group, p uint64) int { return cmp.Compare(g.prefix, p) })
	return i
}

// groupOf finds or creates the key's group. The caller holds mu.
func (b *buffer) groupOf(key []byte) *group {
	prefix := prefixOf(key)
	g := b.groups[prefix]
	if g == nil {
		g = &group{prefix: prefix}
		b.groups[prefix], b.ordered = g, slices.Insert(b.ordered, b.groupIndex(prefix), g)
	}
	return g
}

// groupFrom returns the first group at or after prefix, or nil.
func (b *buffer) groupFrom(prefix uint64) *group {
	if b == nil {
		return nil
	}
	b.mu.RLock()
	defer b.mu.RUnlock()
	if i := b.groupIndex(prefix); i < len(b.ordered) {
		return b.ordered[i]
	}
	return nil
}

// groupBefore returns the last group before prefix, or nil.
func (b *buffer) groupBefore(prefix uint64) *group {
	if b == nil {
		return nil
	}
	b.mu.RLock()
	defer b.mu.RUnlock()
	if i := b.groupIndex(prefix); i > 0 {
		return b.ordered[i-1]
	}
	return nil
}

// sort returns the group's keys in order. It sorts only those that are new since the last
// call, and does not hold up the writer.
func (b *buffer) sort(g *group) ([]ref, entries) {
	g.sorting.Lock()
	defer g.sorting.Unlock()
	b.mu.RLock()
	added, e := slices.Clone(g.keys[len(g.sorted):]), b.entries
	b.mu.RUnlock()
	if len(added) == 0 {
		return g.sorted, e
	}
	e.sort(added)
	g.sorted = e.merge(g.sorted, added)
	return g.sorted, e
}

// merge joins two sorted lists, of which added is not empty. It may append to old, but changes none of its elements.
func (e entries) merge(old, added []ref) []ref {
	if len(old) == 0 || e.compare(old[len(old)-1], added[0]) < 0 { // as in a fill
		return append(old, added...)
	}
	merged := make([]ref, 0, len(old)+len(added))
	for _, r := range added {
		i := e.search(old, e.at(r))
		merged = append(append(merged, old[:i]...), r)
		old = old[i:]
	}
	return append(merged, old...)
}

func (e entries) compare(a, b ref) int { return bytes.Compare(e.at(a), e.at(b)) }

// headed is a key with a copy of the first eight bytes in which it may differ from the others.
type headed struct {
	head uint64
	key  ref
}

// sort orders keys by their heads, and only those with equal heads by themselves: the keys are spread over the buffer,
// so each look at one misses the processor's cache.
func (e entries) sort(keys []ref) {
	if slices.IsSortedFunc(keys, e.compare) {
		return
	}
	all := sortByHead(e.heads(keys))
	tiedFrom := 0
	for i := range all {
		keys[i] = all[i].key
		if last := i+1 == len(all) || all[i+1].head != all[i].head; last {
			slices.SortFunc(keys[tiedFrom:i+1], e.compare)
			tiedFrom = i + 1
		}
	}
}

// sortByHead is a radix sort that skips the bytes in which all heads agree. Equal heads stay in the order of arrival, which
// is often the right one. It overwrites its argument.
func sortByHead(from []headed) []headed {
	var differing uint64
	for _, h := range from {
		differing |= h.head ^ from[0].head
	}
	to := make([]headed, len(from))
	for shift := 0; shift < 64; shift += 8 {
		if byte(differing>>shift) != 0 {
			sortByByte(to, from, shift)
			from, to = to, from
		}
	}
	return from
}

// sortByByte is a counting sort by one byte of the heads.
func sortByByte(to, from []headed, shift int) {
	var counts, next [256]int
	for _, h := range from {
		counts[byte(h.head>>shift)]++
	}
	for digit := 1; digit < len(next); digit++ {
		next[digit] = next[digit-1] + counts[digit-1]
	}
	for _, h := range from {
		digit := byte(h.head >> shift)
		to[next[digit]] = h
		next[digit]++
	}
}

func (e entries) heads(keys []ref) []headed {
	shared := e.at(keys[0])
	for _, key := range keys {
		for !bytes.HasPrefix(e.at(key), shared) {
			shared = shared[:len(shared)-1]
		}
	}
	all := make([]headed, len(keys))
	for i, key := range keys {
		var head [8]byte
		copy(head[:], e.at(key)[len(shared):])
		all[i] = headed{binary.BigEndian.Uint64(head[:]), key}
	}
	return all
}

// search returns the index of the first sorted entry at or after key.
func (e entries) search(sorted []ref, key []byte) int {
	i, _ := slices.BinarySearchFunc(sorted, key, func(r ref, key []byte) int { return bytes.Compare(e.at(r), key) })
	return i
}

// cursor walks over the keys of a view in order, deleted ones included. It moves either with seek and
// next, or with last and prev.
type cursor struct {
	view
	start []byte // inclusive
	limit []byte // exclusive
	key   []byte // nil at the end
	at    ref    // of key

	entries   entries
	rest      []ref  // of the current group
	nextGroup uint64 // the groups before this prefix lie behind next, and ahead of prev
}

// row returns the current key's row, which is shared, or nil for a deletion.
func (c *cursor) row() []byte {
	c.buffer.mu.RLock()
	defer c.buffer.mu.RUnlock()
	return c.rowOf(c.at)
}

func (c *cursor) seek(key []byte) {
	c.rest, c.nextGroup = nil, prefixOf(key)
	if c.enterGroup() {
		c.rest = c.rest[c.entries.search(c.rest, key):]
	}
	c.next()
}

func (c *cursor) enterGroup() bool {
	g := c.buffer.groupFrom(c.nextGroup)
	if g == nil || g.prefix > prefixOf(c.limit) {
		return false
	}
	c.rest, c.entries = c.buffer.sort(g)
	c.nextGroup = g.prefix + 1
	return true
}

func (c *cursor) next() {
	c.key = nil
	for len(c.rest) > 0 || c.enterGroup() {
		r := c.rest[0]
		if bytes.Compare(c.entries.at(r), c.limit) >= 0 {
			return
		}
		c.rest = c.rest[1:]
		if r < c.end {
			c.key, c.at = c.entries.at(r), r
			return
		}
	}
}

func (c *cursor) last() {
	c.rest, c.nextGroup = nil, prefixOf(c.limit)+1
	if c.enterGroupBefore() {
		c.rest = c.rest[:c.entries.search(c.rest, c.limit)]
	}
	c.prev()
}

func (c *cursor) enterGroupBefore() bool {
	g := c.buffer.groupBefore(c.nextGroup)
	if g == nil || g.prefix < prefixOf(c.start) {
		return false
	}
	c.rest, c.entries = c.buffer.sort(g)
	c.nextGroup = g.prefix
	return true
}

func (c *cursor) prev() {
	c.key = nil
	for len(c.rest) > 0 || c.enterGroupBefore() {
		r := c.rest[len(c.rest)-1]
		if bytes.Compare(c.entries.at(r), c.start) < 0 {
			return
		}
		c.rest = c.rest[:len(c.rest)-1]
		if r < c.end {
			c.key, c.at = c.entries.at(r), r
			return
		}
	}
}
