package peer

import (
	"bytes"
	"testing"

	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	allocsSend    = 0 // into the outbox
	allocsReceive = 2 // a message of a replica write and its object; the bytes are shared by many
)

// Queueing a message does not allocate.
func TestSendAllocs(t *testing.T) {
	l := &link{p: &peer{t: new(Transport)}, wake: make(chan struct{}, 1)}
	m := write(sid(2), 1, 80)
	if n := testing.AllocsPerRun(200, func() {
		for range 10 {
			if l.put(m) != done {
				t.Fatal("not taken")
			}
		}
		l.p.t.Flush()
		l.buf, l.held = l.buf[:0], 0 // as the writer does
	}); n != allocsSend*10 {
		t.Errorf("sending 10 messages allocated %v times", n)
	}
}

// TestReceiveAllocs: ten messages of one read share their bytes.
func TestReceiveAllocs(t *testing.T) {
	const many = 10
	var wire []byte
	for i := range many {
		wire, _ = appendFrame(wire, write(sid(2), uint64(i), 80))
	}
	got := 0
	tr := &Transport{cfg: Config{Deliver: func(step.Message) { got++ }}}
	c := &conn{link: &link{p: &peer{t: tr}}}
	var chunks assembly
	var src bytes.Reader
	in := framing.NewReader(codec)
	n := testing.AllocsPerRun(200, func() {
		src.Reset(wire)
		used, _ := in.Fill(&src)
		if err := c.frames(in, &chunks); used != len(wire) || err != nil {
			t.Fatalf("read %d bytes (error %v), want all %d and no error", used, err, len(wire))
		}
	})
	if n > many*allocsReceive+1 || got < 200*many {
		t.Errorf("receiving %d messages allocated %v times, %d were received", many, n, got)
	}
}

// TestLargeValuesAreNotCopied: the outbox holds the value itself and counts its bytes.
func TestLargeValuesAreNotCopied(t *testing.T) {
	l := &link{p: &peer{t: new(Transport)}, wake: make(chan struct{}, 1)}
	m := write(sid(2), 1, protocol.MaxValue)
	l.putLarge(m)
	if parts := l.queue[0]; &parts[len(parts)-1][0] != &m.Object.Siblings[0].Value[0] || l.queued < protocol.MaxValue {
		t.Errorf("%d parts, counted as %d bytes", len(parts), l.queued)
	}
}
