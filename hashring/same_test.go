package hashring

import (
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// An incrementally built ring equals one built from scratch, even if it skips states, and reports
// unchanged partitions correctly.
func TestNextRing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := newHistoryWith(t, rapid.Bool().Draw(t, "strong"))
		r := NewRing(h.s)
		for step := range rapid.IntRange(1, 40).Draw(t, "steps") {
			h.step(t, uint64(step)*3+100)
			if rapid.IntRange(0, 3).Draw(t, "gather") == 0 {
				continue
			}
			s := h.s
			if rapid.Bool().Draw(t, "from afar") { // new memory throughout
				s = h.twin
			}
			next := r.Next(s)
			compareRings(t, next, NewRing(s))
			if next.Version > r.Version {
				compareKept(t, r, next)
			}
			r = next
		}
	})
}

func compareRings(t *rapid.T, got, want *Ring) {
	if !reflect.DeepEqual(got.stores, want.stores) || !reflect.DeepEqual(got.nodes, want.nodes) ||
		!reflect.DeepEqual(got.buckets, want.buckets) ||
		!reflect.DeepEqual(got.ids, want.ids) || !reflect.DeepEqual(got.joint, want.joint) {
		t.Fatalf("lookups of ring %d differ:\n%s", got.Version, got.Picture())
	}
	for p := range uint32(len(want.Partitions)) {
		if !reflect.DeepEqual(got.roleTables[p], want.roleTables[p]) {
			t.Fatalf("p%d of ring %d: %+v, want %+v", p, got.Version, got.roleTables[p], want.roleTables[p])
		}
		for n := range MaxReplicas {
			if !slices.Equal(got.Fallbacks(p, n), want.Fallbacks(p, n)) {
				t.Fatalf("p%d: other fallbacks", p)
			}
		}
	}
}

func compareKept(t *rapid.T, old, now *Ring) {
	for p := range now.Partitions {
		same := reflect.DeepEqual(old.Partitions[p], now.Partitions[p]) && reflect.DeepEqual(old.roleTables[p], now.roleTables[p])
		if kept := now.Kept(uint32(p), old); kept && !same || same && !kept && now.KeptStores(old) {
			t.Fatalf("p%d between %d and %d: same %t, kept %t", p, old.Version, now.Version, same, kept)
		}
	}
	if reflect.DeepEqual(old.Stores, now.Stores) != now.KeptStores(old) ||
		(reflect.DeepEqual(old.Buckets, now.Buckets) && old.Resizing == now.Resizing) != now.KeptBuckets(old) {
		t.Fatalf("between %d and %d: stores kept %t, buckets kept %t", old.Version, now.Version, now.KeptStores(old), now.KeptBuckets(old))
	}
}

// same must detect a change in any field, because nodes skip partitions that compare equal.
func TestSameSeesEveryMember(t *testing.T) {
	whole := func() *Partition {
		p := &Partition{}
		fillIn(reflect.ValueOf(p).Elem())
		return p
	}
	if !whole().same(whole()) || !(&Partition{}).same(&Partition{}) {
		t.Fatal("a partition is not the same as its copy")
	}
	for i := range reflect.TypeFor[Partition]().NumField() {
		changeEach(t, reflect.TypeFor[Partition]().Field(i).Name, func() (*Partition, reflect.Value) {
			p := whole()
			return p, reflect.ValueOf(p).Elem().Field(i)
		}, whole())
	}
}

// changeEach makes one change after the other in the value that at gives of a new partition.
func changeEach(t *testing.T, name string, at func() (*Partition, reflect.Value), was *Partition) {
	p, v := at()
	v.SetZero()
	if p.same(was) || was.same(p) {
		t.Errorf("%s may become empty unseen", name)
	}
	if v.Kind() == reflect.Pointer {
		for i := range v.Type().Elem().NumField() {
			changeEach(t, name+"."+v.Type().Elem().Field(i).Name, func() (*Partition, reflect.Value) {
				p, v := at()
				return p, v.Elem().Field(i)
			}, was)
		}
	}
}

// fillIn gives every member a value that is not empty.
func fillIn(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillIn(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			fillIn(v.Field(i))
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillIn(v.Index(0))
	case reflect.Array:
		fillIn(v.Index(0))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Uint8, reflect.Uint32, reflect.Uint64:
		v.SetUint(7)
	case reflect.String:
		v.SetString("x")
	case reflect.Int, reflect.Int64:
		v.SetInt(7)
	default:
		panic("a kind that no partition had: " + v.Kind().String())
	}
}

// BenchmarkFirstFallbacks is what the first write after a ring change pays in each shard.
func BenchmarkFirstFallbacks(b *testing.B) {
	var stores []Store
	for i := range 40 {
		stores = append(stores, storeOf(string(rune('a'+i%26))+string(rune('a'+i/26)), ""))
	}
	slices.SortFunc(stores, func(a, b Store) int { return a.SID.Compare(b.SID) })
	s := &State{Version: 1, Stores: stores, Partitions: Claim(4096, stores, 3)}
	r := NewRing(s)
	b.ReportAllocs()
	for b.Loop() {
		r.FallbackCache().Of(7, 3)
	}
}
