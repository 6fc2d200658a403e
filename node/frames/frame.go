package frames

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/wire"
)

const (
	framePing    byte = 1 // answered by a pong with the same id
	framePong    byte = 2
	frameMessage byte = 3 // one whole request or reply
	frameFirst   byte = 4 // total length and first bytes of a large one
	frameNext    byte = 5 // its next bytes
	frameGoAway  byte = 6 // from the server: send no more requests; the payload is a human-readable reason
)

// codec is the frame format. The id pairs a reply with its request, and lets the chunks of a large message
// interleave with other frames so that it does not delay them.
var codec = framing.Format{MaxKind: frameGoAway, HasID: true}

// outgoing is a large message being sent.
type outgoing struct {
	id   uint32
	rest [][]byte
	sent bool // the first chunk has been sent
}

// appendChunk appends the next chunk of m and reports whether it was the last.
func (m *outgoing) appendChunk(dst []byte) ([]byte, bool) {
	at, kind, space := len(dst), frameNext, framing.MaxPayload
	dst = codec.Begin(dst, m.id)
	if !m.sent {
		kind, m.sent = frameFirst, true
		dst = binary.BigEndian.AppendUint32(dst, uint32(wire.PartsSize(m.rest)))
		space -= framing.TotalSize
	}
	for space > 0 && len(m.rest) > 0 {
		n := min(len(m.rest[0]), space)
		dst, space = append(dst, m.rest[0][:n]...), space-n
		if m.rest[0] = m.rest[0][n:]; len(m.rest[0]) == 0 {
			m.rest = m.rest[1:]
		}
	}
	codec.Seal(dst[at:], kind, nil)
	return dst, len(m.rest) == 0
}

// chunker sends large messages round-robin, a chunk at a time.
type chunker struct{ queue []*outgoing }

// add queues the parts of an encoded message, which it keeps.
func (c *chunker) add(id uint32, parts ...[]byte) {
	c.queue = append(c.queue, &outgoing{id: id, rest: parts})
}

// turns is how many large messages are interleaved. The rest wait, so that the receiver holds few partial
// messages.
const turns = 4

// appendRound appends one chunk of each of the oldest messages.
func (c *chunker) appendRound(dst []byte) []byte {
	for i, n := 0, 0; n < turns && i < len(c.queue); n++ {
		var last bool
		if dst, last = c.queue[i].appendChunk(dst); last {
			c.queue = slices.Delete(c.queue, i, i+1)
		} else {
			i++
		}
	}
	return dst
}

// left returns the unsent bytes of large messages.
func (c *chunker) left() (n int64) {
	for _, m := range c.queue {
		n += int64(wire.PartsSize(m.rest))
	}
	return n
}

// assembly reassembles up to maxParts interleaved messages.
type assembly struct {
	parts map[uint32]*framing.Message
	limit int                    // larger messages are dropped
	open  func() *intake.Account // opens the memory account of a message; nil on the client side
}

const (
	maxParts = 4 * turns // allows for senders that interleave more than this package does
	maxTotal = 1 << 30   // announcing more is a protocol violation
)

// add consumes a chunk. After the last one it returns the message, whose account the caller must close.
// A message that is too large or lost its memory is returned as Dropped, but no earlier: the sender may
// not reuse its id until then.
func (a *assembly) add(f *framing.Frame) (m *framing.Message, err error) {
	m, chunk := a.parts[f.ID], f.Payload
	if f.Kind == frameFirst {
		if m != nil || len(a.parts) >= maxParts {
			return nil, fmt.Errorf("%w: cannot start large message %d with %d open", framing.ErrBroken, f.ID, len(a.parts))
		}
		m = new(framing.Message)
		if chunk, err = m.Start(chunk, maxTotal); err != nil {
			return nil, err
		}
		if m.Total > a.limit {
			m.Drop()
		} else if a.open != nil {
			m.Account = a.open()
		}
		if a.parts == nil {
			a.parts = map[uint32]*framing.Message{}
		}
		a.parts[f.ID] = m
	}
	if m == nil {
		return nil, fmt.Errorf("%w: chunk of unknown message %d", framing.ErrBroken, f.ID)
	}
	if err := m.Add(chunk); errors.Is(err, framing.ErrBroken) { // other errors only drop m
		return nil, err
	}
	if !m.Done() {
		return nil, nil
	}
	delete(a.parts, f.ID)
	if m.Account != nil && !m.Account.Complete() {
		m.Drop()
	}
	return m, nil
}

// dropEnded drops the messages whose accounts were evicted.
func (a *assembly) dropEnded() {
	for _, m := range a.parts {
		if m.Account != nil && m.Account.Ended() {
			m.Drop()
		}
	}
}

// close releases all incomplete messages.
func (a *assembly) close() {
	for _, m := range a.parts {
		m.Drop()
	}
	clear(a.parts)
}
