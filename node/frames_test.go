package node

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/socket"
	"github.com/quoratedb/quorate/node/frames"
	"github.com/quoratedb/quorate/node/loop"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// answered collects the replies of requests that were handed over together.
type answered []protocol.Code

func (*answered) Request() *step.Request { return &step.Request{} }

func (a *answered) Reply(r *step.Reply) { *a = append(*a, r.Code) }

// Requests submitted together enter the mailbox together, as far as they fit. The rest are refused, as are
// all requests for a late shard.
func TestSubmitTogether(t *testing.T) {
	r := &router{loop: loop.New(socket.NoPoller(), nil)}
	for range 2 {
		r.shards = append(r.shards, &shard{mailbox: newQueue[step.Event](func() {})})
	}
	requests := func(n int, w frames.Waiter) (out []*step.Request) {
		for i := range n {
			out = append(out, &step.Request{
				Request: protocol.Request{Op: protocol.OpPut, Bucket: hashring.DefaultBucket, Key: []byte{byte(i)}},
				Waiter:  w,
			})
		}
		return out
	}
	var got answered
	b := backend{&Node{router: r}}
	b.Submit(nil, requests(3*submitMax+1, &got)) // without a ring all belong to the first shard
	if n := len(r.shards[0].mailbox.take(nil)); n != 3*submitMax+1 || len(got) != 0 {
		t.Errorf("%d requests and %v", n, got)
	}
	for range maxMailbox - 2 {
		r.shards[0].mailbox.put(step.Confirmed{}, 0)
	}
	b.Submit(nil, requests(5, &got))
	if len(got) != 3 || got[0] != protocol.Overloaded || len(r.shards[0].mailbox.take(nil)) != maxMailbox {
		t.Errorf("got the refusals %v, want 3, the first Overloaded, and a full mailbox", got)
	}
	got = nil
	r.shards[0].mailbox.until.Store(int64(time.Hour))
	b.Submit(nil, requests(5, &got))
	if len(got) != 5 || len(r.shards[0].mailbox.take(nil)) != 0 {
		t.Errorf("a late shard takes more: %v", got)
	}
}
