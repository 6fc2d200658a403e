package wire

import (
	"encoding/binary"
	"strings"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// Flags of a reply.
const (
	repObject byte = 1 << iota
	repContext
	repNothingWritten
	repServedBy
	repList
	repComplete // the list is complete
	repStrong
	repShared
	repKnown = repObject | repContext | repNothingWritten | repServedBy | repList | repComplete | repStrong | repShared
)

// Flags of an inspection row.
const (
	insFallback byte = 1 << iota
	insInSync
	insVersion // strong buckets only
	insKnown   = insFallback | insInSync | insVersion
)

// Flags of a list row.
const (
	lisObject byte = 1 << iota
	lisStrong
)

// Flags of the strong part of a reply.
const (
	rpsVersion byte = 1 << iota
	rpsValue
	rpsCount
	rpsApplied
	rpsAgain
	rpsTTL
	rpsValues
	rpsKnown = rpsVersion | rpsValue | rpsCount | rpsApplied | rpsAgain | rpsTTL | rpsValues
)

func (sp *splitter) appendStrongReply(dst []byte, s *step.StrongReply) []byte {
	f := bitIf(!s.Version.IsZero(), rpsVersion) | bitIf(s.Value != nil, rpsValue) | bitIf(s.Count != 0, rpsCount) |
		bitIf(s.Applied != 0, rpsApplied) | bitIf(s.Again, rpsAgain) | bitIf(s.TTL != 0, rpsTTL) | bitIf(len(s.Values) > 0, rpsValues)
	dst = append(dst, f, byte(s.Level))
	if f&rpsVersion != 0 {
		dst = appendVersion(dst, s.Version)
	}
	if f&rpsCount != 0 {
		dst = binary.AppendVarint(dst, s.Count)
	}
	if f&rpsApplied != 0 {
		dst = binary.AppendUvarint(dst, s.Applied)
	}
	if f&rpsTTL != 0 {
		dst = binary.AppendUvarint(dst, uint64(s.TTL))
	}
	if f&rpsValue != 0 {
		dst = sp.appendStrongValue(dst, s.Value)
	}
	if f&rpsValues != 0 {
		dst = sp.appendValues(dst, s.Values)
	}
	return dst
}

func readStrongReply(d *decoder) *step.StrongReply {
	f := d.flags(rpsKnown)
	s := &step.StrongReply{Level: protocol.Level(d.upTo(byte(protocol.LevelLease))), Again: f&rpsAgain != 0}
	if f&rpsVersion != 0 {
		s.Version = readVersion(d)
		if s.Version.IsZero() {
			d.fail()
		}
	}
	if f&rpsCount != 0 {
		s.Count = int64(d.nonZero(uint64(d.varint())))
	}
	if f&rpsApplied != 0 {
		s.Applied = d.nonZero(d.uvarint())
	}
	if f&rpsTTL != 0 {
		s.TTL = readPositiveDuration(d)
	}
	if f&rpsValue != 0 {
		s.Value = readStrongValue(d)
	}
	if f&rpsValues != 0 {
		s.Values = readStepValues(d)
	}
	return s
}

const (
	minFailure = 16 + 1
	minInspect = 16 + 1 + 1 + 8 + 8 + 1 + 1 // store, flags, state, hash, HLC, dots, size
	minListRow = 2 + 1                      // key of one byte, flag
)

func (sp *splitter) appendReply(dst []byte, r *step.Reply) []byte {
	f := bitIf(r.Object != nil, repObject) | bitIf(!r.Context.IsZero(), repContext) | bitIf(r.NothingWritten, repNothingWritten) |
		bitIf(!r.ServedBy.IsZero(), repServedBy) | bitIf(r.List != nil, repList) | bitIf(r.List != nil && r.List.Complete, repComplete) |
		bitIf(r.Strong != nil, repStrong) | bitIf(r.Shared, repShared)
	dst = append(dst, byte(r.Code), byte(r.Outcome), f)
	dst = appendString(dst, clip(r.Detail))
	dst = binary.AppendUvarint(dst, r.RingVersion)
	dst = binary.AppendUvarint(dst, r.Epoch)
	dst = binary.AppendUvarint(dst, uint64(r.Partition))
	dst = appendDuration(dst, r.RetryAfter)
	c := &r.Receipt
	for _, v := range [...]int{c.N, c.Need, c.Acks, c.Owners, c.Fallbacks, c.Synced, c.Zones} {
		dst = binary.AppendVarint(dst, int64(v))
	}
	if f&repServedBy != 0 {
		dst = append(dst, r.ServedBy[:]...)
	}
	if f&repContext != 0 {
		dst = appendContext(dst, &r.Context)
	}
	dst = binary.AppendUvarint(dst, uint64(len(r.Failed)))
	for _, x := range r.Failed {
		dst = append(append(dst, x.Store[:]...), byte(x.Reason))
	}
	dst = binary.AppendUvarint(dst, uint64(len(r.Owners)))
	for i := range r.Owners {
		dst = append(dst, r.Owners[i][:]...)
	}
	dst = appendInspect(dst, r.Inspect)
	if r.List != nil {
		dst = sp.appendList(dst, r.List)
	}
	if r.Object != nil {
		dst = sp.appendObject(dst, r.Object)
	}
	if r.Strong != nil {
		dst = sp.appendStrongReply(dst, r.Strong)
	}
	return dst
}

// clip truncates s to MaxDetail bytes, at a character boundary.
func clip(s string) string {
	if len(s) <= MaxDetail {
		return s
	}
	return strings.ToValidUTF8(s[:MaxDetail], "")
}

func appendInspect(dst []byte, rows []step.InspectRow) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(rows)))
	for i := range rows {
		r := &rows[i]
		dst = append(dst, r.Store[:]...)
		dst = append(dst, bitIf(r.Fallback, insFallback)|bitIf(r.InSync, insInSync)|bitIf(!r.Version.IsZero(), insVersion), byte(r.State))
		dst = binary.BigEndian.AppendUint64(dst, r.Hash)
		dst = binary.BigEndian.AppendUint64(dst, uint64(r.HLC))
		dst = binary.AppendVarint(dst, int64(r.Size))
		dst = appendVector(dst, r.Dots)
		if !r.Version.IsZero() {
			dst = appendVersion(dst, r.Version)
		}
	}
	return dst
}

func (sp *splitter) appendList(dst []byte, l *step.ListPage) []byte {
	dst = appendBytes(dst, l.Next)
	dst = binary.AppendUvarint(dst, uint64(len(l.Rows)))
	for i := range l.Rows {
		r := &l.Rows[i]
		dst = append(appendBytes(dst, r.Key), bitIf(r.Object != nil, lisObject)|bitIf(r.Strong != nil, lisStrong))
		if r.Object != nil {
			dst = sp.appendObject(dst, r.Object)
		}
		if r.Strong != nil {
			dst = sp.appendStrongValue(dst, r.Strong)
		}
	}
	return dst
}

// readReply reads a reply.
func readReply(d *decoder) *step.Reply {
	r := &step.Reply{Code: protocol.Code(d.upTo(byte(protocol.CodeCount - 1))), Outcome: protocol.Outcome(d.upTo(byte(protocol.Unknown)))}
	f := d.flags(repKnown)
	if f&repComplete != 0 && f&repList == 0 {
		d.fail()
	}
	r.NothingWritten, r.Shared = f&repNothingWritten != 0, f&repShared != 0
	r.Detail = d.text(MaxDetail)
	r.RingVersion = d.uvarint()
	r.Epoch = d.uvarint()
	r.Partition = uint32(d.uvarintTo(1<<32 - 1))
	r.RetryAfter = d.duration()
	r.Receipt = protocol.Receipt{
		N:         d.number(),
		Need:      d.number(),
		Acks:      d.number(),
		Owners:    d.number(),
		Fallbacks: d.number(),
		Synced:    d.number(),
		Zones:     d.number(),
	}
	if f&repServedBy != 0 {
		r.ServedBy = d.sid()
		if r.ServedBy.IsZero() {
			d.fail()
		}
	}
	if f&repContext != 0 {
		readContext(d, &r.Context)
		if r.Context.IsZero() {
			d.fail()
		}
	}
	r.Failed = readFailures(d)
	r.Owners = readSids(d)
	r.Inspect = readInspect(d)
	if f&repList != 0 {
		r.List = readList(d)
		r.List.Complete = f&repComplete != 0
	}
	if f&repObject != 0 {
		r.Object = readObject(d)
	}
	if f&repStrong != 0 {
		r.Strong = readStrongReply(d)
	}
	return r
}

func readFailures(d *decoder) []quorum.Failure {
	n := d.count(MaxStores, minFailure)
	if n == 0 {
		return nil
	}
	out := make([]quorum.Failure, n)
	for i := range out {
		out[i] = quorum.Failure{Store: d.sid(), Reason: readReason(d)}
	}
	return out
}

func readSids(d *decoder) []hashring.SID {
	n := d.count(MaxStores, 16)
	if n == 0 {
		return nil
	}
	out := make([]hashring.SID, n)
	for i := range out {
		out[i] = d.sid()
	}
	return out
}

func readInspect(d *decoder) []step.InspectRow {
	n := d.count(MaxStores, minInspect)
	if n == 0 {
		return nil
	}
	out := make([]step.InspectRow, n)
	for i := range out {
		r := &out[i]
		r.Store = d.sid()
		f := d.flags(insKnown)
		r.Fallback, r.InSync = f&insFallback != 0, f&insInSync != 0
		r.State = step.ReplicaState(d.upTo(byte(step.ReplicaStates - 1)))
		r.Hash = d.u64()
		r.HLC = version.HLC(d.u64())
		r.Size = d.number()
		r.Dots = readDots(d)
		if f&insVersion != 0 {
			r.Version = readVersion(d)
			if r.Version.IsZero() {
				d.fail()
			}
		}
	}
	return out
}

// readDots reads sibling dots. Unlike in a vector, they are unordered and an actor may repeat.
func readDots(d *decoder) []version.Dot {
	n := d.count(MaxSiblings, minDot)
	if n == 0 {
		return nil
	}
	out := make([]version.Dot, n)
	for i := range out {
		out[i] = readDot(d)
	}
	return out
}

func readList(d *decoder) *step.ListPage {
	l := &step.ListPage{Next: d.bytes(protocol.MaxKey)}
	n := d.count(protocol.MaxListLimit, minListRow)
	if n == 0 {
		return l
	}
	l.Rows = make([]step.ListRow, n)
	for i := 0; i < n && !d.bad; i++ {
		r := &l.Rows[i]
		r.Key = d.nonEmpty(protocol.MaxKey)
		f := d.flags(lisObject | lisStrong)
		if f&lisObject != 0 {
			r.Object = readObject(d)
		}
		if f&lisStrong != 0 {
			r.Strong = readStrongValue(d)
		}
	}
	return l
}
