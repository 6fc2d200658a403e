package core

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongTrio are three cores with one strong partition whose messages and syncs take no
// time: all of the shards' work and nothing else.
type strongTrio struct {
	nodes   [3]*trioNode
	now     step.Now
	keys    [][]byte
	n       int
	events  []step.Event
	replies int
}

type trioNode struct {
	core  *Core
	disk  *disk
	inbox []step.Event
	gated []step.Gated
}

func newStrongTrio(tb testing.TB) *strongTrio {
	w := newStrongWorld(tb, "abc", 1)
	w.active()
	t := &strongTrio{now: step.Now{Mono: time.Second, WallMS: epochMS}}
	for i := range t.nodes {
		d := newDisk()
		n := &trioNode{
			core: New(step.Config{Self: sidOf(string(rune('a' + i))), Shards: 1, Starts: 1, Rand: rand.New(rand.NewPCG(1, 2))}, d),
			disk: d,
		}
		t.nodes[i] = n
		n.inbox = append(n.inbox, step.RingChanged{Ring: w.ring}, step.Confirmed{})
	}
	for i := range 100 {
		t.keys = append(t.keys, fmt.Appendf(nil, "key%04d", i))
	}
	t.run()
	return t
}

// run steps until nobody has anything left.
func (t *strongTrio) run() {
	for busy := true; busy; {
		busy = false
		for i, n := range t.nodes {
			if len(n.inbox) > 0 {
				busy = true
				t.step(i, n)
			}
		}
	}
}

func (t *strongTrio) step(i int, n *trioNode) {
	t.events = append(t.events[:0], n.inbox...)
	n.inbox = n.inbox[:0]
	t.now.Mono += time.Microsecond
	r := n.core.Step(t.now, t.events)
	for j := range r.Now {
		t.emit(i, &r.Now[j])
	}
	n.gated = append(n.gated[:0], r.AfterSync...)
	if r.Batch == nil {
		return
	}
	n.disk.apply([]*step.Batch{r.Batch})
	for j := range n.gated {
		t.emit(i, &n.gated[j].Out)
	}
	n.inbox = append(n.inbox, step.Synced{Batch: r.Batch})
}

func (t *strongTrio) emit(from int, o *step.Out) {
	if o.Message == nil {
		if o.Reply.Code == protocol.OK {
			t.replies++
		}
		return
	}
	o.Message.Head().From = t.nodes[from].core.kernel.Self()
	for _, n := range t.nodes {
		if n.core.kernel.Self() == o.Message.Head().To {
			n.inbox = append(n.inbox, o.Message)
		}
	}
}

// put does so many writes in one step of the primary.
func (t *strongTrio) put(tb testing.TB, n int, value []byte) {
	t.replies = 0
	for range n {
		t.n++
		t.nodes[0].inbox = append(t.nodes[0].inbox, &step.Request{
			Request: protocol.Request{
				Op:     protocol.OpPut,
				Bucket: "s",
				Key:    t.keys[t.n%len(t.keys)],
				Value:  value,
			},
		})
	}
	t.run()
	if t.replies != n {
		tb.Fatalf("%d of %d writes were answered", t.replies, n)
	}
}

func (t *strongTrio) get(tb testing.TB, n int, level protocol.Level) {
	t.replies = 0
	for range n {
		t.n++
		t.nodes[0].inbox = append(t.nodes[0].inbox, &step.Request{
			Request: protocol.Request{Op: protocol.OpGet, Bucket: "s", Key: t.keys[t.n%len(t.keys)]},
			Level:   level,
		})
	}
	t.run()
	if t.replies != n {
		tb.Fatalf("%d of %d reads were answered", t.replies, n)
	}
}

func BenchmarkStrongPut(b *testing.B) {
	for _, n := range []int{1, 64} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			s, value := newStrongTrio(b), make([]byte, 80)
			s.put(b, 128, value)
			b.ReportAllocs()
			for done := 0; done < b.N; done += n {
				s.put(b, n, value)
			}
		})
	}
}

func BenchmarkStrongGet(b *testing.B) {
	s, value := newStrongTrio(b), make([]byte, 80)
	s.put(b, 128, value)
	b.ReportAllocs()
	for done := 0; done < b.N; done += 64 {
		s.get(b, 64, protocol.LevelLeader)
	}
}

// A step touches what it is about and what is due, not every partition there is.
func TestStrongStepTouchesFew(t *testing.T) {
	w := newStrongWorld(t, "abc", 1000)
	w.frozen = true
	w.run(2 * time.Second)
	a := w.node("a")
	for range 5 { // between two beats
		w.run(3 * time.Millisecond)
		peek := &strong.Message{Kind: strong.MsgPeek, Epoch: 6, ID: 1, Bucket: 5, Key: []byte("k")}

		r := a.core.Step(step.Now{Mono: w.now, WallMS: w.wall()}, []step.Event{&step.StrongParcel{
			Header:   step.Header{From: sidOf("b"), Partition: 7},
			Messages: []*strong.Message{peek},
		}})
		if a.core.strong.Stepping() || len(r.Now) > 5 {
			t.Fatalf("%d messages left for one question", len(r.Now))
		}
	}
}
