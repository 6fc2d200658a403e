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
	// MaxStrongRows limits the rows per snapshot slice. Replicas request 256.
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
	smPart
	smAfter
	smNext
	smLogTime
	smSum   // optional: SumAt, Sum
	smAsked // optional: Asked
	smLease // present with Asked: Lease
	smValue // optional
	smRows
	smEntries // their indexes follow Prev, or Match in a snapshot
)

// Flags of a strong message.
const (
	smLogIntact byte = 1 << iota
	smReject
	smOpen
	smMore
	smGone
	smHasValue
	smDiffers
	smHasSum
	smHasAsked = smHasValue // reuses the bit in kinds that have no value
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
	strong.MsgPullReply: {smPrev | smLast | smEntries, smGone},
	strong.MsgAppend:    {smPrev | smCommit | smSafe | smRound | smSum | smAsked | smEntries, smHasSum | smDiffers | smHasAsked},
	strong.MsgAppendAck: {smPrev | smRound | smMatch | smApplied | smSum | smAsked | smLease,
		smLogIntact | smReject | smDiffers | smHasSum | smHasAsked},
	strong.MsgConfirm:        {smRound, 0},
	strong.MsgConfirmAck:     {smRound, smLogIntact},
	strong.MsgReadIndex:      {smID, 0},
	strong.MsgReadIndexReply: {smMatch | smID, smReject},
	strong.MsgPeek:           {smID | smKey, 0},
	strong.MsgPeekReply:      {smLast | smCommit | smPromised | smID | smValue, smLogIntact | smOpen | smHasValue},
	strong.MsgSnapOffer:      {smPrev | smCommit | smRound, 0},
	strong.MsgSnapAsk:        {smPrev | smMatch | smPart | smAfter, 0},
	strong.MsgSnapReply:      {smPrev | smCommit | smMatch | smPart | smAfter | smNext | smLogTime | smRows | smEntries, smMore | smGone},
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
			bitIf(m.More, smMore) |
			bitIf(m.Gone, smGone) |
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
	if has(smPart) {
		dst = append(dst, byte(m.Part))
	}
	if has(smAfter) {
		dst = appendBytes(dst, m.After)
	}
	if has(smNext) {
		dst = appendBytes(dst, m.Next)
	}
	if has(smLogTime) {
		dst = binary.AppendVarint(dst, m.LogTimeMS)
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
	if has(smRows) {
		dst = sp.appendStrongRows(dst, m.Rows)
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
	m.Open = f&smOpen != 0
	m.More = f&smMore != 0
	m.Gone = f&smGone != 0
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
	if has(smPart) {
		m.Part = strong.Part(d.upTo(byte(strong.PartLog)))
	}
	if has(smAfter) {
		m.After = d.bytes(MaxCursor)
	}
	if has(smNext) {
		m.Next = d.bytes(MaxCursor)
	}
	if has(smLogTime) {
		m.LogTimeMS = d.varint()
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
	if has(smRows) {
		m.Rows = readStrongRows(d)
	}
	if has(smEntries) {
		after := m.Prev.Index
		if m.Kind == strong.MsgSnapReply {
			after = m.Match
		}
		m.Entries = readStrongEntries(d, after)
	}
}

// readPositiveDuration reads a duration above zero.
func readPositiveDuration(d *decoder) time.Duration {
	return time.Duration(d.nonZero(d.uvarintTo(math.MaxInt64)))
}

// Flags of a snapshot row.
const rowDone byte = 1 // a completion record rather than a value

const minStrongRow = 1 + 1 + 2 + 3 + 1 // flags, bucket, key of one byte, version, flags of the value

func (sp *splitter) appendStrongRows(dst []byte, rows []strong.Row) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(rows)))
	for i := range rows {
		r := &rows[i]
		if r.Done != nil {
			dst = appendCompletion(append(dst, rowDone), r.Done, true)
			continue
		}
		dst = appendBytes(binary.AppendUvarint(append(dst, 0), uint64(r.Bucket)), r.Key)
		dst = sp.appendStrongValue(dst, r.Value)
	}
	return dst
}

func readStrongRows(d *decoder) []strong.Row {
	n := d.count(MaxStrongRows, minStrongRow)
	if n == 0 {
		return nil
	}
	rows := make([]strong.Row, n)
	for i := 0; i < n && !d.bad; i++ {
		r := &rows[i]
		if d.flags(rowDone) != 0 {
			r.Done = readCompletion(d, true)
			continue
		}
		r.Bucket, r.Key = hashring.BucketID(d.uvarint()), d.nonEmpty(protocol.MaxKey)
		r.Value = readStrongValue(d)
	}
	return rows
}

const (
	minStrongEntry = 3 // flags, epoch, time
	// entriesPerAlloc is how many entries share an allocation. A log releases neighbours at about the same
	// time.
	entriesPerAlloc = 16
)

// appendStrongEntries appends consecutive entries, omitting their indexes.
func (sp *splitter) appendStrongEntries(dst []byte, entries []*strong.Entry) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(entries)))
	for _, e := range entries {
		dst = sp.appendEntry(dst, e)
	}
	return dst
}

// readStrongEntries reads the entries that follow index after. Their epochs must not decrease.
func readStrongEntries(d *decoder, after uint64) []*strong.Entry {
	n := d.count(MaxStrongEntries, minStrongEntry)
	if n == 0 {
		return nil
	}
	if after > math.MaxUint64-uint64(n) {
		d.fail()
		return nil
	}
	entries, epoch := make([]*strong.Entry, n), uint64(0)
	var space []effect
	for i := range entries {
		if len(space) == 0 {
			space = make([]effect, min(n-i, entriesPerAlloc))
		}
		e := readEntry(d, after+1+uint64(i), &space[0])
		space = space[1:]
		if d.bad || e.Epoch < epoch {
			d.fail()
			return nil
		}
		entries[i], epoch = e, e.Epoch
	}
	return entries
}
