package wire

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

const (
	// MaxStrongMessages limits the strong messages bundled into one peer message.
	MaxStrongMessages = 1 << 12
	// MaxStrongEntries limits the entries per message: 256 KiB of minimum-size entries.
	MaxStrongEntries = 1 << 16
	// MaxStrongRows limits the rows per batch of a snapshot.
	MaxStrongRows = 1 << 12
)

// Fields of a strong message, in wire order.
const (
	smPrev uint32 = 1 << iota
	smLast
	smCommit
	smSafe
	smRound
	smMatch
	smApplied
	smPromised
	smID
	smKey
	smSum   // optional: SumAt, Sum
	smAsked // optional: Asked
	smLease // present with Asked: Lease
	smValue // optional
	smCopy
	smEntries // their indexes follow Prev
)

// Flags of a strong message.
const (
	smLogIntact byte = 1 << iota
	smReject
	smOpen
	smHistory
	smGone
	smHasValue
	smDiffers
	smHasSum
	smHasAsked  = smHasValue // reuses the bit in kinds that have no value
	smScrubbing = smGone     // and this one in acks
	smUrgent    = smOpen     // and this one in snapshots
)

// strongKinds lists the fields of each kind; see strong/message.go. A kind without flags has no flags
// byte.
var strongKinds = [strong.MessageKindCount]struct {
	fields uint32
	flags  byte
}{
	strong.MsgSeal:      {},
	strong.MsgSealAck:   {smLast | smCommit, smLogIntact},
	strong.MsgNak:       {smPromised, 0},
	strong.MsgPull:      {smPrev, 0},
	strong.MsgPullReply: {smPrev | smLast | smCommit | smEntries, smLogIntact | smHistory | smGone},
	strong.MsgAppend: {smPrev | smCommit | smSafe | smRound | smSum | smAsked | smEntries,
		smHistory | smHasSum | smDiffers | smHasAsked},
	strong.MsgAppendAck: {smPrev | smCommit | smRound | smMatch | smApplied | smSum | smAsked | smLease,
		smLogIntact | smReject | smScrubbing | smDiffers | smHasSum | smHasAsked},
	strong.MsgConfirm:        {smRound, 0},
	strong.MsgConfirmAck:     {smRound, smLogIntact},
	strong.MsgReadIndex:      {smID, 0},
	strong.MsgReadIndexReply: {smMatch | smID, smReject},
	strong.MsgPeek:           {smID | smKey, 0},
	strong.MsgPeekReply:      {smLast | smCommit | smPromised | smID | smValue, smLogIntact | smOpen | smHasValue},
	strong.MsgSnapAsk:        {},
	strong.MsgSnapshot:       {smPrev | smCopy, smUrgent},
	strong.MsgSnapshotAck:    {smCopy, smDiffers},
	strong.MsgRelease:        {},
}

const minStrongMessage = 2 // kind, epoch

// clockInPrev reports whether the Prev.Index field carries the sender's clock instead. Only a rejecting
// ack needs Prev.
func clockInPrev(m *strong.Message) bool { return m.Kind == strong.MsgAppendAck && !m.Reject }

// appendStrong appends the messages of one partition or, if several is set, the heartbeats of many.
func (sp *splitter) appendStrong(dst []byte, messages []*strong.Message, several bool) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(messages)))
	for _, m := range messages {
		if several {
			dst = binary.AppendUvarint(dst, uint64(m.Partition))
		}
		dst = sp.appendStrongMessage(dst, m)
	}
	return dst
}

func (sp *splitter) appendStrongMessage(dst []byte, m *strong.Message) []byte {
	kind := &strongKinds[m.Kind]
	dst = binary.AppendUvarint(append(dst, byte(m.Kind)), m.Epoch)
	has := func(f uint32) bool { return kind.fields&f != 0 }
	if kind.flags != 0 {
		flags := bitIf(m.LogIntact, smLogIntact) |
			bitIf(m.Reject, smReject) |
			bitIf(m.Open, smOpen) |
			bitIf(m.History, smHistory) |
			bitIf(m.Gone, smGone) |
			bitIf(m.Scrubbing, smScrubbing) |
			bitIf(m.Urgent, smUrgent) |
			bitIf(has(smValue) && m.Value != nil, smHasValue) |
			bitIf(has(smAsked) && m.Asked != 0, smHasAsked) |
			bitIf(m.Differs, smDiffers) |
			bitIf(m.SumAt != 0, smHasSum)
		dst = append(dst, kind.flags&flags)
	}
	number := func(f uint32, v uint64) {
		if has(f) {
			dst = binary.AppendUvarint(dst, v)
		}
	}
	number(smPrev, m.Prev.Epoch)
	if clockInPrev(m) {
		number(smPrev, uint64(m.WallMS))
	} else {
		number(smPrev, m.Prev.Index)
	}
	number(smLast, m.Last.Epoch)
	number(smLast, m.Last.Index)
	number(smCommit, m.Commit)
	number(smSafe, m.Safe)
	number(smRound, m.Round)
	number(smMatch, m.Match)
	number(smApplied, m.Applied)
	number(smPromised, m.Promised)
	if has(smID) {
		dst = binary.BigEndian.AppendUint64(dst, m.ID)
	}
	if has(smKey) {
		dst = appendBytes(binary.AppendUvarint(dst, uint64(m.Bucket)), m.Key)
	}
	if has(smSum) && m.SumAt != 0 {
		dst = binary.BigEndian.AppendUint64(binary.AppendUvarint(dst, m.SumAt), m.Sum)
	}
	if has(smAsked) && m.Asked != 0 {
		dst = binary.AppendUvarint(dst, uint64(m.Asked))
		number(smLease, uint64(m.Lease))
	}
	if has(smValue) && m.Value != nil {
		dst = sp.appendStrongValue(dst, m.Value)
	}
	if has(smCopy) {
		dst = sp.appendSnapshot(dst, m.Copy)
	}
	if has(smEntries) {
		dst = sp.appendStrongEntries(dst, m.Entries)
	}
	return dst
}

func readStrong(d *decoder, several bool) []*strong.Message {
	n := d.count(MaxStrongMessages, minStrongMessage)
	if n == 0 {
		d.fail() // an empty bundle is never sent
		return nil
	}
	// Do not preallocate: in memory a message is a hundred times its minimum encoded size.
	out := make([]*strong.Message, 0, min(n, 4))
	for range n {
		m := &strong.Message{Idle: several}
		if several {
			m.Partition = uint32(d.uvarintTo(math.MaxUint32))
		}
		readStrongMessage(d, m)
		if d.bad {
			return nil
		}
		out = append(out, m)
	}
	return out
}

func readStrongMessage(d *decoder, m *strong.Message) {
	m.Kind = strong.MessageKind(d.upTo(byte(strong.MessageKindCount - 1)))
	if m.Kind == 0 {
		d.fail()
		return
	}
	kind := &strongKinds[m.Kind]
	m.Epoch = d.uvarint()
	var f byte
	if kind.flags != 0 {
		f = d.flags(kind.flags)
	}
	m.LogIntact = f&smLogIntact != 0
	m.Reject = f&smReject != 0
	m.Open = f&smOpen != 0 && m.Kind != strong.MsgSnapshot
	m.Urgent = f&smUrgent != 0 && m.Kind == strong.MsgSnapshot
	m.History = f&smHistory != 0
	m.Gone = f&smGone != 0 && m.Kind != strong.MsgAppendAck
	m.Scrubbing = f&smScrubbing != 0 && m.Kind == strong.MsgAppendAck
	m.Differs = f&smDiffers != 0
	has := func(f uint32) bool { return kind.fields&f != 0 }
	number := func(f uint32, v *uint64) {
		if has(f) {
			*v = d.uvarint()
		}
	}
	number(smPrev, &m.Prev.Epoch)
	number(smPrev, &m.Prev.Index)
	if clockInPrev(m) {
		m.WallMS, m.Prev.Index = int64(m.Prev.Index), 0
	}
	number(smLast, &m.Last.Epoch)
	number(smLast, &m.Last.Index)
	number(smCommit, &m.Commit)
	number(smSafe, &m.Safe)
	number(smRound, &m.Round)
	number(smMatch, &m.Match)
	number(smApplied, &m.Applied)
	number(smPromised, &m.Promised)
	if has(smID) {
		m.ID = d.u64()
	}
	if has(smKey) {
		m.Bucket, m.Key = hashring.BucketID(d.uvarint()), d.nonEmpty(protocol.MaxKey)
	}
	if f&smHasSum != 0 {
		m.SumAt, m.Sum = d.nonZero(d.uvarint()), d.u64()
	}
	if has(smAsked) && f&smHasAsked != 0 {
		m.Asked = readPositiveDuration(d)
		if has(smLease) {
			m.Lease = readPositiveDuration(d)
		}
	}
	if has(smValue) && f&smHasValue != 0 {
		m.Value = readStrongValue(d)
	}
	if has(smCopy) {
		m.Copy = readSnapshot(d)
	}
	if has(smEntries) {
		m.Entries = readStrongEntries(d, m.Prev.Index)
	}
}

// readPositiveDuration reads a duration above zero.
func readPositiveDuration(d *decoder) time.Duration {
	return time.Duration(d.nonZero(d.uvarintTo(math.MaxInt64)))
}
