package framing

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// The kinds of frames between a client and a node.
const (
	KindPing    byte = 1 // answered by a pong with the same id
	KindPong    byte = 2
	KindMessage byte = 3 // one whole request or reply
	KindFirst   byte = 4 // the total length and the first bytes of a large one
	KindNext    byte = 5 // its next bytes
	KindGoAway  byte = 6 // from the node: send no more requests; the payload is a reason for people
)

// Client is the format of frames between a client and a node. The id pairs a reply with its request, and lets the
// chunks of a large message interleave with other frames so that it does not delay them.
var Client = Format{MaxKind: KindGoAway, HasID: true}

const (
	// turns is how many large messages a Chunker interleaves. The rest wait, so that the receiver holds few
	// partial messages.
	turns = 4
	// MaxPartial is how many partial messages an Assembly holds. It allows for senders that interleave more than a
	// Chunker does.
	MaxPartial = 4 * turns
	// maxTotal is the longest message, in bytes, whose announcement is not a violation of the protocol.
	maxTotal = 1 << 30
)

// Chunker sends large messages in the Client format, a chunk of each in turn. The zero value is ready to use.
type Chunker struct{ queue []*outgoing }

// outgoing is a large message that is being sent.
type outgoing struct {
	id    uint32
	rest  [][]byte
	left  int // bytes in rest
	begun bool
}

// Add queues the parts of an encoded message, which it keeps.
func (c *Chunker) Add(id uint32, parts ...[]byte) {
	m := &outgoing{id: id, rest: parts}
	for _, part := range parts {
		m.left += len(part)
	}
	c.queue = append(c.queue, m)
}

// Len returns the number of messages that are not completely sent.
func (c *Chunker) Len() int { return len(c.queue) }

// Left returns their unsent bytes.
func (c *Chunker) Left() (bytes int64) {
	for _, m := range c.queue {
		bytes += int64(m.left)
	}
	return bytes
}

// AppendRound appends one chunk of each of the oldest messages.
func (c *Chunker) AppendRound(dst []byte) []byte {
	for _, m := range c.queue[:min(len(c.queue), turns)] {
		dst = m.appendChunk(dst)
	}
	c.queue = slices.DeleteFunc(c.queue, func(m *outgoing) bool { return m.left == 0 })
	return dst
}

func (m *outgoing) appendChunk(dst []byte) []byte {
	start := len(dst)
	dst = Client.Begin(dst, m.id)
	kind, space := KindNext, MaxPayload
	if !m.begun {
		m.begun = true
		kind = KindFirst
		dst = binary.BigEndian.AppendUint32(dst, uint32(m.left))
		space -= TotalSize
	}
	for space > 0 && m.left > 0 {
		n := min(len(m.rest[0]), space)
		dst = append(dst, m.rest[0][:n]...)
		space -= n
		m.left -= n
		m.rest[0] = m.rest[0][n:]
		if len(m.rest[0]) == 0 {
			m.rest = m.rest[1:]
		}
	}
	Client.Seal(dst[start:], kind, nil)
	return dst
}

// Assembly reassembles up to MaxPartial interleaved messages in the Client format.
type Assembly struct {
	Limit int            // longer messages are dropped
	Open  func() Account // opens the memory account of a message; nil if the sender is trusted

	partial map[uint32]*Message
}

// Len returns the number of messages that have begun and not ended.
func (a *Assembly) Len() int { return len(a.partial) }

// Add consumes a chunk. After the last one it returns the message, whose account the caller must close. A message
// that is too long or has lost its memory is returned as Dropped, but no earlier: the sender may not reuse its id
// until then. Every error wraps ErrBroken.
func (a *Assembly) Add(f *Frame) (*Message, error) {
	chunk := f.Payload
	if f.Kind == KindFirst {
		var err error
		chunk, err = a.start(f)
		if err != nil {
			return nil, err
		}
	}
	m := a.partial[f.ID]
	if m == nil {
		return nil, fmt.Errorf("%w: chunk of unknown message %d", ErrBroken, f.ID)
	}
	if err := m.Add(chunk); errors.Is(err, ErrBroken) { // other errors only drop m
		return nil, err
	}
	if !m.Done() {
		return nil, nil
	}
	delete(a.partial, f.ID)
	if m.Account != nil && !m.Account.Complete() {
		m.Drop()
	}
	return m, nil
}

// start opens the message that f announces, and returns its first bytes.
func (a *Assembly) start(f *Frame) ([]byte, error) {
	if a.partial[f.ID] != nil || len(a.partial) >= MaxPartial {
		return nil, fmt.Errorf("%w: cannot start large message %d with %d open", ErrBroken, f.ID, len(a.partial))
	}
	m := new(Message)
	chunk, err := m.Start(f.Payload, maxTotal)
	if err != nil {
		return nil, err
	}
	if m.Total > a.Limit {
		m.Drop()
	} else if a.Open != nil {
		m.Account = a.Open()
	}
	if a.partial == nil {
		a.partial = map[uint32]*Message{}
	}
	a.partial[f.ID] = m
	return chunk, nil
}

// DropEnded drops the messages whose accounts were evicted.
func (a *Assembly) DropEnded() {
	for _, m := range a.partial {
		if m.Account != nil && m.Account.Ended() {
			m.Drop()
		}
	}
}

// Close releases all incomplete messages.
func (a *Assembly) Close() {
	for _, m := range a.partial {
		m.Drop()
	}
	clear(a.partial)
}
