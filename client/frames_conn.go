package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// silentAfter detects connections that died without a reset: a request that times out closes the
	// connection if the server has sent nothing for this long.
	silentAfter = 3 * time.Second
	// maxOutbox limits the bytes queued for writing. Callers block above it.
	maxOutbox = 16 << 20
	// pieceBytes is the maximum size of one write.
	pieceBytes = 256 << 10
	// keepBytes is the largest buffer that the writer keeps for its next round.
	keepBytes = 512 << 10
)

var (
	// ErrNotSent is wrapped by the error of a request that the server cannot have acted on.
	ErrNotSent = errors.New("the request was not sent")
	// ErrGoAway means that the server asked the client to close the connection.
	ErrGoAway = errors.New("the server asked for the connection to be closed")

	errNodeSilent = errors.New("the server is not responding")
)

// FramesConn is a client's connection to a node. It is safe for concurrent use: requests are pipelined and their
// writes coalesced.
type FramesConn struct {
	welcome protocol.Welcome
	nc      net.Conn
	wg      sync.WaitGroup
	once    sync.Once
	dead    chan struct{} // closed when err is set
	wake    chan struct{} // capacity 1: there is something to write
	freed   chan struct{} // capacity 1: a slot or outbox space may be free

	mu    sync.Mutex     // never held during I/O
	buf   []byte         // sealed frames
	large []largeRequest // messages to be sent in chunks
	bytes int            // unwritten bytes in buf and large
	slots []slot
	free  []uint32
	taken uint64 // messages the writer has taken
	put   uint64 // messages queued so far
	idle  bool   // the writer is waiting or about to wait
	away  bool   // the server accepts no more requests
	err   error  // why the connection ended

	lastRead atomic.Int64 // unix nanoseconds
}

type largeRequest struct {
	id uint32
	b  []byte
}

// slot tracks one request in flight. Its index is the request id.
type slot struct {
	ch    chan struct{} // capacity 1: the reply arrived or the connection ended
	state slotState
	seq   uint64 // sequence number of the request
	reply protocol.Reply
}

type slotState byte

const (
	slotFree slotState = iota
	slotWaiting
	slotAbandoned // the caller gave up; the id stays reserved until the reply arrives
	slotDone
)

func newFramesConn(nc net.Conn, welcome protocol.Welcome, slots int) *FramesConn {
	c := &FramesConn{
		welcome: welcome,
		nc:      nc,
		dead:    make(chan struct{}),
		wake:    make(chan struct{}, 1),
		freed:   make(chan struct{}, 1),
		slots:   make([]slot, slots),
		free:    make([]uint32, slots),
	}
	for i := range c.free {
		c.free[i] = uint32(len(c.free) - 1 - i) // use low ids first, for cache locality
	}
	c.lastRead.Store(time.Now().UnixNano())
	c.wg.Go(c.read)
	c.wg.Go(c.write)
	return c
}

// Welcome returns what the node has told in the handshake.
func (c *FramesConn) Welcome() protocol.Welcome { return c.welcome }

// Done returns a channel that is closed when the connection ends. Err gives the reason.
func (c *FramesConn) Done() <-chan struct{} { return c.dead }

// Err returns why the connection ended, or nil while it is open.
func (c *FramesConn) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// Usable reports whether the connection accepts new requests.
func (c *FramesConn) Usable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err == nil && !c.away
}

// InFlight returns the number of requests in flight.
func (c *FramesConn) InFlight() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.slots) - len(c.free)
}

// Retire stops accepting requests and closes the connection once those in flight are answered.
func (c *FramesConn) Retire() { c.onGoAway() }

// Close closes the connection. Requests in flight fail; only those that were never sent wrap ErrNotSent.
func (c *FramesConn) Close() error {
	c.fail(ErrClosed)
	c.wg.Wait()
	return nil
}

// Do sends q and stores the reply in rep. API errors are replies, not Go errors. Do keeps no reference to
// q after it returns, and the caller owns rep's bytes. It returns protocol.ErrTooLarge, ctx's error, or the
// reason the connection ended. If the error wraps ErrNotSent, the server has not acted on q.
func (c *FramesConn) Do(ctx context.Context, q *protocol.Request, rep *protocol.Reply) error {
	if err := protocol.CheckEncodable(q); err != nil {
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	id, err := c.begin(ctx, q)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	s := &c.slots[id]
	select {
	case <-s.ch:
	case <-ctx.Done():
		if c.abandon(id) {
			return ctx.Err()
		}
		<-s.ch // does not block
	}
	c.mu.Lock()
	*rep = s.reply
	isDone, wasSent := s.state == slotDone, s.seq <= c.taken
	err = c.err
	c.release(id)
	if isDone {
		return nil
	}
	if !wasSent {
		err = fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	return err
}

// begin takes a slot and puts the request into the outbox.
func (c *FramesConn) begin(ctx context.Context, q *protocol.Request) (uint32, error) {
	for {
		c.mu.Lock()
		if c.err != nil || c.away {
			err := c.err
			if err == nil {
				err = ErrGoAway
			}
			c.mu.Unlock()
			wake(c.freed) // pass the wake-up on to the next waiter
			return 0, err
		}
		if len(c.free) > 0 && c.bytes < maxOutbox {
			break
		}
		c.mu.Unlock()
		select {
		case <-c.freed:
		case <-c.dead:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	id := c.free[len(c.free)-1]
	c.free = c.free[:len(c.free)-1]
	more := len(c.free) > 0
	s := &c.slots[id]
	if s.ch == nil {
		s.ch = make(chan struct{}, 1)
	}
	c.put++
	s.state, s.seq = slotWaiting, c.put
	size := protocol.RequestSize(q)
	if size > framing.MaxPayload {
		b := protocol.AppendRequest(make([]byte, 0, size), q)
		c.large = append(c.large, largeRequest{id, b})
		c.bytes += len(b)
	} else {
		at := len(c.buf)
		c.buf = protocol.AppendRequest(framing.Client.Begin(c.buf, id), q)
		framing.Client.Seal(c.buf[at:], framing.KindMessage, nil)
		c.bytes += len(c.buf) - at
	}
	first := c.idle
	c.idle = false
	c.mu.Unlock()
	if first {
		wake(c.wake)
	}
	if more {
		wake(c.freed) // several wake-ups may have been merged into one
	}
	return id, nil
}

// abandon abandons a request. It returns false if the request has already completed.
func (c *FramesConn) abandon(id uint32) bool {
	c.mu.Lock()
	s := &c.slots[id]
	left := s.state == slotWaiting && c.err == nil
	if left {
		s.state = slotAbandoned
	}
	c.mu.Unlock()
	if left && time.Now().UnixNano()-c.lastRead.Load() > int64(silentAfter) {
		c.fail(errNodeSilent)
	}
	return left
}

// fail ends the connection; only the first reason counts.
func (c *FramesConn) fail(err error) {
	c.once.Do(func() {
		_ = c.nc.Close()
		c.mu.Lock()
		c.err = err
		for i := range c.slots {
			if s := &c.slots[i]; s.state == slotWaiting {
				wake(s.ch)
			}
		}
		c.mu.Unlock()
		close(c.dead)
	})
}

// write is the writer goroutine.
func (c *FramesConn) write() {
	var spare []byte
	var chunks framing.Chunker
	for {
		c.mu.Lock()
		for _, m := range c.large {
			chunks.Add(m.id, m.b)
		}
		clear(c.large)
		c.large = c.large[:0]
		if len(c.buf) == 0 && chunks.Len() == 0 {
			c.idle = true
			c.mu.Unlock()
			select {
			case <-c.wake:
			case <-c.dead:
				return
			}
			// Yield so that runnable callers can add their requests to this write.
			runtime.Gosched()
			continue
		}
		out := c.buf
		c.buf = spare[:0]
		c.taken = c.put
		c.mu.Unlock()
		written := len(out)
		before := chunks.Left()
		out = chunks.AppendRound(out)
		written += int(before - chunks.Left())
		for rest := out; len(rest) > 0; {
			piece := rest[:min(len(rest), pieceBytes)]
			if _, err := c.nc.Write(piece); err != nil {
				c.fail(fmt.Errorf("write: %w", err))
				return
			}
			rest = rest[len(piece):]
		}
		spare = out[:0]
		if cap(out) > keepBytes {
			spare = nil
		}
		c.mu.Lock()
		wasFull := c.bytes >= maxOutbox
		c.bytes -= written
		c.mu.Unlock()
		if wasFull {
			wake(c.freed)
		}
	}
}

// read is the reader goroutine.
func (c *FramesConn) read() {
	large := framing.Assembly{Limit: protocol.MaxEncodedReply}
	in := framing.NewReader(framing.Client)
	for {
		_, err := in.Fill(c.nc)
		c.lastRead.Store(time.Now().UnixNano())
		if bad := c.frames(in, &large); bad != nil {
			c.fail(bad)
			return
		}
		if err != nil {
			if c.isAway() {
				err = ErrGoAway
			}
			c.fail(fmt.Errorf("read: %w", err))
			return
		}
	}
}

func (c *FramesConn) isAway() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.away
}

// frames handles all buffered frames.
func (c *FramesConn) frames(in *framing.Reader, chunks *framing.Assembly) error {
	for {
		f, ok, err := in.Next()
		if !ok {
			return err
		}
		switch f.Kind {
		case framing.KindMessage:
			err = c.deliver(f.ID, f.Payload, true)
		case framing.KindFirst, framing.KindNext:
			m, bad := chunks.Add(&f)
			switch {
			case bad != nil:
				err = bad
			case m != nil && m.Dropped:
				err = fmt.Errorf("%w: a reply above %d bytes", framing.ErrBroken, protocol.MaxEncodedReply)
			case m != nil:
				err = c.deliver(f.ID, m.Buf, false)
			}
		case framing.KindPing:
			c.mu.Lock()
			c.buf = framing.Client.Append(c.buf, framing.KindPong, f.ID, nil)
			c.bytes += framing.Client.HeaderSize()
			c.mu.Unlock()
			wake(c.wake)
		case framing.KindPong:
		case framing.KindGoAway:
			c.onGoAway()
		}
		if err != nil {
			return err
		}
	}
}

// onGoAway stops accepting requests and closes the connection once none are in flight.
func (c *FramesConn) onGoAway() {
	c.mu.Lock()
	c.away = true
	isIdle := len(c.free) == len(c.slots)
	c.mu.Unlock()
	wake(c.freed)
	if isIdle {
		c.fail(ErrGoAway)
	}
}

// deliver decodes one reply and wakes its caller. If shared is set, b is the read buffer and values must
// be copied; otherwise the reply owns b.
func (c *FramesConn) deliver(id uint32, b []byte, shared bool) error {
	var rep protocol.Reply
	if err := protocol.DecodeReply(b, &rep); err != nil {
		return err
	}
	if shared {
		copyValues(&rep)
	}
	c.mu.Lock()
	if int(id) >= len(c.slots) {
		c.mu.Unlock()
		return fmt.Errorf("%w: reply id %d is out of range", framing.ErrBroken, id)
	}
	switch s := &c.slots[id]; s.state {
	case slotWaiting:
		s.reply, s.state = rep, slotDone
		wake(s.ch)
		c.mu.Unlock()
	case slotAbandoned:
		c.release(id)
	default:
		c.mu.Unlock()
		return fmt.Errorf("%w: unexpected reply to request %d", framing.ErrBroken, id)
	}
	return nil
}

// release frees a slot. It is called with c.mu held and unlocks it.
func (c *FramesConn) release(id uint32) {
	s := &c.slots[id]
	s.reply, s.state = protocol.Reply{}, slotFree
	c.free = append(c.free, id)
	isLast := c.away && len(c.free) == len(c.slots)
	c.mu.Unlock()
	wake(c.freed)
	if isLast {
		c.fail(ErrGoAway)
	}
}

// copyValues copies the fields of rep that alias the read buffer.
func copyValues(rep *protocol.Reply) {
	rep.Value = bytes.Clone(rep.Value)
	for i := range rep.Values {
		rep.Values[i].Value = bytes.Clone(rep.Values[i].Value)
	}
}

// wake signals a channel of capacity 1, unless a signal is already waiting.
func wake(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}
