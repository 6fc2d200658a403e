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

// Flags of a message's body. Each kind allows only some, and a kind without any has no flags byte.
const (
	msgObject byte = 1 << iota
	msgFallback
	msgValues
	msgMore
	msgKnownVersion
	msgSame // in a forward: Repeat
	msgEnd
	msgReverse
)

// AppendMessage appends m as a frame payload: format, kind, header, the reason if it is a reply, and then the fields
// of its kind. From, To and Request.Waiter are not encoded. m must be valid.
func AppendMessage(dst []byte, m step.Message) []byte { return unsplit.appendMessage(dst, m) }

func (sp *splitter) appendMessage(dst []byte, m step.Message) []byte {
	kind, h := m.Kind(), m.Head()
	dst = append(dst, MessageFormat, byte(kind))
	dst = binary.AppendUvarint(dst, h.RingVersion)
	dst = binary.AppendUvarint(dst, h.Epoch)
	dst = binary.AppendUvarint(dst, uint64(h.Partition))
	dst = binary.BigEndian.AppendUint64(dst, h.ID)
	if kind.IsReply() {
		dst = append(dst, byte(step.RefusalOf(m)))
	}
	return sp.appendBody(dst, m)
}

func (sp *splitter) appendBody(dst []byte, m step.Message) []byte {
	switch m := m.(type) {
	case *step.Write:
		dst = appendKey(dst, m.Bucket, m.Hash, m.Key)
		dst = appendDuration(dst, m.Timeout)
		return sp.appendObject(dst, m.Object)
	case *step.Hint:
		dst = appendKey(dst, m.Bucket, m.Hash, m.Key)
		dst = append(dst, m.Target[:]...)
		return sp.appendObject(dst, m.Object)
	case *step.WriteAck:
		return append(dst, m.Target[:]...)
	case *step.Read:
		return appendRead(dst, m)
	case *step.ReadReply:
		return sp.appendReadReply(dst, m)
	case *step.Forward:
		return sp.appendForward(dst, m)
	case *step.Forwarded:
		return sp.appendForwarded(dst, m)
	case *step.Scan:
		return appendScan(dst, m)
	case *step.ScanReply:
		return sp.appendScanReply(dst, m)
	case *step.HintPull:
		dst = binary.AppendUvarint(dst, uint64(m.Limit))
		return appendBytes(dst, m.Cursor)
	case *step.HintPage:
		dst = append(dst, bitIf(m.More, msgMore))
		return sp.appendRows(dst, m.Rows, true)
	case *step.HintDone:
		return sp.appendRows(dst, m.Rows, false)
	case *step.Exchange:
		return sp.appendExchange(appendHistoryPosition(dst, m.History), m.N, m.Body)
	case *step.Copy:
		return sp.appendCopy(dst, m.Body)
	case *step.Replay:
		return sp.appendReplay(dst, m)
	case *step.ReplayReply:
		return sp.appendReplayReply(dst, m)
	case *step.RoundAsk:
		return appendRound(dst, m.Round, false)
	case *step.RoundAnswer:
		return appendRound(dst, m.Round, true)
	case *step.Mark:
		return binary.AppendUvarint(dst, m.Gen)
	case *step.MarkMet:
		return binary.AppendUvarint(dst, m.Gen)
	case *step.StrongParcel:
		return sp.appendStrong(dst, m.Messages, false)
	case *step.Beats:
		return sp.appendStrong(dst, m.Messages, true)
	case *step.SliceRead:
		return appendSliceRead(dst, m)
	case *step.SliceReply:
		return sp.appendSlice(dst, m.Slice)
	case *step.RestoreRows:
		return sp.appendRestoreRows(dst, m)
	case *step.RestoreReply:
		return appendRestoreReply(dst, m)
	case *step.WriteRows:
		dst = binary.AppendUvarint(dst, uint64(m.Bucket))
		return sp.appendRows(dst, m.Rows, true)
	case *step.Poll:
		return appendPoll(dst, m)
	case *step.PollReply:
		return sp.appendPollReply(dst, m)
	}
	return dst // a hint notice has no body
}

// DecodeMessage decodes a frame payload. Keys and values alias b. It returns ErrMalformed or a
// *VersionError on failure.
func DecodeMessage(b []byte) (step.Message, error) {
	if len(b) < 2 || len(b) > MaxMessage {
		return nil, fmt.Errorf("%w: message of %d bytes", ErrMalformed, len(b))
	}
	if b[0] != MessageFormat {
		return nil, &VersionError{What: "message", Got: b[0], Want: MessageFormat}
	}
	kind := step.Kind(b[1])
	d := decoder{b: b[2:]}
	h := step.Header{
		RingVersion: d.uvarint(),
		Epoch:       d.uvarint(),
		Partition:   uint32(d.uvarintTo(math.MaxUint32)),
		ID:          d.u64(),
	}
	m := readBody(&d, kind, h)
	if m == nil {
		return nil, fmt.Errorf("%w: message kind %d", ErrMalformed, b[1])
	}
	if !d.done() {
		return nil, fmt.Errorf("%w: %s message of %d bytes", ErrMalformed, kind, len(b))
	}
	return m, nil
}

// readBody reads what follows the header. It returns nil for an unknown kind.
func readBody(d *decoder, kind step.Kind, h step.Header) step.Message {
	switch kind {
	case step.MsgWrite:
		m := &step.Write{Header: h}
		m.Bucket, m.Hash, m.Key = readKey(d)
		m.Timeout = d.duration()
		m.Object = readObject(d)
		return m
	case step.MsgHint:
		m := &step.Hint{Header: h}
		m.Bucket, m.Hash, m.Key = readKey(d)
		m.Target = d.sid()
		m.Object = readObject(d)
		return m
	case step.MsgWriteAck:
		return &step.WriteAck{Header: h, Reason: readReason(d), Target: d.sid()}
	case step.MsgRead:
		return readReadRequest(d, h)
	case step.MsgReadReply:
		return readReadReply(d, h)
	case step.MsgForward:
		return readForward(d, h)
	case step.MsgForwarded:
		return readForwarded(d, h)
	case step.MsgScan:
		return readScan(d, h)
	case step.MsgScanReply:
		return readScanReply(d, h)
	case step.MsgHintNotice:
		return &step.HintNotice{Header: h}
	case step.MsgHintPull:
		return &step.HintPull{Header: h, Limit: uint32(d.uvarintTo(MaxRows)), Cursor: d.bytes(MaxCursor)}
	case step.MsgHintPage:
		return &step.HintPage{Header: h, Reason: readReason(d), More: d.flags(msgMore) != 0, Rows: readRows(d, rowObject)}
	case step.MsgHintDone:
		return &step.HintDone{Header: h, Rows: readRows(d, 0)}
	case step.MsgExchange:
		m := &step.Exchange{Header: h, History: readHistoryPosition(d)}
		m.N, m.Body = readExchange(d)
		return m
	case step.MsgCopy:
		return &step.Copy{Header: h, Body: readCopy(d)}
	case step.MsgReplay:
		return readReplay(d, h)
	case step.MsgReplayReply:
		return readReplayReply(d, h)
	case step.MsgRoundAsk:
		return &step.RoundAsk{Header: h, Round: readRound(d, false)}
	case step.MsgRoundAnswer:
		return &step.RoundAnswer{Header: h, Round: readRound(d, true)}
	case step.MsgMark:
		return &step.Mark{Header: h, Gen: d.uvarint()}
	case step.MsgMarkMet:
		return &step.MarkMet{Header: h, Gen: d.uvarint()}
	case step.MsgStrong:
		return &step.StrongParcel{Header: h, Messages: readStrong(d, false)}
	case step.MsgBeats:
		return &step.Beats{Header: h, Messages: readStrong(d, true)}
	case step.MsgSlice:
		return readSliceRequest(d, h)
	case step.MsgSliceReply:
		return &step.SliceReply{Header: h, Reason: readReason(d), Slice: readSlice(d)}
	case step.MsgRestore:
		return readRestoreRows(d, h)
	case step.MsgRestored:
		return readRestoreReply(d, h)
	case step.MsgWriteRows:
		return &step.WriteRows{Header: h, Bucket: hashring.BucketID(d.uvarint()), Rows: readRowsWithValues(d)}
	case step.MsgPoll:
		return readPoll(d, h)
	case step.MsgPollReply:
		return readPollReply(d, h)
	}
	return nil
}

// readReason rejects unknown reasons, because reasons are used as metric labels.
func readReason(d *decoder) quorum.Reason {
	r := quorum.Reason(d.u8())
	if r.String() == unknownReason {
		d.fail()
		return 0
	}
	return r
}

var unknownReason = quorum.Reason(255).String()

func appendKey(dst []byte, bucket hashring.BucketID, hash uint64, key []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(bucket))
	dst = binary.BigEndian.AppendUint64(dst, hash)
	return appendBytes(dst, key)
}

func readKey(d *decoder) (bucket hashring.BucketID, hash uint64, key []byte) {
	return hashring.BucketID(d.uvarint()), d.u64(), d.nonEmpty(protocol.MaxKey)
}

func appendRead(dst []byte, m *step.Read) []byte {
	dst = append(dst, bitIf(m.Fallback, msgFallback)|bitIf(m.KnownVersion != 0, msgKnownVersion))
	dst = appendKey(dst, m.Bucket, m.Hash, m.Key)
	dst = appendDuration(dst, m.Timeout)
	if m.KnownVersion != 0 {
		dst = binary.BigEndian.AppendUint64(dst, m.KnownVersion)
	}
	return dst
}

func readReadRequest(d *decoder, h step.Header) *step.Read {
	f := d.flags(msgFallback | msgKnownVersion)
	m := &step.Read{Header: h, Fallback: f&msgFallback != 0}
	m.Bucket, m.Hash, m.Key = readKey(d)
	m.Timeout = d.duration()
	if f&msgKnownVersion != 0 {
		m.KnownVersion = d.nonZero(d.u64())
	}
	return m
}

func (sp *splitter) appendReadReply(dst []byte, m *step.ReadReply) []byte {
	dst = append(dst, bitIf(m.Object != nil, msgObject)|bitIf(m.Fallback, msgFallback)|bitIf(m.Same, msgSame))
	if m.Object != nil {
		dst = sp.appendObject(dst, m.Object)
	}
	return dst
}

func readReadReply(d *decoder, h step.Header) *step.ReadReply {
	m := &step.ReadReply{Header: h, Reason: readReason(d)}
	f := d.flags(msgObject | msgFallback | msgSame)
	m.Fallback = f&msgFallback != 0
	m.Same = f&msgSame != 0
	if f&msgObject != 0 {
		m.Object = readObject(d)
	}
	if m.Same && m.Object != nil {
		d.fail()
	}
	return m
}

func (sp *splitter) appendForward(dst []byte, m *step.Forward) []byte {
	dst = append(dst, bitIf(m.Repeat, msgSame))
	dst = appendDuration(dst, m.Timeout)
	dst = appendEcho(dst, m.Echo)
	return sp.appendRequest(dst, m.Request)
}

func readForward(d *decoder, h step.Header) *step.Forward {
	return &step.Forward{
		Header:  h,
		Repeat:  d.flags(msgSame) != 0,
		Timeout: d.duration(),
		Echo:    readEcho(d),
		Request: readRequest(d),
	}
}

func (sp *splitter) appendForwarded(dst []byte, m *step.Forwarded) []byte {
	dst = appendEcho(dst, m.Echo)
	dst = append(dst, bitIf(m.Reply != nil, 1))
	if m.Reply != nil {
		dst = sp.appendReply(dst, m.Reply)
	}
	return dst
}

func readForwarded(d *decoder, h step.Header) *step.Forwarded {
	m := &step.Forwarded{Header: h, Reason: readReason(d), Echo: readEcho(d)}
	if d.flags(1) != 0 {
		m.Reply = readReply(d)
	}
	return m
}

func appendEcho(dst []byte, e step.Echo) []byte {
	return appendDuration(binary.BigEndian.AppendUint64(dst, e.Boot), e.At)
}

func readEcho(d *decoder) step.Echo { return step.Echo{Boot: d.u64(), At: d.duration()} }

func appendScan(dst []byte, m *step.Scan) []byte {
	dst = append(dst, bitIf(m.Values, msgValues)|bitIf(len(m.End) > 0, msgEnd)|bitIf(m.Reverse, msgReverse))
	dst = binary.AppendUvarint(dst, uint64(m.Bucket))
	dst = appendDuration(dst, m.Timeout)
	dst = binary.AppendUvarint(dst, uint64(m.Limit))
	dst = appendBytes(dst, m.Prefix)
	dst = appendBytes(dst, m.Start)
	dst = appendBytes(dst, m.After)
	if len(m.End) > 0 {
		dst = appendBytes(dst, m.End)
	}
	return dst
}

func readScan(d *decoder, h step.Header) *step.Scan {
	f := d.flags(msgValues | msgEnd | msgReverse)
	m := &step.Scan{
		Header:  h,
		Values:  f&msgValues != 0,
		Reverse: f&msgReverse != 0,
		Bucket:  hashring.BucketID(d.uvarint()),
		Timeout: d.duration(),
		Limit:   uint32(d.uvarintTo(MaxRows)),
		Prefix:  d.bytes(protocol.MaxKey),
		Start:   d.bytes(protocol.MaxKey),
		After:   d.bytes(MaxCursor),
	}
	if f&msgEnd != 0 {
		m.End = d.nonEmpty(MaxCursor)
	}
	return m
}

func (sp *splitter) appendScanReply(dst []byte, m *step.ScanReply) []byte {
	dst = append(dst, bitIf(m.More, msgMore), bitIf(m.Behind, 1))
	if m.Behind {
		dst = binary.AppendUvarint(dst, m.Applied)
	}
	dst = appendBytes(dst, m.Last)
	return sp.appendRows(dst, m.Rows, true)
}

func readScanReply(d *decoder, h step.Header) *step.ScanReply {
	m := &step.ScanReply{Header: h, Reason: readReason(d), More: d.flags(msgMore) != 0, Behind: d.flags(1) != 0}
	if m.Behind {
		m.Applied = d.uvarint()
	}
	m.Last = d.bytes(MaxCursor)
	m.Rows = readRows(d, rowObject|rowStrong)
	return m
}
