package core

import (
	"bytes"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"testing"
	"time"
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

// pull does what a front end does.
func (w *watchWorld) pull() *step.Changes {
	req := w.req
	r := w.do(w.a, &step.Request{Op: protocol.OpWatch, Bucket: "s", Watch: &req, Timeout: 5 * time.Second})
	if r.Code != protocol.OK {
		w.t.Fatal(r.Code)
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

// A closed watch leaves its polls waiting, so the number of watches does not limit them.
func TestWaitingPollsCountTheirPrefixes(t *testing.T) {
	w := newWatchWorld(t, bytes.Repeat([]byte("p"), protocol.MaxKey))
	if got := w.a.core.feeds.waiting; got < protocol.MaxKey {
		t.Errorf("the poll counts for %d bytes", got)
	}
	w.do(w.a, &step.Request{Op: protocol.OpWatch, Bucket: "s", Watch: &step.WatchRequest{ID: 1, Close: true}})
	w.run(maxPollWait + time.Second)
	if got := w.a.core.feeds.waiting; got != 0 {
		t.Errorf("%d bytes are left", got)
	}
}

func TestAPollThatMayNotWaitIsRepeated(t *testing.T) {
	w := newWatchWorld(t, nil)
	feeds := &w.a.core.feeds
	feeds.waiting += maxWaitingBytes
	for range 2 {
		w.askKey(step.Request{Op: protocol.OpPut})
		w.expectKey("k")
		if w.run(100 * time.Millisecond); feeds.waiting != maxWaitingBytes {
			t.Errorf("%d bytes beyond the limit", feeds.waiting-maxWaitingBytes)
		}
	}
}

func TestAWatchThatIsDroppedForMemoryMissesNothing(t *testing.T) {
	w := newWatchWorld(t, nil)
	all := &w.a.core.watches
	all.bytes += maxUnpulled
	w.askKey(step.Request{Op: protocol.OpPut})
	if w.run(time.Second); len(all.byID) != 0 || all.bytes != maxUnpulled {
		t.Errorf("%d watches are left, with %d bytes", len(all.byID), all.bytes-maxUnpulled)
	}
	all.bytes -= maxUnpulled
	w.expectKey("k") // the pull begins it again
}
