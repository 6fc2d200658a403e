package strong

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// Under constant writes a follower may never hold what the primary has just announced. It is current if it trails by a
// moment, and not if it trails by seconds.
func TestCurrentUnderConstantWrites(t *testing.T) {
	const every = 10 * time.Millisecond
	for trails, want := range map[time.Duration]bool{0: true, 300 * ms: true, 900 * ms: true, 2500 * ms: false} {
		trio := newTrio(t)
		follower := trio.r[1]
		for i := range 600 {
			trio.now.Mono += every
			trio.seq++
			prev := follower.log.last()
			follower.Begin(trio.now, trio.seq)
			follower.Receive(hashring.SID{1}, &Message{
				Kind:    MsgAppend,
				Epoch:   1,
				Prev:    prev,
				Entries: []*Entry{{Epoch: 1, Index: prev.Index + 1, Kind: Barrier}},
				Commit:  prev.Index + 1 + uint64(trails/every),
			})
			follower.Finish()
			if got := follower.Current(trio.now.Mono); i >= 250 && got != want {
				t.Fatalf("a follower that trails by %v, after %d writes: got current %v, want %v", trails, i, got, want)
			}
		}
	}
}
