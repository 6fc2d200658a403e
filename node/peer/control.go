package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"time"

	"github.com/quoratedb/quorate/internal/intake"
)

const (
	// maxCall is the largest payload of a request or an answer: a ring state of
	// some ten thousand partitions has a few MiB.
	maxCall   = 16 << 20
	maxMethod = 255
	maxText   = 4096
	// maxCalls bounds the calls served at once; more get RefusedBusy. Until its request has arrived, a
	// call counts toward maxPending instead.
	maxCalls = 64
	// callTimeout is for callers whose context has no deadline; longer deadlines
	// are cut to callMax.
	callTimeout = 5 * time.Second
	callMax     = time.Minute
	// callRead is the timeout for reading a request and for writing the answer: maxCall at 13 Mbit/s.
	callRead = 10 * time.Second
)

// CallTrips is the number of round trips in one call: TCP, TLS, the hellos and the request.
const CallTrips = 4

// Error codes that the transport itself returns.
const (
	CodeFailed   = "failed" // the handler's error had no code
	CodeBusy     = "busy"   // not executed: too many calls or bytes at once
	CodeTooLarge = "too_large"
	CodeDeadline = "deadline" // the handler ran into the caller's deadline
)

// RemoteError is an error returned by the remote side of a call. A handler returns one to set the code.
type RemoteError struct{ Code, Text string }

func (e *RemoteError) Error() string { return e.Code + ": " + e.Text }

// Is makes a remote timeout match context.DeadlineExceeded, since either side may notice it first.
func (e *RemoteError) Is(target error) bool {
	return target == context.DeadlineExceeded && e.Code == CodeDeadline
}

var errCall = errors.New("malformed control call")

// A call is one block in each direction on a new connection. So cancelling is just closing, a large ring
// state delays no other traffic, and there are no idle connections to go stale. That costs CallTrips round
// trips, which callers must allow for; calls are rare.
//
//	length(4) CRC-32C(4) body: id(8) timeout in ns(8) name length(2) name payload

// block is a request or an answer. In a request, name is the method. In an answer it is empty on success;
// otherwise it is the error code, and the payload is the error text.
type block struct {
	id      uint64
	timeout time.Duration
	name    string
	payload []byte
}

const blockHead = 8 + 8 + 2

func (b *block) append(dst []byte) []byte {
	at := len(dst)
	dst = append(dst, 0, 0, 0, 0, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint64(dst, b.id)
	dst = binary.BigEndian.AppendUint64(dst, uint64(b.timeout))
	dst = append(binary.BigEndian.AppendUint16(dst, uint16(len(b.name))), b.name...)
	dst = append(dst, b.payload...)
	binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-8))
	binary.BigEndian.PutUint32(dst[at+4:], crc32.Checksum(dst[at+8:], castagnoli))
	return dst
}

// readBlock reads one block. It allocates as bytes arrive rather than trusting the length, and charges the
// memory to a, if set.
func readBlock(r io.Reader, a *intake.Account) (b block, err error) {
	var head [8]byte
	if _, err = io.ReadFull(r, head[:]); err != nil {
		return b, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n < blockHead || n > maxCall+blockHead+maxMethod {
		return b, fmt.Errorf("%w: %d bytes", errCall, n)
	}
	var body []byte
	for len(body) < int(n) {
		if len(body) == cap(body) {
			body, err = a.Extend(body, int(n))
			if err != nil {
				return b, err
			}
		}
		got, err := r.Read(body[len(body):cap(body)])
		body = body[:len(body)+got]
		if err != nil && len(body) < int(n) {
			return b, noEOF(err)
		}
		a.Moved(got)
	}
	return parseBlock(body, binary.BigEndian.Uint32(head[4:]))
}

// noEOF turns io.EOF into io.ErrUnexpectedEOF.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func parseBlock(body []byte, sum uint32) (b block, err error) {
	if crc32.Checksum(body, castagnoli) != sum {
		return b, fmt.Errorf("%w: wrong checksum", errCall)
	}
	if len(body) < blockHead {
		return b, fmt.Errorf("%w: %d bytes", errCall, len(body))
	}
	b.id = binary.BigEndian.Uint64(body)
	b.timeout = time.Duration(binary.BigEndian.Uint64(body[8:]))
	n := int(binary.BigEndian.Uint16(body[16:]))
	if n > maxMethod || n > len(body)-blockHead || b.timeout < 0 {
		return b, fmt.Errorf("%w: name of %d bytes", errCall, n)
	}
	b.name, b.payload = string(body[blockHead:blockHead+n]), body[blockHead+n:]
	return b, nil
}

// Call invokes a method on the node at addr. The request carries the deadline of ctx, by default 5 s and
// at most a minute. After an error other than *RemoteError or *RefusedError, it is unknown whether the
// call was executed.
func (t *Transport) Call(ctx context.Context, addr, method string, payload []byte) ([]byte, error) {
	answer, _, err := t.Ask(ctx, addr, method, payload)
	return answer, err
}

// Ask is Call, and also returns the hello of the node that answered.
func (t *Transport) Ask(ctx context.Context, addr, method string, payload []byte) ([]byte, Hello, error) {
	if len(method) > maxMethod || len(payload) > maxCall {
		return nil, Hello{}, fmt.Errorf("call %s has %d bytes, the limit is %d", method, len(payload), maxCall)
	}
	t.count.calls.Add(1)
	limit := callMax
	if _, ok := ctx.Deadline(); !ok {
		limit = callTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)() // Close ends calls too
	answer, from, err := t.call(ctx, addr, block{id: t.callID.Add(1), name: method, payload: payload})
	var unreached *UnreachedError
	switch late := ctx.Err(); {
	case late != nil && errors.As(err, &unreached): // the address drops packets
		err = &UnreachedError{late}
	case late != nil && err != nil:
		err = late
	}
	if err != nil {
		return nil, from, fmt.Errorf("call %s at %s: %w", method, addr, err)
	}
	if answer.name != "" {
		return nil, from, &RemoteError{Code: answer.name, Text: string(answer.payload)}
	}
	return answer.payload, from, nil
}

func (t *Transport) call(ctx context.Context, addr string, ask block) (answer block, from Hello, err error) {
	hello, cancel := context.WithTimeout(ctx, handshakeTimeout)
	c, from, err := t.dial(hello, addr, kindControl, [16]byte{})
	cancel()
	if err != nil {
		return answer, from, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	deadline, _ := ctx.Deadline()
	ask.timeout = max(time.Until(deadline), 0)
	if _, err = c.Write(ask.append(nil)); err != nil {
		return answer, from, err
	}
	mine := t.cfg.Unfinished.Open(func() { _ = c.SetReadDeadline(longAgo) })
	defer mine.Close()
	answer, err = readBlock(c, mine)
	if err == nil && answer.id != ask.id {
		err = fmt.Errorf("%w: answer %d to call %d", errCall, answer.id, ask.id)
	}
	return answer, from, err
}

// serveCall serves the one call on an accepted connection. raw identifies it in the pending set.
func (t *Transport) serveCall(raw, c net.Conn, mine, from Hello) {
	defer c.Close()
	defer context.AfterFunc(t.ctx, func() { _ = c.Close() })()
	if len(t.control) == maxCalls {
		t.refuse(c, mine, &RefusedError{
			Code:   RefusedBusy,
			Remote: from,
			Reason: fmt.Sprintf("%s is already serving %d calls", mine.Node, maxCalls),
		})
		return
	}
	if !t.accept(c, mine) {
		return
	}
	_ = c.SetDeadline(time.Now().Add(callRead))
	evict := func() { _ = c.SetDeadline(longAgo) }
	request := t.cfg.Unfinished.Open(evict)
	defer request.Close()
	ask, err := readBlock(c, request)
	if err != nil || !t.pending.remove(raw) || !request.Complete() {
		t.log.Info("call "+from.SID.String(), "incomplete control call", "other", from.Node, "error", err)
		return
	}
	answer := t.serve(c, from, ask)
	request.Close()
	b := answer.append(nil)
	_ = c.SetDeadline(time.Now().Add(callRead))
	reply := t.cfg.Unfinished.Open(evict)
	defer reply.Close()
	if reply.Grow(len(b)) != nil {
		return // the memory budget is taken by faster transfers
	}
	_, _ = c.Write(b)
	t.count.served.Add(1)
}

// serve runs the handler if fewer than maxCalls are running.
func (t *Transport) serve(c net.Conn, from Hello, ask block) block {
	select {
	case t.control <- struct{}{}:
		defer func() { <-t.control }()
	default:
		return toBlock(ask.id, nil, &RemoteError{CodeBusy, fmt.Sprintf("already serving %d calls", maxCalls)})
	}
	_ = c.SetDeadline(time.Time{})
	ctx, cancel := context.WithTimeout(t.ctx, min(ask.timeout, callMax))
	defer cancel()
	return t.answer(ctx, cancel, c, from, ask)
}

// answer runs the handler and cancels ctx if the caller hangs up.
func (t *Transport) answer(ctx context.Context, cancel context.CancelFunc, c net.Conn, from Hello, ask block) block {
	hungUp := make(chan struct{})
	go func() {
		defer close(hungUp)
		var one [1]byte
		_, _ = c.Read(one[:]) // returns when the caller hangs up, or at the deadline set below
		cancel()
	}()
	payload, err := t.cfg.Control(ctx, from, ask.name, ask.payload)
	_ = c.SetReadDeadline(time.Unix(1, 0))
	<-hungUp
	_ = c.SetReadDeadline(time.Time{})
	return toBlock(ask.id, payload, err)
}

func toBlock(id uint64, payload []byte, err error) block {
	var remote *RemoteError
	switch {
	case err == nil && len(payload) <= maxCall:
		return block{id: id, payload: payload}
	case err == nil:
		remote = &RemoteError{CodeTooLarge, fmt.Sprintf("the answer has %d bytes, the limit is %d", len(payload), maxCall)}
	case errors.As(err, &remote):
	case errors.Is(err, context.DeadlineExceeded):
		remote = &RemoteError{CodeDeadline, err.Error()}
	default:
		remote = &RemoteError{CodeFailed, err.Error()}
	}
	code := remote.Code[:min(len(remote.Code), maxMethod)]
	if code == "" {
		code = CodeFailed
	}
	return block{id: id, name: code, payload: []byte(remote.Text[:min(len(remote.Text), maxText)])}
}
