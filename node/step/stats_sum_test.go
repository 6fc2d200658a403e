package step

import (
	"reflect"
	"testing"

	"github.com/quoratedb/quorate/hashring"
)

// Every shard statistic is included in the total, and follower lags are summed by store.
func TestStrongStatsAddUp(t *testing.T) {
	a, b := hashring.SID{1}, hashring.SID{2}
	one := StrongStats{Lags: map[hashring.SID]StrongLag{a: {Partitions: 1, Entries: 10, Snapshots: 1}}}
	v := reflect.ValueOf(&one).Elem()
	for i := range v.NumField() {
		switch f := v.Field(i); {
		case f.CanInt():
			f.SetInt(int64(i + 1))
		case f.CanUint():
			f.SetUint(uint64(i + 1))
		}
	}
	sum := StrongStats{Lags: map[hashring.SID]StrongLag{}}
	sum.add(&one)
	one.Lags = map[hashring.SID]StrongLag{a: {Entries: 5}, b: {Partitions: 2}}
	sum.add(&one)
	got := reflect.ValueOf(sum)
	for i := range v.NumField() {
		name := got.Type().Field(i).Name
		switch f := got.Field(i); {
		case f.CanInt() && f.Int() != 2*int64(i+1), f.CanUint() && f.Uint() != 2*uint64(i+1):
			t.Errorf("the sum of %s is %v, want %d", name, f, 2*(i+1))
		}
	}
	if len(sum.Lags) != 2 || sum.Lags[a] != (StrongLag{Partitions: 1, Entries: 15, Snapshots: 1}) || sum.Lags[b].Partitions != 2 {
		t.Errorf("got the lags %v, want two: a with 1 partition, 15 entries and 1 snapshot, and b with 2 partitions", sum.Lags)
	}
}
