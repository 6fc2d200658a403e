package framing

import (
	"bytes"
	"testing"

	"github.com/quoratedb/quorate/internal/intake"
)

// Large messages are interleaved, so they finish at about the same time, and they arrive intact.
func TestLargeMessagesTakeTurns(t *testing.T) {
	var out Chunker
	want := map[uint32][]byte{}
	for id := range uint32(2 * turns) {
		want[id] = bytes.Repeat([]byte{byte(id)}, 3*MaxPayload+int(id))
		out.Add(id, want[id][:10], want[id][10:2*MaxPayload], want[id][2*MaxPayload:])
	}
	in := Assembly{Limit: 1 << 30}
	rounds, ended := 0, map[uint32]int{}
	for ; out.Len() > 0; rounds++ {
		b := out.AppendRound(nil)
		if len(b) > turns*(Client.HeaderSize()+MaxPayload) {
			t.Errorf("%d bytes in one round", len(b))
		}
		for len(b) > 0 {
			f, size, err := Client.Parse(b)
			if err != nil {
				t.Fatal(err)
			}
			b = b[size:]
			m, err := in.Add(&f)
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
	if len(ended) != 2*turns || ended[0] != ended[turns-1] || ended[turns] <= ended[0] || in.Len() != 0 {
		t.Errorf("ended in rounds %v", ended)
	}
}

func TestLargeMessagesAreBounded(t *testing.T) {
	budget := intake.New(50, nil)
	var opened bool
	in := Assembly{Limit: 100, Open: func() Account { opened = true; return budget.Open(func() {}) }}
	for _, c := range []struct {
		total   int
		dropped bool
		opened  bool
	}{{10, false, true}, {60, true, true}, {101, true, false}} {
		opened = false
		first := Frame{Kind: KindFirst, ID: 1, Payload: append([]byte{0, 0, 0, byte(c.total)}, make([]byte, 5)...)}
		if m, err := in.Add(&first); m != nil || err != nil {
			t.Errorf("%d: it ended with its first chunk: %v, %v", c.total, m, err)
		}
		m, err := in.Add(&Frame{Kind: KindNext, ID: 1, Payload: make([]byte, c.total-5)})
		if err != nil || m.Dropped != c.dropped || opened != c.opened || (m.Buf != nil) == c.dropped || (m.Account != nil) == c.dropped {
			t.Fatalf("case %+v: got %+v, %v, opened %v; want dropped and opened as in the case, a buffer and account only if kept",
				c, m, err, opened)
		}
		if m.Account != nil {
			m.Account.Close()
		}
	}
	for id := range uint32(MaxPartial) {
		if _, err := in.Add(&Frame{Kind: KindFirst, ID: id, Payload: []byte{0, 0, 0, 9, 1}}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := in.Add(&Frame{Kind: KindFirst, ID: MaxPartial, Payload: []byte{0, 0, 0, 9, 1}}); err == nil {
		t.Error("there is no bound")
	}
	in.Close()
	if budget.Stats().Used != 0 {
		t.Errorf("the budget is still in use after Close: %+v", budget.Stats())
	}
}

func FuzzFrames(f *testing.F) {
	b := Client.Append(nil, KindMessage, 1, []byte("payload"))
	var ch Chunker
	ch.Add(2, bytes.Repeat([]byte("x"), 3*MaxPayload))
	b = ch.AppendRound(b)
	f.Add(b)
	f.Add(Client.Append(nil, KindFirst, 3, []byte{0, 0, 0, 2, 1}))
	f.Fuzz(func(t *testing.T, b []byte) {
		budget := intake.New(1<<30, nil)
		a := Assembly{Limit: 1 << 20, Open: func() Account { return budget.Open(func() {}) }}
		came := 0
		for len(b) > 0 {
			fr, size, err := Client.Parse(b)
			if err != nil || size > len(b) {
				return
			}
			if again := Client.Append(nil, fr.Kind, fr.ID, fr.Payload); !bytes.Equal(again, b[:size]) {
				t.Fatalf("%x is written as %x", b[:size], again)
			}
			if fr.Kind == KindFirst || fr.Kind == KindNext {
				if _, err := a.Add(&fr); err != nil {
					return
				}
				came += len(fr.Payload)
			}
			b = b[size:]
		}
		if used := budget.Stats().Used; used > int64(MaxPartial*MaxPayload+4*came) {
			t.Fatalf("%d bytes are held of %d that came", used, came)
		}
	})
}
