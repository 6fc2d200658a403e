package wire

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/quoratedb/quorate/quorum/version"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const recordOverhead = 1 + 4 // format byte, checksum

// AppendRecord appends the stored form of o, which must be valid and not nil: format byte, object, and the
// CRC-32C of both. This checksum detects disk corruption; the values keep their own end-to-end checksums.
func AppendRecord(dst []byte, o *version.Object) []byte {
	from := len(dst)
	dst = AppendObject(append(dst, RecordFormat), o)
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[from:], castagnoli))
}

// DecodeRecord decodes a stored record; its values alias b. It returns ErrCorrupt if the checksum or
// layout is wrong (D4: quarantine, never "absent"), and a *VersionError if the record is intact but has a
// newer format.
func DecodeRecord(b []byte) (*version.Object, error) {
	if len(b) < recordOverhead {
		return nil, fmt.Errorf("%w: %d bytes", ErrCorrupt, len(b))
	}
	body, sum := b[:len(b)-4], binary.BigEndian.Uint32(b[len(b)-4:])
	if got := crc32.Checksum(body, castagnoli); got != sum {
		return nil, fmt.Errorf("%w: %d bytes, CRC-32C %08x, stored %08x", ErrCorrupt, len(b), got, sum)
	}
	if body[0] != RecordFormat {
		return nil, &VersionError{What: "record", Got: body[0], Want: RecordFormat}
	}
	o, err := DecodeObject(body[1:])
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return o, nil
}
