package wire

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// Flags of a message's body.
const (
	msgObject byte = 1 << iota
	msgFallback
	msgValues
	msgMore
	msgUnless
	msgSame
	msgEnd
	msgReverse
)

// messageFlags are the flags each kind may set; index by kind. A kind whose mask
// is 0 has no flags byte.
var messageFlags = [step.KindCount]byte{
	step.MsgRead:      msgFallback | msgUnless,
	step.MsgReadReply: msgObject | msgFallback | msgSame,
	step.MsgForward:   msgSame,
	step.MsgScan:      msgValues | msgEnd | msgReverse,
	step.MsgScanReply: msgMore,
	step.MsgHintPage:  msgMore,
	step.MsgSlice:     msgValues,
	step.MsgPollReply: msgMore,
}

// AppendMessage appends m as a frame payload: version, kind, the common header, then the fields of its
// kind. From, To and Request.Waiter are not encoded. m must be valid and of a known kind.
func AppendMessage(dst []byte, m *step.Message) []byte { return unsplit.appendMessage(dst, m) }

func (sp *splitter) appendMessage(dst []byte, m *step.Message) []byte {
	dst = append(dst, MessageFormat, byte(m.Kind))
	dst = binary.AppendUvarint(dst, m.RingVersion)
	dst = binary.AppendUvarint(dst, m.Epoch)
	dst = binary.AppendUvarint(dst, uint64(m.Partition))
	dst = binary.BigEndian.AppendUint64(dst, m.ID)
	if m.Kind.IsReply() {
		dst = append(dst, byte(m.Reason))
	}
	if known := messageFlags[m.Kind]; known != 0 {
		dst = append(dst, known&(bitIf(m.Object != nil, msgObject)|bitIf(m.Fallback, msgFallback)|
			bitIf(m.Values, msgValues)|bitIf(m.More, msgMore)|bitIf(m.Unless != 0, msgUnless)|bitIf(m.Same, msgSame)|
			bitIf(len(m.End) > 0, msgEnd)|bitIf(m.Reverse, msgReverse)))
	}
	return sp.appendBody(dst, m)
}

func (sp *splitter) appendBody(dst []byte, m *step.Message) []byte {
	switch m.Kind {
	case step.MsgWrite:
		return sp.appendObject(appendDuration(appendKey(dst, m), m.Timeout), m.Object)
	case step.MsgHint:
		dst = append(appendKey(dst, m), m.Target[:]...)
		return sp.appendObject(dst, m.Object)
	case step.MsgRead:
		dst = appendDuration(appendKey(dst, m), m.Timeout)
		if m.Unless != 0 {
			return binary.BigEndian.AppendUint64(dst, m.Unless)
		}
	case step.MsgReadReply:
		if m.Object != nil {
			return sp.appendObject(dst, m.Object)
		}
	case step.MsgForward:
		return sp.appendRequest(appendEcho(appendDuration(dst, m.Timeout), m.Echo), m.Request)
	case step.MsgForwarded:
		dst = appendEcho(dst, m.Echo)
		if m.Reply != nil {
			return sp.appendReply(append(dst, 1), m.Reply)
		}
		return append(dst, 0)
	case step.MsgScan:
		dst = appendDuration(binary.AppendUvarint(dst, uint64(m.Bucket)), m.Timeout)
		dst = binary.AppendUvarint(dst, uint64(m.Limit))
		dst = appendBytes(appendBytes(appendBytes(dst, m.Prefix), m.Key), m.Cursor)
		if len(m.End) > 0 {
			return appendBytes(dst, m.End)
		}
	case step.MsgHintPull:
		return appendBytes(binary.AppendUvarint(dst, uint64(m.Limit)), m.Cursor)
	case step.MsgWriteAck:
		return append(dst, m.Target[:]...)
	case step.MsgScanReply:
		dst = append(dst, bitIf(m.Behind, 1))
		if m.Behind {
			dst = binary.AppendUvarint(dst, m.Gen)
		}
		return sp.appendRows(appendBytes(dst, m.Cursor), m.Rows, true)
	case step.MsgHintPage:
		return sp.appendRows(dst, m.Rows, true)
	case step.MsgHintDone:
		return sp.appendRows(dst, m.Rows, false)
	case step.MsgExchange:
		return sp.appendExchange(dst, m.N, m.Exchange)
	case step.MsgRoundAsk, step.MsgRoundAnswer:
		return appendRound(dst, m.Round, m.Kind == step.MsgRoundAnswer)
	case step.MsgMark, step.MsgMarkMet:
		return binary.AppendUvarint(dst, m.Gen)
	case step.MsgStrong, step.MsgBeats:
		return sp.appendStrong(dst, m.Strong, m.Kind == step.MsgBeats)
	case step.MsgSlice:
		return appendScan(binary.AppendUvarint(dst, uint64(m.Bucket)), m.Scan)
	case step.MsgSliceReply:
		return sp.appendSlice(dst, m.Slice)
	case step.MsgPoll:
		return appendPoll(dst, m)
	case step.MsgPollReply:
		return sp.appendPollReply(dst, m)
	}
	return dst // a hint notice has no body
}

func appendEcho(dst []byte, e step.Echo) []byte {
	return appendDuration(binary.BigEndian.AppendUint64(dst, e.Boot), e.At)
}

func (d *decoder) echo() step.Echo { return step.Echo{Boot: d.u64(), At: d.duration()} }

func appendKey(dst []byte, m *step.Message) []byte {
	dst = binary.AppendUvarint(dst, uint64(m.Bucket))
	dst = binary.BigEndian.AppendUint64(dst, m.Hash)
	return appendBytes(dst, m.Key)
}

// DecodeMessage decodes a frame payload. Keys and values alias b. It returns ErrMalformed or a
// *VersionError on failure.
func DecodeMessage(b []byte) (step.Message, error) {
	if len(b) < 2 || len(b) > MaxMessage {
		return step.Message{}, fmt.Errorf("%w: message of %d bytes", ErrMalformed, len(b))
	}
	if b[0] != MessageFormat {
		return step.Message{}, &VersionError{What: "message", Got: b[0], Want: MessageFormat}
	}
	d := decoder{b: b[2:]}
	m := step.Message{Kind: step.Kind(b[1])}
	if m.Kind == 0 || m.Kind >= step.KindCount {
		return step.Message{}, fmt.Errorf("%w: message kind %d", ErrMalformed, b[1])
	}
	d.head(&m)
	d.body(&m)
	if !d.done() {
		return step.Message{}, fmt.Errorf("%w: %s message of %d bytes", ErrMalformed, m.Kind, len(b))
	}
	return m, nil
}

func (d *decoder) head(m *step.Message) {
	m.RingVersion = d.uvarint()
	m.Epoch = d.uvarint()
	m.Partition = uint32(d.uvarintTo(math.MaxUint32))
	m.ID = d.u64()
	if m.Kind.IsReply() {
		m.Reason = d.reason()
	}
}

// reason rejects unknown reasons, because reasons are used as metric labels.
func (d *decoder) reason() quorum.Reason {
	r := quorum.Reason(d.u8())
	if r.String() == unknownReason {
		d.fail()
		return 0
	}
	return r
}

var unknownReason = quorum.Reason(255).String()

// body reads the fields of m's kind.
func (d *decoder) body(m *step.Message) {
	var f byte
	if known := messageFlags[m.Kind]; known != 0 {
		f = d.flags(known)
		m.Fallback = f&msgFallback != 0
		m.Values, m.More = f&msgValues != 0, f&msgMore != 0
	}
	switch m.Kind {
	case step.MsgWrite:
		d.key(m)
		m.Timeout = d.duration()
		m.Object = d.object()
	case step.MsgHint:
		d.key(m)
		m.Target = d.sid()
		m.Object = d.object()
	case step.MsgRead:
		d.key(m)
		m.Timeout = d.duration()
		if f&msgUnless != 0 {
			if m.Unless = d.u64(); m.Unless == 0 {
				d.fail()
			}
		}
	case step.MsgReadReply:
		if f&msgObject != 0 {
			m.Object = d.object()
		}
		if m.Same = f&msgSame != 0; m.Same && m.Object != nil {
			d.fail()
		}
	case step.MsgForward:
		m.Same = f&msgSame != 0
		m.Timeout = d.duration()
		m.Echo = d.echo()
		m.Request = d.request()
	case step.MsgForwarded:
		m.Echo = d.echo()
		if d.flags(1) != 0 {
			m.Reply = d.reply()
		}
	case step.MsgScan:
		m.Bucket = hashring.BucketID(d.uvarint())
		m.Timeout = d.duration()
		m.Limit = uint32(d.uvarintTo(MaxRows))
		m.Prefix = d.bytes(protocol.MaxKey)
		m.Key = d.bytes(protocol.MaxKey)
		m.Cursor = d.bytes(MaxCursor)
		if m.Reverse = f&msgReverse != 0; f&msgEnd != 0 {
			m.End = d.nonEmpty(MaxCursor)
		}
	case step.MsgHintPull:
		m.Limit = uint32(d.uvarintTo(MaxRows))
		m.Cursor = d.bytes(MaxCursor)
	case step.MsgWriteAck:
		m.Target = d.sid()
	case step.MsgScanReply:
		m.Behind = d.flags(1) != 0
		if m.Behind {
			m.Gen = d.uvarint()
		}
		m.Cursor = d.bytes(MaxCursor)
		m.Rows = d.rows(true, true)
	case step.MsgHintPage:
		m.Rows = d.rows(true, false)
	case step.MsgHintDone:
		m.Rows = d.rows(false, false)
	case step.MsgExchange:
		m.N, m.Exchange = d.exchange()
	case step.MsgRoundAsk, step.MsgRoundAnswer:
		m.Round = d.round(m.Kind == step.MsgRoundAnswer)
	case step.MsgMark, step.MsgMarkMet:
		m.Gen = d.uvarint()
	case step.MsgStrong:
		m.Strong = d.strong(false)
	case step.MsgBeats:
		m.Strong = d.strong(true)
	case step.MsgSlice:
		m.Bucket = hashring.BucketID(d.uvarint())
		m.Scan = d.scan(m.Partition)
	case step.MsgSliceReply:
		m.Slice = d.slice()
	case step.MsgPoll:
		d.poll(m)
	case step.MsgPollReply:
		d.pollReply(m)
	}
}

func (d *decoder) key(m *step.Message) {
	m.Bucket = hashring.BucketID(d.uvarint())
	m.Hash = d.u64()
	m.Key = d.nonEmpty(protocol.MaxKey)
}
