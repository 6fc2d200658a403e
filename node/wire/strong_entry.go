package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Flags of an entry; the lowest two bits are its kind.
const (
	entryKind      byte = 3
	entryDone      byte = 4
	entryOld       byte = 8  // effects only
	entryOldExpiry byte = 16 // likewise
	entryMore      byte = 32 // likewise
)

// Flags of a value.
const (
	valTombstone byte = 1 << iota // excludes all other flags
	valCounter
	valContentType
	valStripes
	valExpiry
	valKnown = valTombstone | valCounter | valContentType | valStripes | valExpiry
)

// appendEntry appends e without its index. The version of an effect and of its completion record is the
// entry's position, so only the incarnation is encoded. A barrier has only epoch and time; a refusal adds
// its completion record.
func (sp *splitter) appendEntry(dst []byte, e *strong.Entry) []byte {
	f := byte(e.Kind) | bitIf(e.Done != nil, entryDone) | bitIf(e.Kind == strong.Effect && e.Old != 0, entryOld) |
		bitIf(e.Kind == strong.Effect && e.OldExpiryMS != 0, entryOldExpiry) | bitIf(len(e.More) > 0, entryMore)
	dst = append(dst, f)
	dst = binary.AppendVarint(binary.AppendUvarint(dst, e.Epoch), e.TimeMS)
	if e.Kind == strong.Effect {
		dst = appendBytes(binary.AppendUvarint(dst, uint64(e.Bucket)), e.Key)
		if f&entryOld != 0 {
			dst = binary.AppendUvarint(binary.BigEndian.AppendUint64(dst, e.Old), uint64(e.OldSize))
		}
		if f&entryOldExpiry != 0 {
			dst = binary.AppendUvarint(dst, uint64(e.OldExpiryMS))
		}
		dst = binary.AppendUvarint(dst, e.Value.Version.Incarnation)
		dst = sp.appendValueBody(dst, e.Value)
		if f&entryMore != 0 {
			dst = sp.appendChanges(dst, e.More)
		}
	}
	if e.Done != nil {
		dst = appendCompletion(dst, e.Done, e.Kind != strong.Effect)
	}
	return dst
}

// effect allocates an entry together with its value, since nearly every entry has one.
type effect struct {
	entry strong.Entry
	value strong.Value
}

// readEntry decodes the entry at index into space. It returns nil if the entry is malformed.
func readEntry(d *decoder, index uint64, space *effect) *strong.Entry {
	f := d.flags(entryKind | entryDone | entryOld | entryOldExpiry | entryMore)
	e := &space.entry
	kind := strong.Kind(f & entryKind)
	if kind == strong.Effect {
		e.Value = &space.value
	}
	e.Kind, e.Index = kind, index
	e.Epoch, e.TimeMS = d.uvarint(), d.varint()
	if kind == strong.Effect {
		e.Bucket, e.Key = hashring.BucketID(d.uvarint()), d.nonEmpty(protocol.MaxKey)
		if f&entryOld != 0 {
			e.Old = d.nonZero(d.u64())
			e.OldSize = uint32(d.uvarintTo(protocol.MaxValue))
		}
		if f&entryOldExpiry != 0 {
			e.OldExpiryMS = readExpiryMS(d)
		}
		e.Value.Version = strong.Version{Incarnation: d.uvarint(), Epoch: e.Epoch, Index: index}
		readValueBody(d, e.Value)
		if f&entryMore != 0 {
			e.More = readChanges(d, e.Value.Version)
		}
	}
	if f&entryDone != 0 {
		e.Done = readCompletion(d, kind != strong.Effect)
		if kind == strong.Effect {
			e.Done.Version = e.Value.Version
		}
	}
	strayFlags := f&(entryOld|entryOldExpiry|entryMore) != 0
	wrongRecord := (kind == strong.Refusal) != (e.Done != nil) // a refusal must have a completion record, and a barrier must not
	if kind == 0 || kind != strong.Effect && (strayFlags || wrongRecord) {
		d.fail()
	}
	if d.bad {
		return nil
	}
	return e
}

func appendVersion(dst []byte, v strong.Version) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(dst, v.Incarnation), v.Epoch), v.Index)
}

func readVersion(d *decoder) strong.Version {
	return strong.Version{Incarnation: d.uvarint(), Epoch: d.uvarint(), Index: d.uvarint()}
}

func (sp *splitter) appendStrongValue(dst []byte, v *strong.Value) []byte {
	return sp.appendValueBody(appendVersion(dst, v.Version), v)
}

func readStrongValue(d *decoder) *strong.Value {
	v := &strong.Value{Version: readVersion(d)}
	readValueBody(d, v)
	return v
}

func (sp *splitter) appendValueBody(dst []byte, v *strong.Value) []byte {
	if v.Tombstone {
		return append(dst, valTombstone)
	}
	f := bitIf(v.Counter, valCounter) |
		bitIf(v.ContentType != "", valContentType) |
		bitIf(v.Stripes != 0, valStripes) |
		bitIf(v.ExpiryMS != 0, valExpiry)
	dst = append(dst, f)
	if f&valExpiry != 0 {
		dst = binary.AppendUvarint(dst, uint64(v.ExpiryMS))
	}
	if f&valStripes != 0 {
		dst = append(dst, v.Stripes)
	}
	if f&valContentType != 0 {
		dst = appendString(dst, v.ContentType)
	}
	return sp.appendValue(binary.BigEndian.AppendUint32(dst, v.Sum), v.Data)
}

func readValueBody(d *decoder, v *strong.Value) {
	f := d.flags(valKnown)
	v.Tombstone = f&valTombstone != 0
	if v.Tombstone {
		if f != valTombstone {
			d.fail()
		}
		return
	}
	v.Counter = f&valCounter != 0
	if f&valExpiry != 0 {
		v.ExpiryMS = readExpiryMS(d)
	}
	if f&valStripes != 0 {
		v.Stripes = uint8(d.nonZero(uint64(d.upTo(step.MaxStripes))))
	}
	if f&valContentType != 0 {
		v.ContentType = contentType(d.nonEmpty(protocol.MaxContentType))
	}
	v.Sum = d.u32()
	v.Data = d.bytes(protocol.MaxValue)
}

// readExpiryMS reads a time above zero.
func readExpiryMS(d *decoder) int64 { return int64(d.nonZero(d.uvarintTo(math.MaxInt64))) }

// appendCompletion appends c. Callers omit the version if the enclosing entry implies it.
func appendCompletion(dst []byte, c *strong.Completion, version bool) []byte {
	dst = append(binary.AppendUvarint(dst, uint64(c.ID.StampMS)), c.ID.Nonce[:]...)
	dst = append(binary.BigEndian.AppendUint64(dst, c.Digest), byte(c.Code))
	dst = binary.AppendVarint(dst, c.Count)
	if version {
		dst = appendVersion(dst, c.Version)
	}
	return dst
}

func readCompletion(d *decoder, version bool) *strong.Completion {
	c := &strong.Completion{ID: readStrongID(d), Digest: d.u64(), Code: strong.Code(d.upTo(byte(strong.CodeCount - 1))), Count: d.varint()}
	if version {
		c.Version = readVersion(d)
	}
	return c
}

func readStrongID(d *decoder) strong.RequestID {
	return strong.RequestID{StampMS: int64(d.uvarintTo(math.MaxInt64)), Nonce: d.id16()}
}

// Each stored row of a strong partition is a format byte, the body, and the CRC-32C of both. Decoders
// return ErrCorrupt if the checksum or layout is wrong (D4), and a *VersionError if the row is intact but
// has a newer format.

// StrongFormat is the first byte of every such row.
const StrongFormat = 1

func sealRow(dst []byte, from int) []byte {
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[from:], castagnoli))
}

// openRow verifies a row and returns a decoder for its body.
func openRow(what string, b []byte) (decoder, error) {
	if len(b) < recordOverhead {
		return decoder{}, fmt.Errorf("%w: %s of %d bytes", ErrCorrupt, what, len(b))
	}
	body, sum := b[:len(b)-4], binary.BigEndian.Uint32(b[len(b)-4:])
	if got := crc32.Checksum(body, castagnoli); got != sum {
		return decoder{}, fmt.Errorf("%w: %s of %d bytes, CRC-32C %08x, stored %08x", ErrCorrupt, what, len(b), got, sum)
	}
	if body[0] != StrongFormat {
		return decoder{}, &VersionError{What: what, Got: body[0], Want: StrongFormat}
	}
	return decoder{b: body[1:]}, nil
}

// closeRow returns ErrCorrupt unless the whole row was decoded without error.
func (d *decoder) closeRow(what string, size int) error {
	if !d.done() {
		return fmt.Errorf("%w: %s of %d bytes", ErrCorrupt, what, size)
	}
	return nil
}

// AppendStrongValue appends the stored form of a value.
func AppendStrongValue(dst []byte, v *strong.Value) []byte {
	from := len(dst)
	dst = unsplit.appendStrongValue(append(dst, StrongFormat), v)
	if v.Omitted != 0 { // only rows have this field: no message carries a value without its data
		dst = binary.AppendUvarint(dst, uint64(v.Omitted))
	}
	return sealRow(dst, from)
}

// DecodeStrongValue decodes a stored value. Its data aliases b.
func DecodeStrongValue(b []byte) (*strong.Value, error) {
	const what = "strong value"
	d, err := openRow(what, b)
	if err != nil {
		return nil, err
	}
	v := readStrongValue(&d)
	if len(d.b) > 0 && v.Live() && len(v.Data) == 0 {
		v.Omitted = uint32(d.nonZero(d.uvarintTo(protocol.MaxValue)))
	}
	return v, d.closeRow(what, len(b))
}

// AppendCompletion appends the stored form of a completion record.
func AppendCompletion(dst []byte, c *strong.Completion) []byte {
	from := len(dst)
	return sealRow(appendCompletion(append(dst, StrongFormat), c, true), from)
}

// DecodeCompletion decodes a stored completion record.
func DecodeCompletion(b []byte) (*strong.Completion, error) {
	const what = "completion record"
	d, err := openRow(what, b)
	if err != nil {
		return nil, err
	}
	c := readCompletion(&d, true)
	return c, d.closeRow(what, len(b))
}

// Flags of a hard row.
const (
	hardDiverged byte = 1 << iota
	hardLease         // an upper bound on granted leases follows, in nanoseconds
	hardExpires
	hardCounts  // the counts of the buckets follow
	hardInstall // the state of a snapshot in progress follows
)

// AppendHard appends the stored form of a partition's hard row.
func AppendHard(dst []byte, h *strong.Hard) []byte {
	from := len(dst)
	flags := bitIf(h.Diverged, hardDiverged) | bitIf(h.Lease != 0, hardLease) | bitIf(h.Expires, hardExpires)
	flags |= bitIf(len(h.Buckets) > 0, hardCounts) | bitIf(h.Install != nil, hardInstall)
	dst = append(dst, StrongFormat, flags)
	for _, v := range [...]uint64{h.Promised, h.Base.Epoch, h.Base.Index, h.Commit, h.Applied, h.Generation} {
		dst = binary.AppendUvarint(dst, v)
	}
	dst = binary.BigEndian.AppendUint64(binary.AppendVarint(dst, h.LogTimeMS), h.Sum)
	if h.Lease != 0 {
		dst = binary.AppendUvarint(dst, uint64(h.Lease))
	}
	if len(h.Buckets) > 0 {
		dst = appendCounts(dst, h.Buckets)
	}
	if h.Install != nil {
		dst = appendInstall(dst, h.Install)
	}
	return sealRow(dst, from)
}

func appendInstall(dst []byte, in *strong.Install) []byte {
	dst = binary.AppendUvarint(dst, in.Generation)
	dst = appendBytes(dst, in.Position)
	dst = binary.AppendUvarint(dst, in.Rows)
	dst = binary.AppendVarint(dst, in.LogTimeMS)
	dst = binary.BigEndian.AppendUint64(dst, in.Sum)
	return appendCounts(dst, in.Buckets)
}

func readInstall(d *decoder) *strong.Install {
	return &strong.Install{
		Generation: d.uvarint(),
		Position:   bytes.Clone(d.bytes(MaxCursor)),
		Rows:       d.uvarint(),
		LogTimeMS:  d.varint(),
		Sum:        d.u64(),
		Buckets:    readCounts(d),
	}
}

// DecodeHard decodes a stored hard row.
func DecodeHard(b []byte) (strong.Hard, error) {
	const what = "hard row"
	d, err := openRow(what, b)
	if err != nil {
		return strong.Hard{}, err
	}
	f := d.flags(hardDiverged | hardLease | hardExpires | hardCounts | hardInstall)
	h := strong.Hard{
		Diverged:   f&hardDiverged != 0,
		Expires:    f&hardExpires != 0,
		Promised:   d.uvarint(),
		Base:       strong.Position{Epoch: d.uvarint(), Index: d.uvarint()},
		Commit:     d.uvarint(),
		Applied:    d.uvarint(),
		Generation: d.uvarint(),
		LogTimeMS:  d.varint(),
		Sum:        d.u64(),
	}
	if f&hardLease != 0 {
		h.Lease = readPositiveDuration(&d)
	}
	if f&hardCounts != 0 {
		h.Buckets = readCounts(&d)
		d.nonZero(uint64(len(h.Buckets)))
	}
	if f&hardInstall != 0 {
		h.Install = readInstall(&d)
	}
	return h, d.closeRow(what, len(b))
}

// minCount is the smallest encoded size of a strong.Count.
const minCount = 1 + 8 + 1 + 1

func appendCounts(dst []byte, counts strong.Counts) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(counts)))
	for _, c := range counts {
		dst = binary.BigEndian.AppendUint64(binary.AppendUvarint(dst, uint64(c.Bucket)), c.Sum)
		dst = binary.AppendVarint(binary.AppendVarint(dst, c.Keys), c.Bytes)
	}
	return dst
}

func readCounts(d *decoder) (counts strong.Counts) {
	for range d.count(math.MaxInt32, minCount) {
		c := strong.Count{Bucket: hashring.BucketID(d.uvarint()), Sum: d.u64(), Keys: d.varint(), Bytes: d.varint()}
		if len(counts) > 0 && c.Bucket <= counts[len(counts)-1].Bucket {
			d.fail()
		}
		counts = append(counts, c)
	}
	return counts
}
