package wire

import (
	"encoding/binary"
	"math"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// The polls of watches.

// Flags of a position. The lowest two bits are its step.ScanSet.
const (
	positionScan     = byte(step.ScanLive | step.ScanChanged)
	positionOpen     = 1 << 2
	positionEventual = 1 << 3
)

// maxSpares limits the spares of a position. It is well above the number of owners, also during a move.
const maxSpares = 64

// Flags of the reply to a poll.
const (
	replyHasPosition = 1 << iota
	replyBehind
)

func appendPoll(dst []byte, m *step.Poll) []byte {
	dst = append(dst, byte(m.Purpose))
	dst = binary.AppendUvarint(dst, m.Seq)
	dst = binary.AppendUvarint(dst, uint64(m.Bucket))
	dst = binary.AppendUvarint(dst, uint64(m.MaxBytes))
	dst = binary.AppendUvarint(dst, uint64(m.SinceMS))
	dst = appendDuration(dst, m.Wait)
	dst = appendBytes(dst, m.Prefix)
	return appendPosition(dst, m.Position)
}

func readPoll(d *decoder, h step.Header) *step.Poll {
	return &step.Poll{
		Header:   h,
		Purpose:  step.PollKind(d.upTo(byte(step.PollPongLowSpace))),
		Seq:      d.uvarint(),
		Bucket:   hashring.BucketID(d.uvarint()),
		MaxBytes: uint32(d.uvarintTo(math.MaxUint32)),
		SinceMS:  int64(d.uvarint()),
		Wait:     d.duration(),
		Prefix:   d.bytes(protocol.MaxKey),
		Position: readPosition(d),
	}
}

func (sp *splitter) appendPollReply(dst []byte, m *step.PollReply) []byte {
	dst = append(dst, bitIf(m.More, msgMore))
	dst = binary.AppendUvarint(dst, m.Seq)
	dst = append(dst, bitIf(m.Position != nil, replyHasPosition)|bitIf(m.Behind, replyBehind))
	if m.Position != nil {
		dst = appendPosition(dst, m.Position)
	}
	return sp.appendRows(dst, m.Rows, true)
}

func readPollReply(d *decoder, h step.Header) *step.PollReply {
	m := &step.PollReply{Header: h, Reason: readReason(d), More: d.flags(msgMore) != 0, Seq: d.uvarint()}
	flags := d.flags(replyHasPosition | replyBehind)
	m.Behind = flags&replyBehind != 0
	if flags&replyHasPosition != 0 {
		m.Position = readPosition(d)
	}
	m.Rows = readRows(d, rowObject|rowStrong)
	return m
}

func appendPosition(dst []byte, p *step.Position) []byte {
	dst = append(dst, byte(p.Scan)|bitIf(p.Open, positionOpen)|bitIf(!p.Store.IsZero(), positionEventual))
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, p.Era), p.Index)
	dst = appendBytes(dst, p.After)
	if p.Store.IsZero() {
		return dst
	}
	dst = binary.BigEndian.AppendUint64(append(dst, p.Store[:]...), p.Run)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, p.Purged), uint64(len(p.Spares)))
	for _, s := range p.Spares {
		dst = appendHistoryPosition(append(dst, s.Store[:]...), s.At)
	}
	return dst
}

func readPosition(d *decoder) *step.Position {
	f := d.flags(positionScan | positionOpen | positionEventual)
	p := &step.Position{
		Open:  f&positionOpen != 0,
		Scan:  step.ScanSet(f & positionScan),
		Era:   d.uvarint(),
		Index: d.uvarint(),
		After: d.bytes(protocol.MaxKey),
	}
	if f&positionEventual == 0 {
		return p
	}
	p.Store = readStore(d)
	p.Run = d.u64()
	p.Purged = d.uvarint()
	for range d.count(maxSpares, len(p.Store)) {
		p.Spares = append(p.Spares, step.Spare{Store: readStore(d), At: readHistoryPosition(d)})
	}
	return p
}

// readStore reads a store's id, which must not be zero.
func readStore(d *decoder) hashring.SID {
	sid := d.sid()
	if sid.IsZero() {
		d.fail()
	}
	return sid
}
