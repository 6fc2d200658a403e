package wire

import (
	"encoding/binary"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

func (sp *splitter) appendCopy(dst []byte, m *bulk.Message[[]step.Row]) []byte {
	dst = appendBulk(dst, m)
	if m.Kind == bulk.Data {
		dst = sp.appendCopiedRows(dst, m.Batch.Rows)
	}
	return dst
}

func readCopy(d *decoder) *bulk.Message[[]step.Row] {
	m := readBulk[[]step.Row](d)
	if m.Kind == bulk.Data {
		m.Batch.Rows = readCopiedRows(d)
	}
	return m
}

// appendBulk appends the fields that m's kind uses, except for the rows of a batch. The caller adds those: a function
// argument for them would move the decoder of every message to the heap.
func appendBulk[T any](dst []byte, m *bulk.Message[T]) []byte {
	dst = append(dst, byte(m.Kind))
	dst = binary.BigEndian.AppendUint64(dst, m.Stream)
	switch m.Kind {
	case bulk.Ack:
		dst = binary.AppendUvarint(dst, m.Seq)
		dst = binary.AppendUvarint(dst, m.Stored)
		dst = appendBytes(dst, m.At)
	case bulk.Data:
		dst = append(dst, bitIf(m.Batch.Last, msgEnd))
		dst = binary.AppendUvarint(dst, m.Seq)
		dst = binary.BigEndian.AppendUint64(dst, m.Sum)
		dst = appendBytes(dst, m.At)
		dst = appendBytes(dst, m.Batch.Next)
	}
	return dst
}

func readBulk[T any](d *decoder) *bulk.Message[T] {
	m := &bulk.Message[T]{Kind: bulk.Kind(d.upTo(byte(bulk.KindCount - 1))), Stream: d.u64()}
	switch m.Kind {
	case bulk.Ack:
		m.Seq = d.uvarint()
		m.Stored = d.uvarint()
		m.At = d.bytes(MaxCursor)
	case bulk.Data:
		m.Batch.Last = d.flags(msgEnd) != 0
		m.Seq = d.uvarint()
		m.Sum = d.u64()
		m.At = d.bytes(MaxCursor)
		m.Batch.Next = d.bytes(MaxCursor)
	}
	return m
}

// appendSortedKey appends a key as the length of the prefix that it shares with the key before it, and the rest.
func appendSortedKey(dst, before, key []byte) []byte {
	shared := sharedPrefix(before, key)
	return appendBytes(binary.AppendUvarint(dst, uint64(shared)), key[shared:])
}

func sharedPrefix(a, b []byte) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// readSortedKey returns a key in memory of its own. A key has only one encoding: it shares all that it can.
func readSortedKey(d *decoder, before []byte) []byte {
	shared := int(d.uvarintTo(uint64(len(before))))
	key := slices.Concat(before[:shared], d.bytes(protocol.MaxKey-shared))
	if len(key) == 0 || sharedPrefix(before, key) != shared {
		d.fail()
	}
	return key
}

const minCopiedRow = 1 + 2 + 2 // bucket, key, object

func (sp *splitter) appendCopiedRows(dst []byte, rows []step.Row) []byte {
	dst = slices.Grow(dst, min(rowsSize(rows), bulk.DefaultLimits.BatchBytes)) // large values are not copied
	dst = binary.AppendUvarint(dst, uint64(len(rows)))
	before := &step.Row{}
	for i := range rows {
		r := &rows[i]
		dst = binary.AppendUvarint(dst, uint64(r.Bucket))
		dst = appendSortedKey(dst, before.Key, r.Key)
		dst = sp.appendObject(dst, r.Object)
		before = r
	}
	return dst
}

// readCopiedRows reads rows that ascend strictly.
func readCopiedRows(d *decoder) []step.Row {
	n := d.count(MaxRows, minCopiedRow)
	if n == 0 {
		return nil
	}
	rows := make([]step.Row, n)
	before := &step.Row{}
	for i := 0; i < n && !d.bad; i++ {
		r := &rows[i]
		r.Bucket = hashring.BucketID(d.uvarint())
		r.Key = readSortedKey(d, before.Key)
		r.Object = readObject(d)
		if step.CompareRows(*before, *r) >= 0 {
			d.fail()
		}
		before = r
	}
	return rows
}
