package wire

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// The polls of watches and the positions in their cursors.

// Flags of a position. The lowest two bits are its step.ScanSet.
const (
	positionScan = byte(step.ScanLive | step.ScanChanged)
	positionOpen = 1 << 2
)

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
	dst = appendSource(append(dst, byte(p.Scan)|bitIf(p.Open, positionOpen)), source{p.Store, p.Boot, p.Era})
	return appendBytes(binary.AppendUvarint(binary.AppendUvarint(dst, p.Index), p.Purged), p.After)
}

func readPosition(d *decoder) *step.Position {
	f, s := d.flags(positionScan|positionOpen), readSource(d)
	return &step.Position{
		Open:   f&positionOpen != 0,
		Scan:   step.ScanSet(f & positionScan),
		Store:  s.store,
		Boot:   s.boot,
		Era:    s.era,
		Index:  d.uvarint(),
		Purged: d.uvarint(),
		After:  d.bytes(protocol.MaxKey),
	}
}

// source is the part of a position that many partitions share.
type source struct {
	store     hashring.SID
	boot, era uint64
}

func appendSource(dst []byte, s source) []byte {
	dst = append(dst, bitIf(!s.store.IsZero(), 1))
	if !s.store.IsZero() {
		dst = binary.BigEndian.AppendUint64(append(dst, s.store[:]...), s.boot)
	}
	return binary.AppendUvarint(dst, s.era)
}

func readSource(d *decoder) (s source) {
	if d.flags(1) != 0 {
		s.store, s.boot = d.sid(), d.u64()
		if s.store.IsZero() {
			d.fail()
		}
	}
	s.era = d.uvarint()
	return s
}

// AppendPositions appends a watch's open positions, in 2 to about 8 bytes each. It omits After, so a scan that
// continues from them begins its partition again.
//
// A position is a uvarint with its scan flags and the number of its source, that source if it is a new one, the
// index, and the purge generation if the source has a store.
func AppendPositions(dst []byte, all []step.Position) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(all)))
	var sources []source
	for i := range all {
		p := &all[i]
		s := source{p.Store, p.Boot, p.Era}
		if n := slices.Index(sources, s); n >= 0 {
			dst = binary.AppendUvarint(dst, uint64(n)<<2|uint64(p.Scan))
		} else {
			dst = appendSource(binary.AppendUvarint(dst, uint64(len(sources))<<2|uint64(p.Scan)), s)
			sources = append(sources, s)
		}
		dst = binary.AppendUvarint(dst, p.Index)
		if !p.Store.IsZero() {
			dst = binary.AppendUvarint(dst, p.Purged)
		}
	}
	return dst
}

// DecodePositions is the inverse of AppendPositions. It returns ErrMalformed on failure.
func DecodePositions(b []byte) ([]step.Position, error) {
	d := decoder{b: b}
	all := make([]step.Position, d.count(hashring.MaxPartitions, 2))
	var sources []source
	known := map[source]bool{}
	for i := range all {
		head := d.uvarintTo(uint64(len(sources))<<2 | uint64(positionScan))
		if int(head>>2) == len(sources) {
			s := readSource(&d)
			if known[s] {
				return nil, ErrMalformed
			}
			sources, known[s] = append(sources, s), true
		}
		s := sources[head>>2]
		all[i] = step.Position{
			Open:  true,
			Scan:  step.ScanSet(byte(head) & positionScan),
			Store: s.store,
			Boot:  s.boot,
			Era:   s.era,
			Index: d.uvarint(),
		}
		if !s.store.IsZero() {
			all[i].Purged = d.uvarint()
		}
	}
	if !d.done() {
		return nil, ErrMalformed
	}
	return all, nil
}
