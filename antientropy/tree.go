package antientropy

import (
	"fmt"
	"math/bits"
	"strings"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
)

// A tree's levels have 1, 16, 256 and 4,096 nodes. Locating a few differing leaves takes some hundred
// bytes of digests.
const (
	fanout   = 16
	chunks   = Leaves / fanout
	LeafTier = 3 // the level of the leaves; the root is level 0
)

// Digest summarizes the keys under a node: their count and the sum of their entry hashes. Replicas with
// equal digests are in sync under that node.
type Digest struct {
	Sum  uint64
	Keys uint32
}

func (d *Digest) add(entry uint64) { d.Sum, d.Keys = d.Sum+entry, d.Keys+1 }

func (d *Digest) drop(entry uint64) {
	if d.Keys == 0 {
		assert.Fail("D5", "key removed from an empty leaf")
	}
	d.Sum, d.Keys = d.Sum-entry, d.Keys-1
}

// Tree is the hash tree over a replica's keys in one partition, for the buckets with one n. The caller
// passes every staged change to Put. Leaves are allocated on demand in chunks of 16, so a tree takes
// between 7 and 55 KiB.
//
// A new tree is "unknown": it has no digests until it has been built from the leaf rows with Next and
// Absorb. Writes may continue meanwhile.
type Tree struct {
	nodes  [1 + fanout + chunks]Digest // root, level 1, level 2
	leaves [chunks]*chunk
	known  bool
	scan   *scan
}

type chunk struct {
	sums [fanout]uint64
	keys [fanout]uint32
}

// NewTree returns an unknown tree.
func NewTree() *Tree { return &Tree{scan: newScan()} }

// EmptyTree returns the known tree of an empty partition.
func EmptyTree() *Tree { return &Tree{known: true} }

// Known reports whether the tree has digests.
func (t *Tree) Known() bool { return t.known }

// Put records that batch seq changes a key's version hash from old to now (0: absent). It takes constant
// time, and allocates only for a chunk's first key and during a scan.
func (t *Tree) Put(b hashring.BucketID, hash, old, now, seq uint64) {
	leaf := LeafOf(hash)
	if t.scan != nil && t.scan.wants(leaf) {
		t.scan.note(leaf, fresh{b, hash, now, seq})
		if !t.known {
			return // the old version is not in the sums yet
		}
	}
	t.change(leaf, EntryHash(b, hash, old), EntryHash(b, hash, now), old != 0, now != 0)
}

func (t *Tree) change(leaf uint16, old, now uint64, had, has bool) {
	c := t.chunk(leaf)
	d := Digest{c.sums[leaf%fanout], c.keys[leaf%fanout]}
	at := [...]*Digest{&d, &t.nodes[1+fanout+leaf/fanout], &t.nodes[1+leaf/(fanout*fanout)], &t.nodes[0]}
	for _, n := range at {
		if has {
			n.add(now)
		}
		if had {
			n.drop(old)
		}
	}
	c.sums[leaf%fanout], c.keys[leaf%fanout] = d.Sum, d.Keys
}

func (t *Tree) chunk(leaf uint16) *chunk {
	c := t.leaves[leaf/fanout]
	if c == nil {
		c = &chunk{}
		t.leaves[leaf/fanout] = c
	}
	return c
}

// fill sets a leaf that was empty.
func (t *Tree) fill(leaf uint16, d Digest) {
	if d == (Digest{}) {
		return
	}
	c := t.chunk(leaf)
	c.sums[leaf%fanout], c.keys[leaf%fanout] = d.Sum, d.Keys
	for _, n := range [...]*Digest{&t.nodes[1+fanout+leaf/fanout], &t.nodes[1+leaf/(fanout*fanout)], &t.nodes[0]} {
		n.Sum, n.Keys = n.Sum+d.Sum, n.Keys+d.Keys
	}
}

// Root returns the digest of all keys.
func (t *Tree) Root() Digest { return t.nodes[0] }

// Leaf returns the digest of one leaf.
func (t *Tree) Leaf(leaf uint16) Digest {
	if c := t.leaves[leaf/fanout]; c != nil {
		return Digest{c.sums[leaf%fanout], c.keys[leaf%fanout]}
	}
	return Digest{}
}

// Node returns the digest of a node. Levels run from 0 to LeafTier, and nodes are numbered from the left.
func (t *Tree) Node(level int, node uint16) Digest {
	switch level {
	case 0:
		return t.nodes[0]
	case 1:
		return t.nodes[1+node]
	case 2:
		return t.nodes[1+fanout+node]
	}
	return t.Leaf(node)
}

// width returns the number of nodes in a level.
func width(level int) int { return 1 << (4 * level) }

// children lists the nodes below the given ones.
func children(nodes []uint16) []uint16 {
	out := make([]uint16, 0, len(nodes)*fanout)
	for _, n := range nodes {
		for i := range uint16(fanout) {
			out = append(out, n*fanout+i)
		}
	}
	return out
}

// Diff lists the leaves in which two known trees differ, in order.
func Diff(a, b *Tree) []uint16 {
	nodes := []uint16{0}
	for level := 0; ; level++ {
		rest := nodes[:0]
		for _, n := range nodes {
			if a.Node(level, n) != b.Node(level, n) {
				rest = append(rest, n)
			}
		}
		if level == LeafTier {
			return rest
		}
		nodes = children(rest)
	}
}

// String shows the key counts of the root and its children.
func (t *Tree) String() string {
	if !t.known {
		return fmt.Sprintf("unknown, read up to leaf %d", t.scan.from)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%d keys |", t.Root().Keys)
	for i := range uint16(fanout) {
		fmt.Fprintf(&b, " %d", t.Node(1, i).Keys)
	}
	return b.String()
}

// leafSet is a set of leaves.
type leafSet [Leaves / 64]uint64

func (s *leafSet) add(leaf uint16)    { s[leaf/64] |= 1 << (leaf % 64) }
func (s *leafSet) remove(leaf uint16) { s[leaf/64] &^= 1 << (leaf % 64) }

func (s *leafSet) len() (n int) {
	for _, w := range s {
		n += bits.OnesCount64(w)
	}
	return n
}

// next returns the first member at or after leaf.
func (s *leafSet) next(leaf uint16) (uint16, bool) {
	for ; leaf < Leaves; leaf++ {
		if w := s[leaf/64] >> (leaf % 64); w != 0 {
			return leaf + uint16(bits.TrailingZeros64(w)), true
		}
		leaf |= 63
	}
	return 0, false
}
