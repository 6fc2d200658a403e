package core

import (
	"bytes"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"testing"
	"time"
)

// A repeat writes the kept value if it is recent, and never writes anything else.
func TestARepeatStandsForTheKeptForward(t *testing.T) {
	w := newWorld(t, "abcde", 1)
	c := w.node("a").core
	whole := &step.Request{Op: protocol.OpPut, Bucket: "strict", Key: []byte("k"), Value: bytes.Repeat([]byte("v"), leastKept), ID: [16]byte{1}}
	send := func(r *step.Request, isRepeat bool, echoAge time.Duration) string {
		m := step.Message{Kind: step.MsgForward, From: sidOf("d"), ID: 1, RingVersion: w.ring.Version, Epoch: 5, Same: isRepeat, Request: r,
			Timeout: protocol.DefaultDeadline, Echo: step.Echo{c.cfg.Boot, w.now - echoAge}}
		ready := c.Step(step.Now{Mono: w.now}, []step.Event{{Message: &m}})
		for _, out := range ready.Now {
			if out.Message.Kind == step.MsgForwarded {
				return out.Message.Reason.String()
			}
		}
		return "taken"
	}
	lateForward := func() string { return send(whole, false, forwardFor+1) }
	repeat := func(echoAge time.Duration) string { return send(withoutValues(whole), true, echoAge) }

	w.expect("a repeat of nothing", repeat(0), "late")
	lateForward()
	w.expect("a late repeat", repeat(forwardFor+1), "late")
	lateForward()
	c.requests.kept.expire(w.now + keptFor)
	w.expect("a repeat of what has expired", repeat(0), "late")
	lateForward()
	w.expect("a recent repeat", repeat(forwardFor), "taken")
	bucket, _ := w.ring.Bucket("strict")
	o, _, _ := c.record(0, bucket.ID, whole.Key)
	if o == nil || !bytes.Equal(o.Siblings[0].Value, whole.Value) {
		t.Errorf("the owner holds %v, want the kept value", o)
	}
	if c.requests.kept.bytes != 0 {
		t.Errorf("%d bytes are still kept", c.requests.kept.bytes)
	}
}

func TestKeptForwardsAreBounded(t *testing.T) {
	for _, size := range []int{leastKept, protocol.MaxValue} {
		var kept keptForwards
		r := &step.Request{Op: protocol.OpPut, Value: make([]byte, size)}
		for id := range uint64(maxKept + 1) {
			kept.keep(&step.Message{ID: id, Request: r}, 0)
		}
		if want := min(maxKept, maxKeptBytes/size); len(kept.byID) != want {
			t.Errorf("%d values of %d bytes are kept, want %d", len(kept.byID), size, want)
		}
	}
}
