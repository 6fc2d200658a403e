package logdb

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/quoratedb/quorate/internal/testing/crashfs"
)

// checkAll makes a pass in the smallest slices, calls between after each, and adds up the results.
func checkAll(t *testing.T, db *DB, between func()) (all LogCheck) {
	t.Helper()
	for !all.Done {
		c, err := db.CheckLog(all.Next, 1)
		must(t, err)
		c.Bytes += all.Bytes
		c.Suspect = append(all.Suspect, c.Suspect...)
		all = c
		between()
	}
	return all
}

func TestCheckLogFindsDamageToLiveValues(t *testing.T) {
	for _, c := range []struct {
		what          string
		value, offset int
		want          []uint64
	}{
		{"a live value", 2, 0, []uint64{1}},
		{"its header", 2, -1, []uint64{1}},
		{"its key", 2, 503, []uint64{1}},
		{"a dead value", 3, 0, nil},
		{"its header", 3, -1, nil},
	} {
		fs := crashfs.New(1)
		bubble(t, fs, small(), func(t *testing.T, db *DB, m model) {
			for i := range 20 {
				must(t, m.write(db, model{key(i): value(100+i, 500)}))
			}
			must(t, errors.Join(m.write(db, model{key(3): gone}), db.Checkpoint()))
			segment, err := fs.Dir("log").ReadFile(firstSegment)
			must(t, err)
			fs.Dir("log").Flip(firstSegment, bytes.Index(segment, []byte(value(100+c.value, 500)))+c.offset, 0)
			if got := checkAll(t, db, func() {}); !slices.Equal(got.Suspect, c.want) || got.Bytes != got.Total {
				t.Errorf("%+v: got %+v", c, got)
			}
			must(t, m.write(db, model{key(2): gone}))
		})
	}
}

func TestCheckLogEndsOnABusyStore(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
		fill(t, db, m, 10, value(1, 1000))
		fill(t, db, m, 20, gone)
		must(t, errors.Join(db.Reclaim(), db.Checkpoint()))
		size, n := db.ledger.totals().size, 1000
		got := checkAll(t, db, func() {
			n++
			must(t, errors.Join(m.write(db, model{key(n): value(n, 1000)}), db.Checkpoint()))
		})
		if got.Bytes != size || got.Next.LastMoved < firstCopy {
			t.Errorf("got %+v, want a pass over the %d bytes that there were, moved ones included", got, size)
		}
	})
}

func TestValuesInARemovedSegmentAreUnchecked(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
		must(t, errors.Join(m.write(db, model{key(1): value(1, 500), key(2): value(2, 1)}), db.Checkpoint()))
		unchecked := func() (keys []string) {
			it := db.NewIterator(nil)
			defer it.Release()
			for it.Next() {
				if it.Unchecked() {
					keys = append(keys, string(it.Key()))
				}
			}
			return keys
		}
		if got := unchecked(); got != nil {
			t.Errorf("%q are unchecked although their segment is there", got)
		}
		must(t, db.ledger.remove(1, firstCopy))
		if got := unchecked(); !slices.Equal(got, []string{key(1)}) {
			t.Errorf("%q are unchecked, want the key whose value was in the log", got)
		}
		must(t, errors.Join(m.write(db, model{key(1): gone}), db.Checkpoint()))
	})
}
