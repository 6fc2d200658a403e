package eventual

import (
	"reflect"
	"testing"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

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
