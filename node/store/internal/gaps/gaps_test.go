package gaps

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/comparer"
	"github.com/syndtr/goleveldb/leveldb/iterator"
	"github.com/syndtr/goleveldb/leveldb/memdb"
	"github.com/syndtr/goleveldb/leveldb/util"
	"pgregory.net/rapid"
)

// database is a set of keys with its gaps. Every move counts as slow.
type database struct {
	gaps *Set
	keys map[string]bool
	read []util.Range // the pieces that were opened
}

func newDatabase() *database { return &database{gaps: New(0, 1), keys: map[string]bool{}} }

// write puts or deletes a key, and calls meanwhile just before that takes effect.
func (d *database) write(key string, put bool, meanwhile func()) {
	var b leveldb.Batch
	if put {
		b.Put([]byte(key), nil)
	} else {
		b.Delete([]byte(key))
	}
	_ = d.gaps.Write(&b, func(*leveldb.Batch) error {
		meanwhile()
		d.keys[key] = put
		return nil
	})
}

// list takes a snapshot, and returns an iterator over it with the keys that it must yield. It calls meanwhile before the
// iterator is made.
func (d *database) list(start, limit string, reverse bool, meanwhile func()) (it *Iterator, want []string) {
	mark := d.gaps.Mark()
	snapshot := memdb.New(comparer.DefaultComparer, 0)
	for key, exists := range d.keys {
		if !exists {
			continue
		}
		_ = snapshot.Put([]byte(key), nil)
		if key >= start && key < limit {
			want = append(want, key)
		}
	}
	slices.Sort(want)
	if reverse {
		slices.Reverse(want)
	}
	meanwhile()
	open := func(r *util.Range) iterator.Iterator {
		d.read = append(d.read, *r)
		return snapshot.NewIterator(r)
	}
	return mark.NewIterator(util.Range{Start: []byte(start), Limit: []byte(limit)}, reverse, open), want
}

func keysOf(it *Iterator) (keys []string) {
	defer it.Release()
	for it.Next() {
		keys = append(keys, string(it.Key()))
	}
	return keys
}

func nothing() {}

// However writes, snapshots and iterators interleave, an iterator yields exactly the keys of its snapshot.
func TestGapsHideNoKey(t *testing.T) {
	keys := rapid.StringOfN(rapid.RuneFrom([]rune("ab\x00")), 1, 2, -1)
	rapid.Check(t, func(t *rapid.T) {
		d := newDatabase()
		var unfinished []func()
		var act func(depth int, writing bool)
		act = func(depth int, writing bool) {
			nested := func(writing bool) func() {
				return func() {
					for range rapid.IntRange(0, depth).Draw(t, "nested") {
						act(depth-1, writing)
					}
				}
			}
			if !writing && rapid.Bool().Draw(t, "write") {
				d.write(keys.Draw(t, "key"), rapid.Bool().Draw(t, "put"), nested(true))
				return
			}
			it, want := d.list(keys.Draw(t, "start"), keys.Draw(t, "limit")+"z", rapid.Bool().Draw(t, "reverse"), nested(writing))
			unfinished = append(unfinished, func() {
				if got := keysOf(it); !slices.Equal(got, want) {
					t.Fatalf("got %q, want %q", got, want)
				}
			})
			for len(unfinished) > rapid.IntRange(0, 1).Draw(t, "left open") {
				unfinished[0]()
				unfinished = unfinished[1:]
			}
		}
		for range 30 {
			act(2, false)
		}
	})
}

// The head of a queue is found without passing again what was deleted before it, also while new jobs arrive.
func TestAGapIsNotReadTwice(t *testing.T) {
	for _, reverse := range []bool{false, true} {
		d := newDatabase()
		d.write("q5", true, nothing)
		first, _ := d.list("q", "r", reverse, nothing)
		keysOf(first)
		d.write("q7", true, nothing)

		d.read = nil
		second, want := d.list("q", "r", reverse, nothing)
		if got := keysOf(second); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		for _, piece := range d.read {
			if !slices.Equal(piece.Limit, successor(piece.Start)) {
				t.Errorf("reverse %v: read from %q to %q, want single keys", reverse, piece.Start, piece.Limit)
			}
		}
	}
}

// A move that fails has not shown that there is no row.
func TestAFailedMoveFindsNoGap(t *testing.T) {
	s := New(0, 1)
	failed := errors.New("damaged")
	open := func(*util.Range) iterator.Iterator { return iterator.NewEmptyIterator(failed) }
	it := s.Mark().NewIterator(util.Range{Start: []byte("a"), Limit: []byte("b")}, false, open)
	if it.Next() || !errors.Is(it.Error(), failed) || len(s.gaps) != 0 {
		t.Errorf("got the error %v and %d gaps, want the failure and none", it.Error(), len(s.gaps))
	}
}

func TestTheGapsThatSaveMostAreKept(t *testing.T) {
	s := New(0, 1)
	for i := range maxGaps + 1 {
		start := []byte{'a', byte(i >> 8), byte(i)}
		s.add(gap{start: start, limit: successor(start), saves: time.Duration(i)}, 0)
	}
	if len(s.gaps) != maxGaps || s.gaps[0].saves != 1 {
		t.Errorf("got %d gaps, of which the first saves %v; want %d, without the least", len(s.gaps), s.gaps[0].saves, maxGaps)
	}
}

func putAll(s *Set, keys []string) error {
	var b leveldb.Batch
	for _, key := range keys {
		b.Put([]byte(key), nil)
	}
	return s.Write(&b, func(*leveldb.Batch) error { return nil })
}

func inAGap(gaps []gap, key string) bool {
	return slices.ContainsFunc(gaps, func(g gap) bool { return string(g.start) <= key && key < string(g.limit) })
}

// A checkpoint writes the new jobs of a drained queue from the last to the first.
func TestNewJobsLeaveTheGapOfADrainedQueue(t *testing.T) {
	s := New(DefaultSlow, 1)
	s.add(gap{start: []byte("q"), limit: []byte("r"), saves: time.Second}, 0)
	var jobs []string
	for job := 999; job >= 900; job-- {
		jobs = append(jobs, fmt.Sprint("q", job))
	}
	if err := putAll(s, jobs); err != nil {
		t.Fatal(err)
	}
	if !inAGap(s.gaps, "q100") {
		t.Error("the jobs that are done are in no gap any more")
	}
}

func TestABatchLeavesNoKeyInAGap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New(DefaultSlow, 1)
		s.add(gap{start: []byte("a"), limit: []byte("b"), saves: 2 * DefaultSlow}, 0)
		s.add(gap{start: []byte("c"), limit: []byte("d"), saves: time.Second}, 0)
		for range 3 {
			shared, before := s.gaps, fmt.Sprint(s.gaps)
			keys := rapid.SliceOf(rapid.StringMatching("[a-c]{1,3}")).Draw(t, "keys")
			if err := putAll(s, keys); err != nil {
				t.Fatal(err)
			}
			if slices.ContainsFunc(keys, func(key string) bool { return inAGap(s.gaps, key) }) {
				t.Fatalf("one of %q is in the gaps %v", keys, s.gaps)
			}
			if fmt.Sprint(shared) != before {
				t.Fatal("the gaps that an iterator holds have changed")
			}
		}
	})
}
