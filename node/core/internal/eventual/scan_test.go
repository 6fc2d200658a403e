package eventual

import (
	"fmt"
	"testing"

	"github.com/quoratedb/quorate/node/step"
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
