package frames

import (
	"bytes"
	"testing"

	"github.com/quoratedb/quorate/internal/intake"
)

// Large messages take turns, so that the last of a few is through soon after the
// first; what is put together is what was sent.
func TestLargeMessagesTakeTurns(t *testing.T) {
	var out chunker
	want := map[uint32][]byte{}
	for id := range uint32(2 * turns) {
		want[id] = bytes.Repeat([]byte{byte(id)}, 3*maxPayload+int(id))
		out.add(id, want[id][:10], want[id][10:2*maxPayload], want[id][2*maxPayload:])
	}
	in := assembly{limit: 1 << 30}
	rounds, ended := 0, map[uint32]int{}
	for ; len(out.queue) > 0; rounds++ {
		b := out.appendRound(nil)
		if len(b) > turns*(frameHead+maxPayload) {
			t.Errorf("%d bytes in one round", len(b))
		}
		for len(b) > 0 {
			f, size, err := parseFrame(b)
			if err != nil {
				t.Fatal(err)
			}
			b = b[size:]
			m, err := in.add(&f)
			if err != nil {
				t.Fatal(err)
			}
			if m != nil {
				ended[f.id] = rounds
				if m.why != whole || !bytes.Equal(m.buf, want[f.id]) {
					t.Errorf("message %d came as %d bytes", f.id, len(m.buf))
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
	in := assembly{limit: 100, open: func() *intake.Account { return budget.Open(func() {}) }}
	for _, c := range []struct {
		total int
		why   dropped
	}{{10, whole}, {60, noMemory}, {101, tooLarge}} {
		first := frame{kind: frameFirst, id: 1, payload: append([]byte{0, 0, 0, byte(c.total)}, make([]byte, 5)...)}
		if m, err := in.add(&first); m != nil || err != nil {
			t.Errorf("%d: it ended with its first chunk: %v, %v", c.total, m, err)
		}
		m, err := in.add(&frame{kind: frameNext, id: 1, payload: make([]byte, c.total-5)})
		if err != nil || m.why != c.why || (m.buf != nil) != (c.why == whole) || (m.account != nil) != (c.why == whole) {
			t.Fatalf("%d: %+v, %v", c.total, m, err)
		}
		if m.account != nil {
			m.account.Close()
		}
	}
	for id := range uint32(maxParts) {
		if _, err := in.add(&frame{kind: frameFirst, id: id, payload: []byte{0, 0, 0, 9, 1}}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := in.add(&frame{kind: frameFirst, id: maxParts, payload: []byte{0, 0, 0, 9, 1}}); err == nil {
		t.Error("there is no bound")
	}
	if in.close(); budget.Stats().Used != 0 {
		t.Errorf("%+v", budget.Stats())
	}
}
