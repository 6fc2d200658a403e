package frames

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/wire"
)

// A frame is CRC-32C(4), type(1), length(3), id(4), payload; the CRC covers all
// behind it, the length counts the payload.
const (
	frameHead = 12
	// maxPayload of one frame. What is longer travels in chunks, which those of other
	// messages and whole messages may stand between: a large value holds up nobody.
	maxPayload = 64 << 10
	chunkHead  = 4 // total length of the message, in its first chunk
)

const (
	framePing    byte = 1 // the far side answers with a pong of the same id
	framePong    byte = 2
	frameMessage byte = 3 // one whole request or reply
	frameFirst   byte = 4 // total length and first bytes of a large one
	frameNext    byte = 5 // its next bytes
	frameGoAway  byte = 6 // from the server: send no more requests; payload: why, for a person
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errFrame   = errors.New("broken frame")
)

// frame is one parsed frame; its payload aliases the input.
type frame struct {
	kind    byte
	id      uint32
	payload []byte
}

// beginFrame appends the room of a frame's head and its id.
func beginFrame(dst []byte, id uint32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, 0, 0, 0, 0, 0, 0, 0, 0), id)
}

// sealFrame fills in the head of the frame that starts at b[at:] and ends with b.
func sealFrame(b []byte, at int, kind byte) {
	n := len(b) - at - frameHead
	binary.BigEndian.PutUint32(b[at+4:], uint32(kind)<<24|uint32(n))
	binary.BigEndian.PutUint32(b[at:], crc32.Checksum(b[at+4:], castagnoli))
}

// appendFrame appends a whole frame.
func appendFrame(dst []byte, kind byte, id uint32, payload []byte) []byte {
	at := len(dst)
	dst = append(beginFrame(dst, id), payload...)
	sealFrame(dst, at, kind)
	return dst
}

// parseFrame looks at the front of b. size is what the frame takes, or what is
// needed to know more; the frame is whole when size <= len(b).
func parseFrame(b []byte) (f frame, size int, err error) {
	if len(b) < frameHead {
		return f, frameHead, nil
	}
	word := binary.BigEndian.Uint32(b[4:])
	n := int(word & 0xffffff)
	f.kind, f.id = byte(word>>24), binary.BigEndian.Uint32(b[8:])
	if f.kind < framePing || f.kind > frameGoAway || n > maxPayload {
		return f, 0, fmt.Errorf("%w: type %d of %d bytes", errFrame, f.kind, n)
	}
	if size = frameHead + n; len(b) < size {
		return f, size, nil
	}
	if got, want := crc32.Checksum(b[4:size], castagnoli), binary.BigEndian.Uint32(b); got != want {
		return f, 0, fmt.Errorf("%w: CRC-32C %08x, the head says %08x", errFrame, got, want)
	}
	f.payload = b[frameHead:size]
	return f, size, nil
}

// outgoing is a large message being sent.
type outgoing struct {
	id   uint32
	rest [][]byte
	sent bool // the first chunk has been sent
}

// appendChunk appends the next chunk of m and reports whether it was the last.
func (m *outgoing) appendChunk(dst []byte) ([]byte, bool) {
	at, kind, space := len(dst), frameNext, maxPayload
	dst = beginFrame(dst, m.id)
	if !m.sent {
		kind, m.sent = frameFirst, true
		dst = binary.BigEndian.AppendUint32(dst, uint32(wire.PartsSize(m.rest)))
		space -= chunkHead
	}
	for space > 0 && len(m.rest) > 0 {
		n := min(len(m.rest[0]), space)
		dst, space = append(dst, m.rest[0][:n]...), space-n
		if m.rest[0] = m.rest[0][n:]; len(m.rest[0]) == 0 {
			m.rest = m.rest[1:]
		}
	}
	sealFrame(dst, at, kind)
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

// incoming is a large message on its way in.
type incoming struct {
	buf     []byte
	why     dropped // not whole: what comes is thrown away
	total   int
	got     int
	account *intake.Account // nil: the client's, who knows what it has asked for
}

// assembly puts large messages together, at most maxParts at a time.
type assembly struct {
	parts map[uint32]*incoming
	limit int // bytes of one message
	// open begins the account of a message, whose buffer then grows with what comes. nil:
	// there is none, and room for the whole message at once.
	open func() *intake.Account
}

// maxParts is how many large messages may come in at a time, with room for senders
// that take more turns.
const maxParts = 4 * turns

// dropped says why a large message is thrown away while it comes in.
type dropped byte

const (
	whole       dropped = iota
	tooLarge            // above limit
	noMemory            // others needed the memory more
	absurdTotal = 1 << 30
)

// add takes a chunk. At the last one it returns the message, or why it was thrown
// away: not before, for until then the sender may not use its id again. The account
// of a whole message is then the caller's.
func (a *assembly) add(f *frame) (done *incoming, err error) {
	p := f.payload
	m := a.parts[f.id]
	if f.kind == frameFirst {
		if m != nil || len(p) < chunkHead || len(a.parts) >= maxParts {
			return nil, fmt.Errorf("%w: large message %d begins, %d are open", errFrame, f.id, len(a.parts))
		}
		total := binary.BigEndian.Uint32(p)
		if total == 0 || total > absurdTotal {
			return nil, fmt.Errorf("%w: a message of %d bytes", errFrame, total)
		}
		p = p[chunkHead:]
		m = &incoming{total: int(total)}
		switch {
		case m.total > a.limit:
			m.why = tooLarge
		case a.open != nil:
			m.account = a.open()
		default:
			m.buf = make([]byte, 0, m.total)
		}
		if a.parts == nil {
			a.parts = map[uint32]*incoming{}
		}
		a.parts[f.id] = m
	}
	if m == nil || len(p) == 0 || m.got+len(p) > m.total {
		return nil, fmt.Errorf("%w: chunk of %d bytes of message %d", errFrame, len(p), f.id)
	}
	m.got += len(p)
	if m.why == whole && !m.take(p) {
		m.drop()
	}
	if m.got < m.total {
		return nil, nil
	}
	delete(a.parts, f.id)
	if m.account != nil && !m.account.Complete() {
		m.drop()
	}
	return m, nil
}

// take appends p; false when there is no memory for it.
func (m *incoming) take(p []byte) bool {
	if m.account != nil {
		m.account.Moved(len(p))
	}
	for len(p) > 0 {
		if len(m.buf) == cap(m.buf) {
			buf, err := m.account.Extend(m.buf, m.total)
			if err != nil {
				return false
			}
			m.buf = buf
		}
		n := min(len(p), cap(m.buf)-len(m.buf))
		m.buf, p = append(m.buf, p[:n]...), p[n:]
	}
	return true
}

// drop gives the memory back. The rest of the message is thrown away.
func (m *incoming) drop() {
	m.buf, m.why = nil, noMemory
	m.account.Close()
	m.account = nil
}

// dropEnded lets go of the messages whose accounts have given way.
func (a *assembly) dropEnded() {
	for _, m := range a.parts {
		if m.account != nil && m.account.Ended() {
			m.drop()
		}
	}
}

// close gives back what messages that never became whole hold.
func (a *assembly) close() {
	for id, m := range a.parts {
		if m.account != nil {
			m.drop()
		}
		delete(a.parts, id)
	}
}
