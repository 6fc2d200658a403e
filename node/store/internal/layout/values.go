package layout

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/fields"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/quorum/version"
)

// Values other than records are sealed: a format byte, the fields, and a CRC-32C of both. node/wire
// defines the encoding of records.
const (
	sealFormat   = 1
	SealOverhead = 1 + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// BeginSeal begins a sealed value. Its fields follow, and then EndSeal.
func BeginSeal(dst []byte) []byte { return append(dst, sealFormat) }

// EndSeal ends the sealed value that begins at dst[from].
func EndSeal(dst []byte, from int) []byte {
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[from:], castagnoli))
}

// Unseal checks and strips the seal. Errors: step.ErrCorrupt.
func Unseal(b []byte) ([]byte, error) {
	if len(b) < SealOverhead {
		return nil, fmt.Errorf("%w: %d bytes", step.ErrCorrupt, len(b))
	}
	body := b[:len(b)-4]
	stored := binary.BigEndian.Uint32(b[len(b)-4:])
	if got := crc32.Checksum(body, castagnoli); got != stored {
		return nil, fmt.Errorf("%w: CRC-32C %08x, stored %08x", step.ErrCorrupt, got, stored)
	}
	if body[0] != sealFormat {
		return nil, fmt.Errorf("%w: format %d, expected %d", step.ErrCorrupt, body[0], sealFormat)
	}
	return body[1:], nil
}

// AppendHint encodes the generation and then the object.
func AppendHint(dst []byte, gen uint64, o *version.Object) []byte {
	from := len(dst)
	dst = binary.AppendUvarint(BeginSeal(dst), gen)
	return EndSeal(wire.AppendObject(dst, o), from)
}

// DecodeHint reads a hint; the object's values alias b. Errors: step.ErrCorrupt.
func DecodeHint(b []byte) (*version.Object, uint64, error) {
	body, err := Unseal(b)
	if err != nil {
		return nil, 0, err
	}
	gen, n := binary.Uvarint(body)
	if n <= 0 {
		return nil, 0, fmt.Errorf("%w: no generation", step.ErrCorrupt)
	}
	o, err := wire.DecodeObject(body[n:])
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w", step.ErrCorrupt, err)
	}
	return o, gen, nil
}

// AppendCounters encodes a KindCounters row.
func AppendCounters(dst []byte, c *step.Counters) []byte {
	from := len(dst)
	dst = BeginSeal(dst)
	dst = binary.AppendUvarint(dst, uint64(c.ScrubbedMS))
	dst = binary.AppendUvarint(dst, uint64(len(c.Hints)))
	for i := range c.Hints {
		l := &c.Hints[i]
		dst = append(dst, l.Target[:]...)
		for _, v := range [...]uint64{l.Hints, l.Bytes, uint64(max(l.OldestMS, 0)), l.Dirty} {
			dst = binary.AppendUvarint(dst, v)
		}
	}
	dst = append(binary.AppendUvarint(dst, uint64(len(c.CopiedTo))), c.CopiedTo...)
	return EndSeal(dst, from)
}

// minHintLine is the minimum encoded size of a hint line, used to validate the line count.
const minHintLine = len(hashring.SID{}) + 4

// DecodeCounters reads a KindCounters row. Errors: step.ErrCorrupt.
func DecodeCounters(b []byte) (step.Counters, error) {
	body, err := Unseal(b)
	if err != nil {
		return step.Counters{}, err
	}
	d := fields.Read(body)
	c := step.Counters{ScrubbedMS: int64(d.Uvarint())}
	n := d.Uvarint()
	if n > uint64(d.Left()/minHintLine) {
		d.Fail()
	}
	if !d.Bad() && n > 0 {
		c.Hints = make([]antientropy.HintLine, n)
		for i := range c.Hints {
			c.Hints[i] = readHintLine(&d)
		}
	}
	c.CopiedTo = string(d.Bytes())
	if !d.Done() {
		return step.Counters{}, fmt.Errorf("%w: counters do not decode", step.ErrCorrupt)
	}
	return c, nil
}

func readHintLine(d *fields.Reader) antientropy.HintLine {
	l := antientropy.HintLine{Target: readSID(d), Hints: d.Uvarint(), Bytes: d.Uvarint()}
	oldest := d.Uvarint()
	if oldest > math.MaxInt64 {
		d.Fail()
	}
	l.OldestMS = int64(oldest)
	l.Dirty = d.Uvarint()
	return l
}

// AppendOwner encodes the store id and the boot count.
func AppendOwner(dst []byte, sid hashring.SID, boot uint64) []byte {
	from := len(dst)
	dst = append(BeginSeal(dst), sid[:]...)
	return EndSeal(binary.AppendUvarint(dst, boot), from)
}

// DecodeOwner reads the MetaOwner row. Errors: step.ErrCorrupt.
func DecodeOwner(b []byte) (sid hashring.SID, boot uint64, err error) {
	body, err := Unseal(b)
	if err != nil {
		return sid, 0, err
	}
	d := fields.Read(body)
	sid, boot = readSID(&d), d.Uvarint()
	if !d.Done() {
		return sid, 0, fmt.Errorf("%w: owner row does not decode", step.ErrCorrupt)
	}
	return sid, boot, nil
}

// AppendBound encodes a MetaHLC row.
func AppendBound(dst []byte, h version.HLC) []byte {
	from := len(dst)
	return EndSeal(binary.BigEndian.AppendUint64(BeginSeal(dst), uint64(h)), from)
}

// DecodeBound reads a MetaHLC row. Errors: step.ErrCorrupt.
func DecodeBound(b []byte) (version.HLC, error) {
	body, err := Unseal(b)
	if err != nil || len(body) != 8 {
		return 0, fmt.Errorf("%w: clock bound of %d bytes", step.ErrCorrupt, len(b))
	}
	return version.HLC(binary.BigEndian.Uint64(body)), nil
}

func readSID(d *fields.Reader) hashring.SID { return hashring.SID(d.Fixed(len(hashring.SID{}))) }
