package web

import (
	"context"
	"net/http"
	"time"

	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// writePart is the size of one write to net/http.
	writePart = 128 << 10
	// stopGrace is how long a write to an endless stream may take once the node is stopping.
	stopGrace = time.Second
)

// Answer is a response that is built and sent in parts. A part is charged to the gate's memory from Open until the next
// Open, or the end of the call. The steps for each part are:
//
//  1. Open, or Resume after the first part
//  2. Charge for its values as they are read
//  3. Deliver, within which the handler calls Begin for the first part, and Write
//
// It works only under net/http, except for Open and Charge.
type Answer struct {
	call   *Call
	memory *intake.Account // nil before Open
}

// Open releases the previous part. The next one cannot be evicted while the node is building it.
func (a *Answer) Open() {
	a.close()
	a.memory = a.call.port.gate.Memory().Open(a.call.link.stopWriting)
	a.memory.Complete()
	if body := a.call.bodyMemory; body != nil {
		body.Complete()
	}
}

func (a *Answer) close() {
	if a.memory != nil {
		a.memory.Close()
	}
}

// Charge adds n bytes to the part, or returns a fault if they do not fit. It may be called concurrently.
func (a *Answer) Charge(n int) *render.Fault {
	if !a.memory.TryGrow(n) {
		return a.call.port.Shed("the memory limit for responses has been reached")
	}
	return nil
}

// Deliver calls write, which sends a part with valueBytes of values. It reports whether that has succeeded; if not, the
// client is gone. From now on the call holds no in-flight slot, and the part may be evicted.
func (a *Answer) Deliver(valueBytes int, write func() error) bool {
	a.call.Visit.Leave()
	a.call.link.allowWriting(2 * valueBytes) // allows for base64 and JSON
	a.awaitClient()
	return write() == nil
}

// awaitClient lets faster clients evict the part, and the request's body, which the handler may still hold.
func (a *Answer) awaitClient() {
	a.memory.Await()
	if body := a.call.bodyMemory; body != nil {
		body.Await()
	}
}

// Begin sends the status 200 and the headers.
func (a *Answer) Begin(contentType string) {
	h := a.call.Headers()
	h.Content(contentType)
	a.call.addLocalHeaders(h)
	h.copyTo(a.call.link.w.Header())
	a.call.link.w.WriteHeader(http.StatusOK)
}

// BeginEvents is Begin for server-sent events, which have no end.
func (a *Answer) BeginEvents() {
	a.call.link.clearReadDeadline()
	a.call.NoStore()
	a.call.SetHeader("X-Accel-Buffering", "no") // or nginx holds events back
	a.Begin(TypeEvents)
}

// Write implements io.Writer. It sends p in pieces, so that the memory budget sees the client's progress.
func (a *Answer) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = a.call.link.w.Write(p[written:min(len(p), written+writePart)])
		written += n
		a.moved(n)
	}
	a.call.moved += written
	return written, err
}

// moved tells the memory budget that the client has read n bytes.
func (a *Answer) moved(n int) {
	if a.memory != nil {
		a.memory.Moved(n)
	}
	if body := a.call.bodyMemory; body != nil {
		body.Moved(n)
	}
}

// Flush sends what net/http has buffered.
func (a *Answer) Flush() error { return http.NewResponseController(a.call.link.w).Flush() }

// DeliverEvents is Deliver for encoded events. A node that is stopping waits only briefly for their reader.
func (a *Answer) DeliverEvents(events []byte) bool {
	return a.Deliver(len(events)/2, func() error {
		response := http.NewResponseController(a.call.link.w)
		hurry := func() { _ = response.SetWriteDeadline(time.Now().Add(stopGrace)) }
		cancelHurry := context.AfterFunc(a.call.port.gate.Draining(), hurry)
		defer cancelHurry()
		if _, err := a.Write(events); err != nil {
			return err
		}
		return a.Flush()
	})
}

// Resume opens the next part and takes an in-flight slot again. It slows the response down to the caller's limits, and
// returns a fault if the credentials are no longer valid.
func (a *Answer) Resume() *render.Fault {
	a.Open()
	if fault := a.call.Visit.HoldBack(a.call.ctx, a.Owed()); fault != nil {
		return fault
	}
	return a.call.enter()
}

// Owed charges what has been sent to the caller's token, and returns how long the response must now pause.
func (a *Answer) Owed() time.Duration {
	wait := a.call.Visit.Charge(0, a.call.moved)
	a.call.moved = 0
	return min(wait, protocol.MaxDeadline)
}

// EndsWith records the fault that ends a response whose status has been sent, and returns its problem document.
func (a *Answer) EndsWith(fault *render.Fault) *protocol.Problem {
	a.call.served.Code = fault.Code
	return a.call.Problem(fault)
}
