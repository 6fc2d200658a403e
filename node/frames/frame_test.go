package frames

import (
	"bytes"
	"testing"

	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/internal/intake"
)

// Large messages are interleaved, so they finish at about the same time, and they arrive intact.
func TestLargeMessagesTakeTurns(t *testing.T) {
	var out chunker
	want := map[uint32][]byte{}
	for id := range uint32(2 * turns) {
		want[id] = bytes.Repeat([]byte{byte(id)}, 3*framing.MaxPayload+int(id))
		out.add(id, want[id][:10], want[id][10:2*framing.MaxPayload], want[id][2*framing.MaxPayload:])
	}
	in := assembly{limit: 1 << 30}
	rounds, ended := 0, map[uint32]int{}
	for ; len(out.queue) > 0; rounds++ {
		b := out.appendRound(nil)
		if len(b) > turns*(codec.HeaderSize()+framing.MaxPayload) {
			t.Errorf("%d bytes in one round", len(b))
		}
		for len(b) > 0 {
			f, size, err := codec.Parse(b)
			if err != nil {
				t.Fatal(err)
			}
			b = b[size:]
			m, err := in.add(&f)
			if err != nil {
				t.Fatal(err)
			}
			if m != nil {
				ended[f.ID] = rounds
				if m.Dropped || !bytes.Equal(m.Buf, want[f.ID]) {
					t.Errorf("message %d came as %d bytes", f.ID, len(m.Buf))
				}
			}
		}
	}
	if len(ended) != 2*turns || ended[0] != ended[turns-1] || ended[turns] <= ended[0] || len(in.parts) != 0 {
		t.Errorf("ended in rounds %v", ended)
	}
}

func TestLargeMessagesAreBounded(t *testing.T) {
	budget := intake.New(50, nil)
	var opened bool
	in := assembly{limit: 100, open: func() *intake.Account { opened = true; return budget.Open(func() {}) }}
	for _, c := range []struct {
		total   int
		dropped bool
		opened  bool
	}{{10, false, true}, {60, true, true}, {101, true, false}} {
		opened = false
		first := framing.Frame{Kind: frameFirst, ID: 1, Payload: append([]byte{0, 0, 0, byte(c.total)}, make([]byte, 5)...)}
		if m, err := in.add(&first); m != nil || err != nil {
			t.Errorf("%d: it ended with its first chunk: %v, %v", c.total, m, err)
		}
		m, err := in.add(&framing.Frame{Kind: frameNext, ID: 1, Payload: make([]byte, c.total-5)})
		if err != nil || m.Dropped != c.dropped || opened != c.opened || (m.Buf != nil) == c.dropped || (m.Account != nil) == c.dropped {
			t.Fatalf("%d: %+v, %v", c.total, m, err)
		}
		if m.Account != nil {
			m.Account.Close()
		}
	}
	for id := range uint32(maxParts) {
		if _, err := in.add(&framing.Frame{Kind: frameFirst, ID: id, Payload: []byte{0, 0, 0, 9, 1}}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := in.add(&framing.Frame{Kind: frameFirst, ID: maxParts, Payload: []byte{0, 0, 0, 9, 1}}); err == nil {
		t.Error("there is no bound")
	}
	if in.close(); budget.Stats().Used != 0 {
		t.Errorf("%+v", budget.Stats())
	}
}
