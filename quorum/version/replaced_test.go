package version

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// objectsOfAKey plays writes and merges on three replicas, and returns every object that one of them has held.
func objectsOfAKey(t *rapid.T) []*Object {
	var replicas [3]*Object
	all := []*Object{nil}
	for counter := range rapid.Uint64Range(1, 5*MaxReplaced).Draw(t, "steps") {
		at := rapid.IntRange(0, len(replicas)-1).Draw(t, "at")
		other := all[len(all)-1-rapid.IntRange(0, len(all)-1).Draw(t, "age of other")]
		if rapid.IntRange(0, 3).Draw(t, "op") == 0 && other != nil {
			replicas[at] = Join(replicas[at], other)
		} else {
			s := Sibling{Dot: Dot{Actor(at + 1), counter + 1}, Request: RequestID{byte(counter + 1)}}
			s.RetryUntilMS = rapid.Int64Range(0, 9).Draw(t, "until")
			var seen Vector
			if other != nil {
				seen = other.Context
			}
			replicas[at] = Write(replicas[at], seen, s)
		}
		all = append(all, replicas[at])
	}
	return all
}

func TestJoinOfReplacedWritesIsASemilattice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		objects := rapid.SampledFrom(objectsOfAKey(t)[1:])
		a := objects.Draw(t, "a")
		b := objects.Draw(t, "b")
		c := objects.Draw(t, "c")
		equal := func(law string, x, y *Object) {
			if !x.Valid() || !Same(x, y) || !slices.Equal(x.Replaced, y.Replaced) {
				t.Fatalf("not %s: %v remembers %v, %v remembers %v", law, x, x.Replaced, y, y.Replaced)
			}
		}
		ab := Join(a, b)
		equal("commutative", ab, Join(b, a))
		equal("associative", Join(ab, c), Join(a, Join(b, c)))
		equal("idempotent", Join(ab, a), ab)
		for _, s := range a.Siblings {
			_, known := ab.Attempt(s.Request)
			if s.RetryUntilMS != 0 && !known && len(ab.Replaced) < MaxReplaced {
				t.Fatalf("%v has forgotten %v, although it has room", ab, s.Dot)
			}
		}
		if ab.Hash() != ab.Forget(9).Hash() {
			t.Fatalf("the hash of %v depends on what it remembers", ab)
		}
	})
}
