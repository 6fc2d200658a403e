package wire

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Consecutive entries have much in common. In a list each is encoded relative to those before it, so that a store which
// catches up is sent little more than the keys and values that it has missed.

const (
	minStrongEntry = 3 // flags, epoch, time
	// entriesPerAlloc is how many entries share an allocation. A log releases neighbours at about the same
	// time.
	entriesPerAlloc = 16
	// shareKeysFrom is the length from which a list shares the prefixes of keys. The reader must then copy each key, which
	// the short lists of a follower that keeps up are spared.
	shareKeysFrom = 128
)

// recent is what the earlier entries of a list were last seen to have.
type recent struct {
	timeMS      int64
	stampMS     int64
	bucket      hashring.BucketID
	incarnation uint64
	key         []byte // nil if keys are not shared
	contentType string
}

// flip replaces e's numbers by the bits in which they differ from the recent ones. A second flip restores them.
func (r *recent) flip(e *strong.Entry) {
	e.TimeMS ^= r.timeMS
	if e.Done != nil {
		e.Done.ID.StampMS ^= r.stampMS
	}
	if e.Kind == strong.Effect {
		e.Bucket ^= r.bucket
		e.Value.Version.Incarnation ^= r.incarnation
	}
}

func (r *recent) note(e *strong.Entry, shareKeys bool) {
	r.timeMS = e.TimeMS
	if e.Done != nil {
		r.stampMS = e.Done.ID.StampMS
	}
	if e.Kind != strong.Effect {
		return
	}
	r.bucket = e.Bucket
	r.incarnation = e.Value.Version.Incarnation
	if e.Value.Live() {
		r.contentType = e.Value.ContentType
	}
	if shareKeys {
		r.key = e.Key
	}
}

// likeness returns what an effect shares with the recent ones: the bytes of a key prefix, which leaves at least one byte,
// and below them a bit for the content type.
func (r *recent) likeness(e *strong.Entry) uint64 {
	if e.Kind != strong.Effect || len(e.Key) == 0 {
		return 0
	}
	shared := sharedPrefix(r.key, e.Key[:len(e.Key)-1])
	sameType := e.Value.Live() && r.contentType != "" && e.Value.ContentType == r.contentType
	return uint64(shared)<<1 | uint64(bitIf(sameType, 1))
}

// appendRelative appends e as it differs from the recent entries.
func (sp *splitter) appendRelative(dst []byte, e *strong.Entry, before *recent) []byte {
	likeness := before.likeness(e)
	relative := *e
	var done strong.Completion
	var value strong.Value
	if e.Done != nil {
		done = *e.Done
		relative.Done = &done
	}
	if e.Kind == strong.Effect {
		value = *e.Value
		relative.Value = &value
		relative.Key = e.Key[likeness>>1:]
	}
	if likeness&1 != 0 {
		value.ContentType = ""
	}
	before.flip(&relative)
	return sp.appendEntry(binary.AppendUvarint(dst, likeness), &relative)
}

// restore turns a decoded relative form into the entry. It returns false unless that is how the entry is encoded.
func (r *recent) restore(e *strong.Entry, likeness uint64) bool {
	r.flip(e)
	if e.Kind != strong.Effect {
		return likeness == 0
	}
	shared, sameType := likeness>>1, likeness&1 != 0
	if shared > uint64(len(r.key)) || sameType && e.Value.ContentType != "" {
		return false
	}
	if shared > 0 {
		e.Key = slices.Concat(r.key[:shared], e.Key)
	}
	if sameType {
		e.Value.ContentType = r.contentType
	}
	if e.Done != nil {
		e.Done.Version = e.Value.Version
	}
	for _, c := range e.More {
		c.Value.Version = e.Value.Version
	}
	return len(e.Key) <= protocol.MaxKey && r.likeness(e) == likeness
}

// appendStrongEntries appends consecutive entries, omitting their indexes.
func (sp *splitter) appendStrongEntries(dst []byte, entries []*strong.Entry) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(entries)))
	var before recent
	for i, e := range entries {
		if i == 0 {
			dst = sp.appendEntry(dst, e)
		} else {
			dst = sp.appendRelative(dst, e, &before)
		}
		before.note(e, len(entries) >= shareKeysFrom)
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
	var before recent
	var space []effect
	for i := range entries {
		if len(space) == 0 {
			space = make([]effect, min(n-i, entriesPerAlloc))
		}
		likeness := uint64(0)
		if i > 0 {
			likeness = d.uvarint()
		}
		e := readEntry(d, after+1+uint64(i), &space[0])
		space = space[1:]
		if d.bad || e.Epoch < epoch || !before.restore(e, likeness) {
			d.fail()
			return nil
		}
		before.note(e, n >= shareKeysFrom)
		entries[i], epoch = e, e.Epoch
	}
	return entries
}

// Flags of a snapshot's batch.
const (
	snapshotFirst byte = 1 << iota
	snapshotUnpaced
	snapshotEntries // the index before them follows, and then they
)

// appendSnapshot appends a message of a snapshot's stream.
func (sp *splitter) appendSnapshot(dst []byte, m *bulk.Message[strong.Slice]) []byte {
	dst = appendBulk(dst, m)
	if m.Kind != bulk.Data {
		return dst
	}
	s := &m.Batch.Rows
	dst = append(dst, bitIf(s.First, snapshotFirst)|bitIf(s.Unpaced, snapshotUnpaced)|bitIf(len(s.Entries) > 0, snapshotEntries))
	dst = binary.AppendVarint(dst, s.LogTimeMS)
	dst = binary.BigEndian.AppendUint64(dst, s.Sum)
	if len(s.Entries) == 0 {
		return sp.appendStrongRows(dst, s.Rows)
	}
	dst = binary.AppendUvarint(dst, s.Entries[0].Index-1)
	return sp.appendStrongEntries(dst, s.Entries)
}

func readSnapshot(d *decoder) *bulk.Message[strong.Slice] {
	m := readBulk[strong.Slice](d)
	if m.Kind != bulk.Data {
		return m
	}
	s := &m.Batch.Rows
	flags := d.flags(snapshotFirst | snapshotUnpaced | snapshotEntries)
	s.First = flags&snapshotFirst != 0
	s.Unpaced = flags&snapshotUnpaced != 0
	s.LogTimeMS = d.varint()
	s.Sum = d.u64()
	if flags&snapshotEntries == 0 {
		s.Rows = readStrongRows(d)
		return m
	}
	s.Entries = readStrongEntries(d, d.uvarint())
	if len(s.Entries) == 0 {
		d.fail()
	}
	return m
}

// Flags of a snapshot row.
const rowDone byte = 1 // a completion record rather than a value

const minStrongRow = 1 + 1 + 2 + 3 + 1 // flags, bucket, key, version, flags of the value

func (sp *splitter) appendStrongRows(dst []byte, rows []strong.Row) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(rows)))
	var keyBefore []byte
	for i := range rows {
		r := &rows[i]
		if r.Done != nil {
			dst = appendCompletion(append(dst, rowDone), r.Done, true)
			continue
		}
		dst = binary.AppendUvarint(append(dst, 0), uint64(r.Bucket))
		dst = appendSortedKey(dst, keyBefore, r.Key)
		dst = sp.appendStrongValue(dst, r.Value)
		keyBefore = r.Key
	}
	return dst
}

func readStrongRows(d *decoder) []strong.Row {
	n := d.count(MaxStrongRows, minStrongRow)
	if n == 0 {
		return nil
	}
	rows := make([]strong.Row, n)
	var keyBefore []byte
	for i := 0; i < n && !d.bad; i++ {
		r := &rows[i]
		if d.flags(rowDone) != 0 {
			r.Done = readCompletion(d, true)
			continue
		}
		r.Bucket = hashring.BucketID(d.uvarint())
		r.Key = readSortedKey(d, keyBefore)
		r.Value = readStrongValue(d)
		keyBefore = r.Key
	}
	return rows
}
