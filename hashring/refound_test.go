package hashring

import (
	"errors"
	"slices"
	"testing"
)

// refoundable is a ring of one partition of a, b, c and one of c, d, e (and so on around),
// with purge clocks and a strong bucket.
func refoundable(t *testing.T) *State {
	t.Helper()
	s := namedRing(t, 5, 3, 0, "a", "b", "c", "d", "e")
	for i := range s.Stores {
		s.Stores[i].Boot = 5
	}
	lists := [][]string{{"a", "b", "c"}, {"b", "c", "d"}, {"c", "d", "e"}, {"d", "e", "a"}, {"e", "a", "b"}}
	s.editPartitions()
	for p, names := range lists {
		s.Partitions[p].Replicas = nil
		for _, name := range names {
			s.Partitions[p].Replicas = append(s.Partitions[p].Replicas, sidOf(name))
		}
		s.Partitions[p].Purge = &Purge{Generation: 3, Clock: Clock{{Actor: 1, Counter: 5}}, TimeMS: 1000}
	}
	s = must(t, s, Command{Kind: KindCreateBucket, CreateBucket: &Bucket{Name: "strong", Mode: Strong}})
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	return s
}

// refound restores some stores, newest first, and marks others as away. All but the latter have logs, and
// the last store's is the most up-to-date.
func refound(t *testing.T, s *State, taken, away []SID) *State {
	t.Helper()
	r := &Refound{Away: away, Logs: func(p int) (out []SID) {
		for _, sid := range s.Partitions[p].Strong.Members() {
			if !slices.Contains(away, sid) {
				out = append(out, sid)
			}
		}
		slices.SortFunc(out, func(a, b SID) int { return b.Compare(a) })
		return out
	}}
	for _, sid := range taken {
		r.Copies = append(r.Copies, Copy{SID: sid, Boot: 7, Nonce: 77})
	}
	next, err := s.Refounded(1000, r)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// Backups of a, b, c, d, e were made one after the other, and all were restored: e alone
// knows of no later start of its own.
func TestRefoundTakesTheNewestCopies(t *testing.T) {
	s := refoundable(t)
	next := refound(t, s, sidsOf("d", "c", "b", "a"), nil)
	if next.Version != 1000 || next.Group != 1000 || next.Feature != s.Feature {
		t.Errorf("version %d, group %d, feature level %d", next.Version, next.Group, next.Feature)
	}
	r := NewRing(next)
	for p, want := range []string{"c", "d", "e", "e", "e"} {
		part := &next.Partitions[p]
		if full := r.Filled(uint32(p), 3); !slices.Equal(full, sidsOf(want)) {
			t.Errorf("partition %d: full %v, want %s, the newest\n%s", p, full, want, next.Picture())
		}
		if part.Loss != 1000 || part.Purge.Generation != 4 || len(part.Purge.Clock) != 0 {
			t.Errorf("partition %d: loss %d, purge %+v", p, part.Loss, part.Purge)
		}
		c := part.Strong
		if len(c.Sets[0]) != 2 || c.Sets[0][0] != sidOf(want) || part.Primary != sidOf(want) || c.Recoveries != 1 ||
			!c.PossibleLoss || len(c.Lost) != 0 {
			t.Errorf("partition %d: got %+v; want 2 members with %s first and primary, one recovery, possible loss and no lost stores",
				p, c, want)
		}
	}
	st, _ := r.Store(sidOf("a"))
	if st.Boot != 8 || st.Nonce != TakenBack(77) || st.State != StoreUp {
		t.Errorf("got store %+v, want it up at boot 8 with nonce TakenBack(77)", st)
	}
	// Commands proposed before a store was restored do not apply to it.
	suspect := Command{Kind: KindSetStoreState, SetStoreState: &SetStoreState{SID: st.SID, State: StoreSuspect, Boot: 5}}
	if _, err := next.Apply(1001, suspect); !errors.Is(err, ErrStaleEpoch) {
		t.Errorf("a command from before the restore: got %v, want ErrStaleEpoch", err)
	}
	suspect.SetStoreState.Boot = 8
	must(t, next, suspect)
}

// Whatever is left, the result is a ring in which each partition has a full owner that
// answers, unless none of its owners does, and a primary that answers.
func TestRefoundOfAnything(t *testing.T) {
	s := refoundable(t)
	for i := range 3 * 3 * 3 * 3 * 3 {
		var taken, away, sound []SID
		for at, rest := 0, i; at < 5; at, rest = at+1, rest/3 {
			to := []*[]SID{&sound, &taken, &away}[rest%3]
			*to = append(*to, s.Stores[at].SID)
		}
		next := refound(t, s, taken, away)
		r := NewRing(next)
		for p := range next.Partitions {
			part := &next.Partitions[p]
			count := func(list []SID) (n int) {
				for _, sid := range part.Replicas {
					if slices.Contains(list, sid) {
						n++
					}
				}
				return n
			}
			full := r.Filled(uint32(p), 3)
			answers := slices.ContainsFunc(full, func(sid SID) bool { return !slices.Contains(away, sid) })
			most := count(sound) < 2 // a majority is away or was rolled back
			switch {
			case count(away) < 3 && !answers, count(sound) > 0 && count(taken) > 0 && slices.ContainsFunc(full, func(sid SID) bool {
				return slices.Contains(taken, sid)
			}):
				t.Fatalf("taken %v, away %v: partition %d has the full owners %v\n%s", taken, away, p, full, next.Picture())
			case (part.Loss != 0) != (most || count(taken) > 0), part.Strong.PossibleLoss != (most && count(away) < 3):
				t.Fatalf("taken %v, away %v: partition %d: loss %d, strong %+v", taken, away, p, part.Loss, part.Strong)
			case most && count(away) < 3 && slices.Contains(away, part.Primary):
				t.Fatalf("taken %v, away %v: partition %d is led by %v", taken, away, p, part.Primary)
			case count(taken) > 0 && part.Strong.Recoveries != 1: // S13
				t.Fatalf("taken %v, away %v: partition %d goes on with a copy among its members: %+v", taken, away, p, part.Strong)
			case part.Epoch < s.Partitions[p].Epoch+epochGap:
				t.Fatalf("partition %d is at epoch %d", p, part.Epoch)
			}
		}
	}
}

// A store that was away may come back, and its place may be taken.
func TestRefoundKeepsPlacesOfStoresThatAreAway(t *testing.T) {
	next := refound(t, refoundable(t), nil, sidsOf("a", "b"))
	back := next.Stores[0]
	back.Boot, back.Nonce = 6, 5
	must(t, next, Command{Kind: KindRegister, Register: &Register{Store: back, ExpectsNonce: next.Stores[0].Nonce}})
	fresh := storeOf("a", "")
	fresh.SID = sidOf("a2")
	after := must(t, next, Command{Kind: KindReplaceStore, ReplaceStore: &ReplaceStore{Old: sidOf("a"), Boot: 5, Store: fresh}})
	if part := after.Partitions[0]; part.Replicas[0] != fresh.SID || part.Loss != 1000 || after.Partitions[1].Loss != 0 {
		t.Errorf("want a2 first in p0, loss 1000 in p0 and no loss in p1; got\n%s", after.Picture())
	}
}

// D10: a bucket that is newer than the ring, or that a recovery has lost, was not deleted.
func TestDeletedBuckets(t *testing.T) {
	drop := Command{Kind: KindDeleteBucket, DeleteBucket: &DeleteBucket{"strong"}}
	s := refoundable(t)
	id, newer := s.Buckets["strong"].ID, BucketID(s.Version+1)
	recovered := refound(t, s, nil, nil)
	twice, err := recovered.Refounded(2000, &Refound{})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		s    *State
		id   BucketID
		want bool
	}{
		"exists":                      {s, id, false},
		"newer":                       {s, newer, false},
		"deleted":                     {must(t, s, drop), id, true},
		"lost":                        {recovered, newer, false},
		"lost by an earlier recovery": {twice, newer, false},
		"deleted after the recovery":  {must(t, recovered, drop), id, true},
	} {
		if got := NewRing(c.s).Deleted(c.id); got != c.want {
			t.Errorf("%s: Deleted = %v, want %v", name, got, c.want)
		}
	}
}
