package scrub

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
)

const bucket = 3

// versions maps the keys, which are one byte, to their versions.
type versions map[byte]uint64

func (v versions) record(key byte) step.ScrubbedRecord {
	record := step.ScrubbedRecord{Bucket: bucket, Hash: uint64(key%5*(key+1)) + uint64(key)*step.Leaves, Version: v[key]}
	if record.Version != 0 {
		record.Totals = step.Totals{Keys: 1, Bytes: record.Version}
	}
	return record
}

func (v versions) write(r *recount, key byte, version uint64) {
	old := v.record(key)
	v[key] = version
	if version == 0 {
		delete(v, key)
	}
	now := v.record(key)
	r.OnChange([]byte{key}, now, step.TallyWrite{
		Leaf:   step.LeafOf(now.Hash),
		Digest: antientropy.DigestOf(bucket, now.Hash, version).Minus(antientropy.DigestOf(bucket, now.Hash, old.Version)),
		Totals: now.Totals.Minus(old.Totals),
	})
}

// slice reads at most three records after the recount's cursor, in its order.
func (v versions) slice(r *recount) (records []step.ScrubbedRecord, last antientropy.Pos, more bool) {
	var places []antientropy.Pos
	for key := range v {
		at := antientropy.Pos{Bucket: bucket, Key: []byte{key}}
		if r.byLeaf {
			at.Leaf = step.LeafOf(v.record(key).Hash)
		}
		if at.Compare(r.cursor) > 0 {
			places = append(places, at)
		}
	}
	slices.SortFunc(places, antientropy.Pos.Compare)
	for _, last = range places[:min(3, len(places))] {
		records = append(records, v.record(last.Key[0]))
	}
	return records, last, len(places) > 3
}

// Keys are written before each slice is requested, before it is read and after that.
func TestRecountFollowsWrites(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r, disk := newRecount(rapid.Bool().Draw(t, "by leaf")), versions{}
		writeSome := func(most int) {
			for range rapid.IntRange(0, most).Draw(t, "writes") {
				disk.write(r, rapid.ByteRange(0, 20).Draw(t, "key"), rapid.Uint64Range(0, 4).Draw(t, "version"))
			}
		}
		writeSome(40)
		for complete := false; !complete; {
			writeSome(3)
			r.beginSlice()
			writeSome(3)
			records, last, more := disk.slice(r)
			writeSome(3)
			complete = r.endSlice(records, last, more)
		}
		atRest := newRecount(false)
		for key := range disk {
			atRest.add(new(disk.record(key)))
		}
		got, want := r.tallyOf(bucket), atRest.tallyOf(bucket)
		if !maps.Equal(got.Leaves, want.Leaves) || got.Totals != want.Totals {
			t.Fatalf("got %+v, want %+v", got, want)
		}
	})
}

func TestRecountReadsASliceAgainAfterTooManyWrites(t *testing.T) {
	r := newRecount(false)
	r.beginSlice()
	for hash := range uint64(2 * maxFresh) {
		r.OnChange([]byte("k"), step.ScrubbedRecord{Bucket: bucket, Hash: hash, Version: 1}, step.TallyWrite{})
	}
	if len(r.fresh) > maxFresh+1 {
		t.Errorf("the recount holds %d keys", len(r.fresh))
	}
	if r.endSlice(nil, antientropy.End, false) || r.cursor.Compare(antientropy.Pos{}) != 0 || len(r.tallies) > 0 {
		t.Errorf("the slice was used: cursor %v, tallies %v", r.cursor, r.tallies)
	}
}
