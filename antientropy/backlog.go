package antientropy

// maxBacklog is about four changes for each partition of a usual ring.
const maxBacklog = 1024

// Backlog holds back the changes of some trees until there are many, or one of the trees is used. A change by itself waits
// for several misses of the processor's cache, and in a loop those overlap.
//
// Reading one of its trees may write to all of them, so they belong to one goroutine. The zero value is empty, and must not
// be copied once it has trees.
type Backlog struct {
	changes []treeChange
}

type treeChange struct {
	tree       *Tree
	leaf       uint16
	difference Digest
}

// EmptyTree returns the tree of an empty partition, whose changes may go through b.
func (b *Backlog) EmptyTree() *Tree { return &Tree{backlog: b} }

// Add is Tree.Add for a tree that b has made, or a clone of one.
func (b *Backlog) Add(t *Tree, leaf uint16, difference Digest) {
	b.changes = append(b.changes, treeChange{t, leaf, difference})
	if len(b.changes) == maxBacklog {
		b.apply()
	}
}

// apply brings the trees up to date. b may be nil.
func (b *Backlog) apply() {
	if b == nil || len(b.changes) == 0 {
		return
	}
	for _, c := range b.changes {
		c.tree.add(c.leaf, c.difference)
	}
	clear(b.changes)
	b.changes = b.changes[:0]
}
