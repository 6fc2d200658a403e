package eventual

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// Each owner's slice is within the limit, but they have missed different writes. No decoder would take all their keys.
func TestAgreedSliceIsBounded(t *testing.T) {
	key := func(i int) []byte { return fmt.Appendf(nil, "%06d", i) }
	for _, keys := range []int{step.MaxSliceKeys, step.MaxSliceKeys + 1} {
		replies := []*step.Slice{{}, {}}
		for i := range keys {
			replies[i%2].Rows = append(replies[i%2].Rows, step.Row{Key: key(i)})
		}
		got := agreed(replies)
		wantMore := keys > step.MaxSliceKeys
		wrongEnd := wantMore && string(got.End) != string(key(step.MaxSliceKeys-1))
		if len(got.Rows) != step.MaxSliceKeys || got.More != wantMore || wrongEnd {
			t.Errorf("%d keys: got %d rows up to %q, and More is %v", keys, len(got.Rows), got.End, got.More)
		}
	}
}

// R1: a slice keeps a value only if all owners have that version, and ends where the first of theirs does.
func TestAgreed(t *testing.T) {
	value := &version.Object{}
	row := func(key string, fingerprint uint64, o *version.Object) step.Row {
		return step.Row{Key: []byte(key), Gen: fingerprint, Object: o}
	}
	got := agreed([]*step.Slice{
		{
			Rows:    []step.Row{row("a", 1, nil), row("b", 2, nil), row("d", 5, nil), row("e", 6, nil), row("f", 7, nil)},
			Missing: []uint32{1, 4},
		},
		{
			Rows:    []step.Row{row("a", 1, value), row("b", 3, value), row("c", 4, value), row("e", 6, value)},
			Missing: []uint32{0, 4},
			End:     []byte("e"),
			More:    true,
			Walked:  4,
		},
	})
	want := &step.Slice{Rows: []step.Row{row("a", 1, value), row("b", 2, nil), row("c", 4, nil), row("d", 5, nil), row("e", 6, value)},
		Missing: []uint32{0, 1, 4}, End: []byte("e"), More: true, Walked: 4}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the agreed slice is wrong: %+v", got)
	}
}
