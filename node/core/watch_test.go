package core

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// watchWorld has one partition, whose source and watcher are node a.
type watchWorld struct {
	*strongWorld
	a   *wnode
	req step.WatchRequest
}

func newWatchWorld(t *testing.T, prefix []byte) *watchWorld {
	w := &watchWorld{strongWorld: newExpiryWorld(t, 1), req: step.WatchRequest{ID: 1, Bucket: 5, Prefix: prefix}}
	w.a = w.node("a")
	for !w.pull().Synced {
	}
	w.run(time.Second)
	return w
}

// pull does what a port does.
func (w *watchWorld) pull() *step.Changes {
	req := w.req
	r := w.do(w.a, &step.Request{Request: protocol.Request{Op: protocol.OpWatch, Bucket: "s", Timeout: 5 * time.Second}, Watch: &req})
	if r.Code != protocol.OK {
		w.t.Fatalf("the pull got %v, want OK", r.Code)
	}
	for _, u := range r.Changes.Updates {
		w.req.From = []step.Position{u.To}
	}
	return r.Changes
}

func (w *watchWorld) expectKey(key string) {
	w.t.Helper()
	for _, u := range w.pull().Updates {
		if len(u.Rows) == 1 && string(u.Rows[0].Key) == key {
			return
		}
	}
	w.t.Errorf("%s was not reported", key)
}

// shareMemory makes the shard one of so many, among which a node's budgets are divided. It still has the only partition.
func (w *watchWorld) shareMemory(shards int) { w.a.core.kernel.Config().Shards = shards }

func TestAPollThatMayNotWaitIsRepeated(t *testing.T) {
	w := newWatchWorld(t, nil)
	w.shareMemory(1 << 30) // no poll may wait
	refused := 0
	w.onStep = func(_ *wnode, r *step.Ready) {
		for _, out := range r.Now {
			if m := out.Message; m != nil && m.Kind() == step.MsgPollReply && step.RefusalOf(m) == quorum.ReasonOverloaded {
				refused++
			}
		}
	}
	for range 2 {
		w.askKey(step.Request{Request: protocol.Request{Op: protocol.OpPut}})
		w.expectKey("k")
		before := refused
		w.run(100 * time.Millisecond)
		if refused == before {
			t.Error("a poll waits beyond the limit")
		}
	}
}

func TestAWatchThatIsDroppedForMemoryMissesNothing(t *testing.T) {
	w := newWatchWorld(t, nil)
	w.shareMemory(100 << 20) // a poll may wait, but no change may stay unpulled
	w.askKey(step.Request{Request: protocol.Request{Op: protocol.OpPut}})
	w.run(time.Second)
	if left := w.a.core.watches.Len(); left != 0 {
		t.Errorf("%d watches are left, want none", left)
	}
	w.shareMemory(1)
	w.expectKey("k") // the pull begins it again
}
