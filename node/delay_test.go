package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/socket"
	"github.com/quoratedb/quorate/node/loop"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// A queue becomes late when all waits exceed the target for an interval. It recovers after a short wait,
// or when it is idle.
func TestStandingQueueIsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue[int](func() {})
		var spare []int
		round := func(wait time.Duration) {
			q.put(1, 0)
			time.Sleep(wait)
			spare = q.take(spare)
		}
		round(10 * delayTarget) // one burst
		if q.late() {
			t.Fatal("late after one long wait")
		}
		round(time.Millisecond)
		for range 3 { // every wait is long: 3 * 60 ms
			round(delayTarget + 10*time.Millisecond)
		}
		if !q.late() {
			t.Fatal("not late though everything waits")
		}
		round(time.Millisecond)
		if q.late() {
			t.Fatal("late though the queue was worked off")
		}
		for range 4 {
			round(delayTarget + 10*time.Millisecond)
		}
		if !q.late() {
			t.Fatal("not late though everything waits again")
		}
		time.Sleep(delayInterval)
		if q.late() {
			t.Fatal("late for ever with nothing to measure")
		}
	})
}

// A late shard refuses requests before they have any effect.
func TestLateShardRefuses(t *testing.T) {
	late, fine := &shard{mailbox: newQueue[step.Event](func() {})}, &shard{mailbox: newQueue[step.Event](func() {})}
	late.mailbox.until.Store(int64(time.Hour))
	r := &router{loop: loop.New(socket.NoPoller(), nil), shards: []*shard{late}}
	req := &step.Request{Request: protocol.Request{Op: protocol.OpPut, Bucket: hashring.DefaultBucket, Key: []byte("k")}}
	if r.admit(nil, req) {
		t.Error("a request was admitted although its shard is late")
	}
	rep := r.do(t.Context(), nil, req)
	if rep.Code != protocol.Overloaded || rep.Outcome != protocol.NotApplied || rep.RetryAfter <= 0 {
		t.Errorf("got %+v, want Overloaded, NotApplied and a positive RetryAfter", rep)
	}
	if len(late.mailbox.items) != 0 {
		t.Error("it went into the queue")
	}
	r.shards[0] = fine
	if !r.admit(nil, req) {
		t.Error("refused by a shard that keeps up")
	}
}

// A starved processor makes every wait long. Requests are refused only if many of them wait.
func TestFewSlowRequestsAreNotShed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for requests, want := range map[int]bool{1: false, delayCrowd: true} {
			q := newMailbox(func() {})
			for range 3 {
				q.putAll(make([]step.Event, 100), maxMailbox) // from peers
				for range requests {
					q.put(&step.Request{}, 0)
				}
				time.Sleep(2 * delayInterval)
				q.take(nil)
			}
			if q.late() != want {
				t.Errorf("%d requests at a time: late is %v", requests, q.late())
			}
		}
	})
}
