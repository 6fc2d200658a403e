package backup

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/snapshot"
)

func idOfDay(day int) string { return fmt.Sprintf("202601%02d-000000.000", day) }

// writeDays writes one backup a day, from day 1. Each is "CLUSTER BUCKET...", with "?" after the cluster if it is
// incomplete. A bucket is a letter that stands for its name and a digit for its id, then "<DAY/NAME" if it was
// restored from there, and "~" if only partly.
func writeDays(t *testing.T, days []string) Store {
	s := Dir(t.TempDir())
	for i, text := range days {
		words := strings.Fields(text)
		m := &Manifest{ID: idOfDay(i + 1), Cluster: hashring.SID{text[0]}}
		for _, w := range words[1:] {
			b := snapshot.Bucket{Name: w[:1], ID: hashring.BucketID(w[1])}
			if len(w) > 2 {
				b.Restore = hashring.Restore{
					Source:      restoreSource(idOfDay(int(w[3]-'0')), w[5:6]),
					Incarnation: 1,
					Left:        uint32(len(w) - 6),
				}
			}
			m.Buckets = append(m.Buckets, Bucket{b, []*Part{{}}})
		}
		name := progressName
		if len(words[0]) == 1 {
			name, m.Finished = manifestName, time.Unix(1, 0)
		}
		if err := errors.Join(s.Put(t.Context(), path.Join(m.ID, baseName), m.encode()),
			s.Put(t.Context(), path.Join(m.ID, name), m.encode())); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// R6
func TestWhichBackupsReplaceOthers(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		days          string
		keep          int
		keepMissing   time.Duration
		current, kept string // days
	}{
		"one cluster":                  {"A a1 b2, A a1 b2, A a1 b2", 2, 0, "3", "23"},
		"a new bucket":                 {"A a1, A a1 b2", 1, 0, "2", "2"},
		"an empty replacement":         {"A a1 b2, A a1 b2, B a1, B a1", 1, 0, "24", "24"},
		"one with the same buckets":    {"A a1 b2, B a1 b2", 1, 0, "12", "12"},
		"a subset":                     {"A a1 b2, A a1 b2, A a1, A a1, A a1", 2, 0, "25", "1245"},
		"a bucket made again":          {"A a1, A a2, A a2", 1, 0, "13", "13"},
		"restored":                     {"A a1, A a1, B a1, B a1<2/a, B a1<2/a", 2, 0, "5", "45"},
		"restored just now":            {"A a1, A a1, B a1<2/a", 2, 0, "3", "23"},
		"restored twice":               {"A a1, B a1<1/a, C a1<2/a", 1, 0, "3", "3"},
		"being restored":               {"A a1, B a1<1/a~, B a1<1/a~", 1, 0, "13", "13"},
		"restored in the end":          {"A a1, B a1<1/a~, B a1<1/a", 1, 0, "3", "3"},
		"restored in part":             {"A a1 b2, B a1<1/a", 1, 0, "12", "12"},
		"restored from an older one":   {"A a1, A a1, B a1<1/a", 1, 0, "23", "23"},
		"restored under another name":  {"A a1, B b2<1/a", 1, 0, "12", "12"},
		"incomplete ones do not count": {"A? a1, A a1, A? a1, A? a1", 1, 0, "234", "234"},
		"missing, but not for long":    {"A a1 b2, A a1, A a1", 1, 2 * day, "13", "13"},
		"missing for too long":         {"A a1 b2, A a1, A a1, A a1", 1, 2 * day, "14", "4"},
		"old, but not missing":         {"A a1, A a1, A a1, A a1", 3, time.Second, "4", "234"},
	} {
		s := writeDays(t, strings.Split(c.days, ", "))
		days := func(ids []string) (text string) {
			for _, id := range slices.Sorted(slices.Values(ids)) {
				text += fmt.Sprint(timeOf(id).Day())
			}
			return text
		}
		var current []string
		all, err := Current(t.Context(), s, nil)
		for _, m := range all {
			current = append(current, m.ID)
		}
		_, pruneErr := (&Job{Store: s, Note: t.Logf}).Prune(t.Context(), c.keep, c.keepMissing)
		kept, listErr := IDs(t.Context(), s)
		if err = errors.Join(err, pruneErr, listErr); err != nil || days(current) != c.current || days(kept) != c.kept {
			t.Errorf("%s: current %s, kept %s, %v", name, days(current), days(kept), err)
		}
	}
}

// beforePut is a store that calls do once, before the first Put of a file whose name ends with suffix.
type beforePut struct {
	Store
	suffix string
	do     func()
	done   atomic.Bool
}

func (s *beforePut) Put(ctx context.Context, name string, data []byte) error {
	if strings.HasSuffix(name, s.suffix) && !s.done.Swap(true) {
		s.do()
	}
	return s.Store.Put(ctx, name, data)
}

// R7: a prune at any point of a backup leaves no complete backup without its files.
func TestPruneDuringABackup(t *testing.T) {
	r := newRig(t)
	full := func() *Manifest {
		m, err := r.job().Create(r.ctx, buckets, true)
		r.must(err)
		return m
	}
	// slow makes a full backup that has begun, and returns the function that completes it.
	slow := func() func() {
		m := full()
		r.must(errors.Join(r.store.Remove(r.ctx, path.Join(m.ID, manifestName)), r.store.Remove(r.ctx, path.Join(m.ID, progressName))))
		return func() { r.must(r.job().complete(r.ctx, m)) }
	}
	later := func() func() { return func() { full() } }
	for name, c := range map[string]struct {
		other  func() func() // begins another backup, which replaces the base
		before string        // the file before which that is completed, and the prune runs
		want   error
	}{
		"before the base is recorded": {slow, baseName, errPruned},
		"just afterwards":             {slow, progressName, nil},
		"at the end":                  {slow, manifestName, nil},
		"overtaken":                   {later, manifestName, errPruned},
		"overtaken, and saved again":  {later, progressName, errPruned},
	} {
		r.store = Dir(t.TempDir())
		full()
		j, complete := r.job(), c.other()
		j.Store = &beforePut{Store: r.store, suffix: c.before, do: func() {
			complete()
			_, err := r.job().Prune(r.ctx, 1, 0)
			r.must(err)
		}}
		if _, err := j.Create(r.ctx, buckets, false); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
		r.create(0)
		r.checkAll()
	}
}

// checkAll reads every complete backup.
func (r *rig) checkAll() {
	r.Helper()
	ids, err := IDs(r.ctx, r.store)
	r.must(err)
	for _, id := range ids {
		m, err := Load(r.ctx, r.store, id)
		r.must(err)
		for i := 0; i < len(m.Buckets) && m.Complete(); i++ {
			_, err := r.job().Check(r.ctx, &m.Buckets[i])
			r.must(err)
		}
	}
}
