//go:build !race

package frames

import (
	"context"
	"testing"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

// Allocations per request on both sides: the pending request, its slab, the client's text and value, and
// the fake backend's reply.
func TestRoundTripAllocations(t *testing.T) {
	r := newRig(t, nil)
	c := r.dial(client.FramesConfig{})
	do(t, c, put("user:0000012345", make([]byte, 80)))
	q := get("user:0000012345")
	var rep protocol.Reply
	ctx := context.Background()
	if got := testing.AllocsPerRun(500, func() {
		if err := c.Do(ctx, &q, &rep); err != nil || rep.Status != 200 {
			t.Fatalf("the get returned status %d, error %v; want 200", rep.Status, err)
		}
	}); got > 7 {
		t.Errorf("a GET allocates %v times", got)
	}
}
