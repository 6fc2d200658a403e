package core

import (
	"bytes"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/core/internal/eventual"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// A repeat writes the kept value if it is recent, and never writes anything else.
func TestARepeatStandsForTheKeptForward(t *testing.T) {
	w := newWorld(t, "abcde", 1)
	c := w.node("a").core
	whole := &step.Request{
		Request: protocol.Request{
			Op:     protocol.OpPut,
			Bucket: "strict",
			Key:    []byte("k"),
			Value:  bytes.Repeat([]byte("v"), eventual.LeastKept),
		},
		ID: [16]byte{1},
	}
	send := func(r *step.Request, isRepeat bool, echoAge time.Duration) string {
		m := &step.Forward{
			Header:  step.Header{From: sidOf("d"), ID: 1, RingVersion: w.ring.Version, Epoch: 5},
			Repeat:  isRepeat,
			Request: r,
			Timeout: protocol.DefaultDeadline,
			Echo:    step.Echo{Boot: c.kernel.Config().Boot, At: w.now - echoAge},
		}
		ready := c.Step(step.Now{Mono: w.now}, []step.Event{m})
		for _, out := range ready.Now {
			if out.Message.Kind() == step.MsgForwarded {
				return step.RefusalOf(out.Message).String()
			}
		}
		return "taken"
	}
	lateForward := func() string { return send(whole, false, eventual.ForwardFor+1) }
	repeat := func(echoAge time.Duration) string {
		return send(&step.Request{Request: protocol.Request{Op: whole.Op, Bucket: whole.Bucket, Key: whole.Key}}, true, echoAge)
	}

	w.expect("a repeat of nothing", repeat(0), "late")
	lateForward()
	w.expect("a late repeat", repeat(eventual.ForwardFor+1), "late")
	lateForward()
	w.run(eventual.KeptFor + kernel.TickEvery)
	w.expect("a repeat of what has expired", repeat(0), "late")
	lateForward()
	w.expect("a recent repeat", repeat(eventual.ForwardFor), "taken")
	bucket, _ := w.ring.Bucket("strict")
	o, _, _ := c.kernel.Records.Get(0, bucket.ID, whole.Key)
	if o == nil || !bytes.Equal(o.Siblings[0].Value, whole.Value) {
		t.Errorf("the owner holds %v, want the kept value", o)
	}
	if pending := c.eventual.Pending(); pending != nil {
		t.Errorf("something is still kept: %v", pending)
	}
}
