package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

func tombstone(counter uint64) *version.Object {
	return version.Write(nil, nil, version.Sibling{Dot: version.Dot{Actor: 7, Counter: counter}, Tombstone: true})
}

func expiring(ms int64) *version.Object {
	o := object(1, "value")
	o.Siblings[0].ExpiryMS = ms
	return o
}

// entriesOf returns what a query finds in partition 7, as key@rank.
func entriesOf(t *testing.T, s *Store, q step.PurgeIndexQuery) string {
	t.Helper()
	l := s.Load(step.Load{Partition: 7, Query: q})
	if l.Err != nil {
		t.Fatal(l.Err)
	}
	var out []string
	for _, e := range l.Purge {
		if !e.Context.Valid() || len(e.Context) == 0 {
			t.Errorf("the entry of %s has the context %v", e.Key, e.Context)
		}
		out = append(out, fmt.Sprintf("%s@%d", e.Key, e.Rank))
	}
	return strings.Join(out, " ")
}

func TestPurgeIndexQueries(t *testing.T) {
	s := fresh(t)
	retried := tombstone(3)
	retried.Siblings[0].Request = [16]byte{1}
	retried.Siblings[0].RetryUntilMS = 400
	commitAll(t, s, 0, &step.Batch{Records: []step.RecordWrite{
		record(7, 1, "plain", object(1, "value")),
		record(7, 1, "late", expiring(501)),
		record(7, 1, "soon", expiring(500)),
		record(7, 1, "retried", retried),
		record(7, 1, "newer", tombstone(256)),
		record(7, 1, "older", tombstone(2)),
		record(7, 2, "other", tombstone(1)),
		record(8, 1, "elsewhere", tombstone(1)),
	}})
	timed, actor := step.PurgeLane{Bucket: 1}, step.PurgeLane{Bucket: 1, Actor: 7}
	for want, q := range map[string]step.PurgeIndexQuery{
		"retried@400 soon@500 late@501 older@2 newer@256 other@1": {},
		"retried@400 soon@500": {From: step.PurgePos{PurgeLane: timed}, UptoRank: 500},
		"newer@256":            {From: step.PurgePos{PurgeLane: actor, Rank: 3}, UptoRank: step.LastRank},
	} {
		if got := entriesOf(t, s, q); got != want {
			t.Errorf("%+v: got %q, want %q", q, got, want)
		}
	}
}

// A key has one entry, also if the store writes only the last of several records.
func TestAnEntryFollowsItsRecord(t *testing.T) {
	for _, busy := range []bool{false, true} {
		s := fresh(t)
		old := expiring(100)
		commitAll(t, s, 0, &step.Batch{Records: []step.RecordWrite{record(7, 1, "k", old)}})
		batch := &step.Batch{}
		for _, o := range []*version.Object{expiring(200), object(1, "plain"), tombstone(5)} {
			w := record(7, 1, "k", o)
			w.OldSlot = step.PurgeSlotOf(old)
			w.Busy = busy
			batch.Records = append(batch.Records, w)
			old = o
		}
		commitAll(t, s, 0, batch)
		if got := entriesOf(t, s, step.PurgeIndexQuery{}); got != "k@5" {
			t.Errorf("busy %v: got %q, want k@5", busy, got)
		}

		stale := step.StaleEntry{Partition: 7, PurgePos: step.PurgeSlotOf(old).Pos(1, []byte("k"))}
		commitAll(t, s, 0, &step.Batch{Stale: []step.StaleEntry{stale}})
		if got := entriesOf(t, s, step.PurgeIndexQuery{}); got != "" {
			t.Errorf("busy %v: %q is left", busy, got)
		}
	}
}

// A record without its entry would never be purged. The scrub reports it once it is due.
func TestTheScrubFindsAMissingEntry(t *testing.T) {
	s := fresh(t)
	lacking := []step.RecordWrite{
		record(7, 1, "deleted", tombstone(1)),
		record(7, 1, "expired", expiring(500)),
		record(7, 1, "later", expiring(501)),
	}
	loss := &step.Batch{}
	for _, w := range lacking {
		loss.Stale = append(loss.Stale, step.StaleEntry{Partition: 7, PurgePos: step.PurgeSlotOf(w.Object).Pos(1, w.Key)})
	}
	intact := []step.RecordWrite{record(7, 1, "indexed", tombstone(2)), record(7, 1, "plain", object(1, "v"))}
	commitAll(t, s, 0, &step.Batch{Records: lacking}, &step.Batch{Records: intact}, loss)

	l := s.Load(step.Load{Partition: 7, Query: step.ScrubRecordsQuery{Names: map[hashring.BucketID]string{1: "b"}, DueMS: 500}})
	if l.Err != nil || len(l.Rows) != 2 || string(l.Rows[0].Key) != "deleted" || string(l.Rows[1].Key) != "expired" {
		t.Errorf("got %+v and the error %v, want the keys deleted and expired", l.Rows, l.Err)
	}
}

// A listing stops after MaxDead dead keys, and says where.
func TestAListingPassesOnlySoManyDeadKeys(t *testing.T) {
	s := fresh(t)
	commitAll(t, s, 0, &step.Batch{Records: []step.RecordWrite{
		record(7, 1, "a", tombstone(1)),
		record(7, 1, "b", expiring(500)),
		record(7, 1, "c", tombstone(2)),
		record(7, 1, "d", expiring(501)),
	}})
	q := step.RecordsQuery{Listing: step.Listing{Bucket: 1, MaxDead: 2}, LiveAtMS: 500}
	first := s.Load(step.Load{Partition: 7, Query: q})
	if len(first.Rows) != 0 || !first.More || string(first.Last.Key) != "b" {
		t.Fatalf("got %+v, want an empty slice that ends at b", first)
	}
	q.After = first.Last.Key
	second := s.Load(step.Load{Partition: 7, Query: q})
	if len(second.Rows) != 1 || second.More || string(second.Rows[0].Object.Siblings[0].Value) != "value" {
		t.Errorf("got %+v, want only d, with its value", second)
	}
}
