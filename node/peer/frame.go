package peer

import (
	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/wire"
)

const (
	framePing    byte = 1 // the sender's clocks, see pingFrame
	frameMessage byte = 2 // one whole message
	frameFirst   byte = 3 // total length and first bytes of a large message
	frameNext    byte = 4 // its next bytes
)

// codec is the frame format. Messages too large for one frame are sent in chunks on the bulk connection.
var codec = framing.Format{MaxKind: frameNext}

// appendFrame appends m as one frame. If m does not fit, it returns dst unchanged and false.
func appendFrame(dst []byte, m step.Message) ([]byte, bool) {
	at := len(dst)
	dst = wire.AppendMessage(codec.Begin(dst, 0), m)
	if len(dst)-at-codec.HeaderSize() > framing.MaxPayload {
		return dst[:at], false
	}
	codec.Seal(dst[at:], frameMessage, nil)
	return dst, true
}

// assembly reassembles large messages. A peer sends only one at a time on a connection.
type assembly struct {
	framing.Message
	open func() *intake.Account // opens the memory account of a message
}

// add consumes a chunk and returns the message once it is complete.
func (a *assembly) add(kind byte, chunk []byte) (whole []byte, err error) {
	if kind == frameFirst {
		chunk, err = a.Start(chunk, wire.MaxMessage)
		if err != nil {
			return nil, err
		}
		a.Account = a.open()
	}
	if err := a.Add(chunk); err != nil || !a.Done() {
		return nil, err
	}
	a.Account.Close()
	whole, a.Message = a.Buf, framing.Message{}
	return whole, nil
}

// chunkHeader returns the bytes that precede part on the wire. total is empty except in a first chunk.
func chunkHeader(kind byte, total, part []byte) []byte {
	b := append(codec.Begin(make([]byte, 0, codec.HeaderSize()+framing.TotalSize), 0), total...)
	codec.Seal(b, kind, part)
	return b
}
