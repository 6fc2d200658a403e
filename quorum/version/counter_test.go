package version

import (
	"math"
	"math/big"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// counterReplica is a replica of one counter, beside a model: the sets of increments that it has seen
// added and deleted, as bits.
type counterReplica struct {
	object         *Object
	actor          Actor
	added, deleted uint64
}

// counterHistory runs random increments, deletes, claims, restarts and merges at three replicas. It
// returns every state that a replica went through, and the increments' deltas.
func counterHistory(t *rapid.T) (states []counterReplica, deltas []int64) {
	replicas := [3]counterReplica{{actor: 1}, {actor: 2}, {actor: 3}}
	states = append(states, replicas[:]...)
	for step := range uint64(rapid.IntRange(10, 60).Draw(t, "steps")) {
		r := &replicas[rapid.IntRange(0, 2).Draw(t, "replica")]
		earlier := rapid.SampledFrom(states).Draw(t, "earlier")
		s, state := Sibling{Dot: Dot{r.actor, step + 1}, HLC: HLC(step)}, r.object.Counter()
		var seen Vector
		switch rapid.IntRange(0, 7).Draw(t, "op") {
		case 0, 1, 2:
			delta := rapid.OneOf(rapid.Int64Range(-9, 9), rapid.SampledFrom([]int64{math.MinInt64, math.MaxInt64})).Draw(t, "delta")
			s.Counter = state.Add(s.Dot, delta, 0)
			r.added, deltas = r.added|1<<len(deltas), append(deltas, delta)
		case 3:
			if earlier.object != nil {
				s.Counter, seen = state.Join(earlier.object.Counter().Deletion()), earlier.object.Context
				r.deleted |= earlier.added | earlier.deleted
			}
		case 4:
			s.Counter = state.Claim(Claim{uint64(r.actor), rapid.Int64Range(1, 9).Draw(t, "up to")})
		case 5:
			r.actor = Actor(10 + step)
		default:
			r.object, _ = ReduceLWW(Join(r.object, earlier.object))
			r.added, r.deleted = r.added|earlier.added, r.deleted|earlier.deleted
		}
		if s.Counter != nil {
			r.object = WriteCounter(r.object, seen, s)
		}
		states = append(states, *r)
	}
	return states, deltas
}

// E14: a counter is the sum of the increments that its replica has seen, less those that a delete has seen.
func TestCounterAgainstSets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		states, deltas := counterHistory(t)
		for _, r := range states {
			want, live := new(big.Int), r.added&^r.deleted
			for i, delta := range deltas {
				if live&(1<<i) != 0 {
					want.Add(want, big.NewInt(delta))
				}
			}
			sum, shown := r.object.Counter().Sum(), r.object.Live(0)
			if sum.String() != want.String() || sum.Fits() != want.IsInt64() {
				t.Fatalf("%v sums to %v, want %v", r.object, sum, want)
			}
			if r.object.IsLive(0) != (live != 0) || len(shown) != int(min(live, 1)) ||
				live != 0 && string(shown[0].Value) != want.String() {
				t.Fatalf("%v shows %v, want %v of increments %b", r.object, shown, want, live)
			}
		}
	})
}

func TestCounterJoinIsASemilattice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		states, _ := counterHistory(t)
		draw := func() *Counter { return rapid.SampledFrom(states).Draw(t, "state").object.Counter().clone() }
		a := draw()
		b := draw()
		c := draw()
		for law, sides := range map[string][2]*Counter{
			"commutative": {a.Join(b), b.Join(a)},
			"associative": {a.Join(b).Join(c), a.Join(b.Join(c))},
			"idempotent":  {a.Join(a.clone()), a},
		} {
			if !slices.Equal(sides[0].Shares, sides[1].Shares) || sides[0].Claims != sides[1].Claims {
				t.Fatalf("not %s: %v and %v", law, sides[0], sides[1])
			}
		}
		text := Context{Bucket: 1, Counter: a}.Token()
		if got, err := ParseContext(text); err != nil || !reflect.DeepEqual(got.Counter, a) {
			t.Fatalf("%v comes back from its token as %v (%v)", a, got.Counter, err)
		}
	})
}

// E14b: two claims tell every holder as much as all claims would.
func TestTwoClaimsAreEnough(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var halves [2]*Counter
		var others int64
		for range rapid.IntRange(1, 12).Draw(t, "claims") {
			k := Claim{rapid.Uint64Range(1, 4).Draw(t, "holder"), rapid.Int64Range(1, 9).Draw(t, "up to")}
			i := rapid.IntRange(0, 1).Draw(t, "half")
			halves[i] = halves[i].Claim(k)
			if k.Holder != 1 {
				others = max(others, k.UpToMS)
			}
		}
		if got := halves[0].Join(halves[1]).ClaimedByOthers(1); got != others {
			t.Fatalf("%d, want %d", got, others)
		}
	})
}

// After a purge, only an old context may tell of an actor's share. Another old context may know a later
// total, so the actor must not continue from this one.
func TestAShareIsNotContinuedFromAContext(t *testing.T) {
	early := (*Counter)(nil).Add(Dot{1, 1}, 1, 0)
	late := early.Add(Dot{1, 2}, 10, 0)
	if sum := early.Deletion().Add(Dot{1, 3}, 100, 0).Join(late.Deletion()).Sum(); sum.Low != 100 {
		t.Errorf("%v, want 100", sum)
	}
}

func FuzzDecodeCounter(f *testing.F) {
	c := (*Counter)(nil).Add(Dot{1, 1}, -5, 4).Add(Dot{2, 7}, 300, 0).Claim(Claim{3, 1000}).Claim(Claim{4, 900})
	f.Add(AppendCounter(nil, c))
	f.Add(AppendCounter(nil, c.Deletion()))
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, rest := DecodeCounter(b); c != nil && string(AppendCounter(nil, c.Join(c.clone())))+string(rest) != string(b) {
			t.Errorf("%x decodes as %v", b, c)
		}
	})
}
