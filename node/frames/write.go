package frames

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// pieceBytes is the maximum size of one write.
	pieceBytes = 256 << 10
	// keepBytes is the largest buffer that is kept for the next round.
	keepBytes = 512 << 10
)

// writer encodes and writes replies. Only the writer goroutine uses it.
type writer struct {
	c       *conn
	out     []byte
	large   framing.Chunker
	ring    *hashring.Ring
	now     time.Time
	printer printer
}

// write is the writer goroutine. It ends when the connection does.
func (c *conn) write() {
	w := writer{c: c, printer: printer{self: &c.self}}
	var todo []answer
	for {
		if w.large.Len() == 0 {
			select {
			case <-c.signal:
			case <-c.dead:
				return
			}
		}
		// Yield so that runnable shards can add their replies to this write.
		runtime.Gosched()
		var control []byte
		c.mu.Lock()
		todo, c.done = c.done, todo[:0]
		control, c.control = c.control, nil
		c.mu.Unlock()
		if !w.round(todo, control) {
			return
		}
		clear(todo)
	}
}

// round writes the given answers and the next chunks of large ones. It returns false if a write fails.
func (w *writer) round(todo []answer, control []byte) bool {
	c := w.c
	w.ring, w.now = c.s.Gate.Ring(), time.Now()
	w.out = append(w.out[:0], control...)
	before := w.large.Left()
	taken := int64(0)
	for i := range todo {
		a := &todo[i]
		taken += a.size
		w.add(a)
		c.inFlight.Add(-1)
		if len(w.out) >= pieceBytes && !w.flush() {
			c.inFlight.Add(-int64(len(todo) - i - 1))
			return false
		}
	}
	w.out = w.large.AppendRound(w.out)
	ok := w.flush()
	if unsent := c.unsent.Add(w.large.Left() - before - taken); unsent <= pauseUnsent {
		wake(c.drained)
	}
	c.wrote(0)
	if cap(w.out) > keepBytes {
		w.out = nil
	}
	return ok
}

func (w *writer) flush() bool {
	c := w.c
	for rest := w.out; len(rest) > 0; {
		piece := rest[:min(len(rest), pieceBytes)]
		c.progress.writes.Add(1)
		n, err := c.stream.Write(piece)
		c.progress.writes.Add(1)
		c.s.writes.Add(1)
		if errors.Is(err, os.ErrDeadlineExceeded) { // see chargeUnsent
			c.cutOff(fmt.Errorf("%w, and other clients need the memory", errSlow))
			return false
		}
		if err != nil {
			c.fail(fmt.Errorf("write: %w", err))
			return false
		}
		c.wrote(n)
		rest = rest[len(piece):]
	}
	w.out = w.out[:0]
	return true
}

// add encodes one answer and counts its request.
func (w *writer) add(a *answer) {
	s := w.c.s
	p := a.p
	if a.reply != nil {
		a.reply = p.visit.Withhold(&p.req, a.reply)
	}
	rep, code := w.printer.print(a, w.ring)
	damaged := code == protocol.Internal && a.fault == nil && a.reply.Code == protocol.OK
	if damaged {
		s.Log.Error("value failed its checksum while being served", "request", p.req.ID, "partition", a.reply.Partition)
	}

	size := protocol.ReplySize(rep)
	w.encode(a, rep, size)
	if code != protocol.RateLimited { // or a client that keeps trying would use up the limit
		p.visit.Charge(0, size)
	}
	s.port.Observe(gate.Served{
		Op:   metricIndex[p.op],
		Code: code,
		Mode: p.mode,
		Took: w.now.Sub(p.began),
		In:   len(p.req.Value),
		Out:  len(rep.Value),
	})
}

// encode appends a small reply to the output, and queues a large one to be sent in chunks. size is its encoded length.
func (w *writer) encode(a *answer, rep *protocol.Reply, size int) {
	showsAllItHolds := a.size <= int64(size+framing.MaxPayload)
	switch {
	case size <= framing.MaxPayload:
		start := len(w.out)
		w.out = protocol.AppendReply(framing.Client.Begin(w.out, a.p.id), rep)
		framing.Client.Seal(w.out[start:], framing.KindMessage, nil)
	case showsAllItHolds:
		w.large.Add(a.p.id, protocol.ReplyParts(rep)...)
	default: // one sibling of several: sharing it would keep the others in memory, uncounted
		w.large.Add(a.p.id, protocol.AppendReply(make([]byte, 0, size), rep))
	}
}
