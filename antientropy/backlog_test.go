package antientropy

import (
	"testing"

	"pgregory.net/rapid"
)

// Whichever way a tree is looked at, it has the changes that went through its backlog.
func TestABacklogIsInvisible(t *testing.T) {
	looks := []func(tree *Tree, leaf uint16) Digest{
		func(tree *Tree, _ uint16) Digest { return tree.Root() },
		func(tree *Tree, leaf uint16) Digest { return tree.Leaf(leaf) },
		func(tree *Tree, leaf uint16) Digest { return tree.Node(2, leaf/fanout) },
		func(tree *Tree, leaf uint16) Digest { return tree.Clone().Leaf(leaf) },
		func(tree *Tree, leaf uint16) Digest {
			tree.Add(leaf, Digest{}.Minus(Digest{Sum: 1, Keys: 1})) // the key may be in the backlog
			return tree.Root()
		},
	}
	rapid.Check(t, func(t *rapid.T) {
		var backlog Backlog
		first := backlog.EmptyTree()
		held := [...]*Tree{first, first.Clone()}
		direct := [...]*Tree{EmptyTree(), EmptyTree()}
		for range 20 {
			which := rapid.IntRange(0, 1).Draw(t, "tree")
			leaf := rapid.Uint16Range(0, Leaves-1).Draw(t, "leaf")
			for i := range rapid.SampledFrom([]int{1, 3, maxBacklog + 1}).Draw(t, "changes") {
				added := Digest{Sum: uint64(i) + 7, Keys: 1}
				backlog.Add(held[(which+i)%2], leaf, added)
				direct[(which+i)%2].Add(leaf, added)
			}
			if len(backlog.changes) >= maxBacklog {
				t.Fatalf("the backlog has %d changes", len(backlog.changes))
			}
			look := looks[rapid.IntRange(0, len(looks)-1).Draw(t, "look")]
			if got, want := look(held[which], leaf), look(direct[which], leaf); got != want {
				t.Fatalf("got %+v, want %+v", got, want)
			}
		}
	})
}
