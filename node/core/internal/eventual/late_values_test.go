package eventual

import (
	"testing"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

func TestKeptForwardsAreBounded(t *testing.T) {
	const maxKeptBytes = 16 << 20
	for _, size := range []int{LeastKept, protocol.MaxValue} {
		var kept keptForwards
		r := &step.Request{Request: protocol.Request{Op: protocol.OpPut, Value: make([]byte, size)}}
		for id := range uint64(maxKept + 1) {
			kept.keep(&step.Forward{Header: step.Header{ID: id}, Request: r}, 0, maxKeptBytes)
		}
		if want := min(maxKept, maxKeptBytes/size); len(kept.byID) != want {
			t.Errorf("%d values of %d bytes are kept, want %d", len(kept.byID), size, want)
		}
	}
}
