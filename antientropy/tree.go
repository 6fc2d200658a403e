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
// equal digests are in sync under that node. Both numbers wrap around, so a Digest can also be the difference of two.
type Digest struct {
	Sum  uint64
	Keys uint32
}

// DigestOf returns the digest of one key, from the arguments of EntryHash. That of an absent key is zero.
func DigestOf(b hashring.BucketID, hash, versionHash uint64) Digest {
	if versionHash == 0 {
		return Digest{}
	}
	return Digest{Sum: EntryHash(b, hash, versionHash), Keys: 1}
}

// Plus returns the digest of the keys of both.
func (d Digest) Plus(o Digest) Digest { return Digest{d.Sum + o.Sum, d.Keys + o.Keys} }

// Minus returns the difference that leads from o to d.
func (d Digest) Minus(o Digest) Digest { return Digest{d.Sum - o.Sum, d.Keys - o.Keys} }

// Tree is the hash tree over a replica's keys in one partition, for the buckets with one n. The caller
// passes every staged change to Add. Leaves are allocated on demand in chunks of 16, so a tree takes
// between 7 and 55 KiB.
type Tree struct {
	backlog *Backlog                    // may hold changes that the other fields lack; nil: there is none
	nodes   [1 + fanout + chunks]Digest // root, level 1, level 2
	leaves  [chunks]*chunk
}

type chunk struct {
	sums [fanout]uint64
	keys [fanout]uint32
}

// EmptyTree returns the tree of an empty partition.
func EmptyTree() *Tree { return &Tree{} }

// Clone returns a copy that shares only its Backlog with t.
func (t *Tree) Clone() *Tree {
	t.backlog.apply()
	out := &Tree{backlog: t.backlog, nodes: t.nodes}
	for i, c := range t.leaves {
		if c != nil {
			out.leaves[i] = new(*c)
		}
	}
	return out
}

// Add adds a difference to a leaf and the nodes above it. It takes constant time, and allocates only for a chunk's
// first key.
func (t *Tree) Add(leaf uint16, difference Digest) {
	t.backlog.apply()
	t.add(leaf, difference)
}

func (t *Tree) add(leaf uint16, difference Digest) {
	c, i := t.chunk(leaf), leaf%fanout
	c.sums[i] += difference.Sum
	c.keys[i] += difference.Keys
	if int32(c.keys[i]) < 0 {
		assert.Fail("D5", "key removed from an empty leaf")
	}
	for _, node := range [...]*Digest{&t.nodes[1+fanout+leaf/fanout], &t.nodes[1+leaf/(fanout*fanout)], &t.nodes[0]} {
		*node = node.Plus(difference)
	}
}

func (t *Tree) chunk(leaf uint16) *chunk {
	c := t.leaves[leaf/fanout]
	if c == nil {
		c = &chunk{}
		t.leaves[leaf/fanout] = c
	}
	return c
}

// Root returns the digest of all keys.
func (t *Tree) Root() Digest { return t.Node(0, 0) }

// Leaf returns the digest of one leaf.
func (t *Tree) Leaf(leaf uint16) Digest {
	t.backlog.apply()
	if c := t.leaves[leaf/fanout]; c != nil {
		return Digest{c.sums[leaf%fanout], c.keys[leaf%fanout]}
	}
	return Digest{}
}

// Node returns the digest of a node. Levels run from 0 to LeafTier, and nodes are numbered from the left.
func (t *Tree) Node(level int, node uint16) Digest {
	t.backlog.apply()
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

// Diff lists the leaves in which two trees differ, in order.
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
