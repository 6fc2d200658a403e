package wire

import (
	"encoding/binary"
	"fmt"

	"github.com/quoratedb/quorate/quorum/version"
)

// A stored summary is summaryTag, then a record whose values are their lengths in four bytes.
// Empty values stay empty. No record format has this number.
const summaryTag = 0

// AppendSummary appends the summary of a stored record, or nothing if the record does not decode.
func AppendSummary(dst, record []byte) []byte {
	o, err := DecodeRecord(record)
	if err != nil {
		return dst
	}
	for i := range o.Siblings {
		if s := &o.Siblings[i]; len(s.Value) > 0 {
			s.Value = binary.BigEndian.AppendUint32(nil, uint32(len(s.Value)))
		}
	}
	return AppendRecord(append(dst, summaryTag), o)
}

// IsSummary reports whether a stored row is a summary rather than a record.
func IsSummary(row []byte) bool { return len(row) > 0 && row[0] == summaryTag }

// DecodeSummary reads a stored summary or record. Errors are those of DecodeRecord.
func DecodeSummary(row []byte) (*version.Object, error) {
	if !IsSummary(row) {
		return DecodeRecord(row)
	}
	o, err := DecodeRecord(row[1:])
	if err != nil {
		return nil, err
	}
	for i := range o.Siblings {
		switch s := &o.Siblings[i]; len(s.Value) {
		case 0:
		case 4:
			s.Omitted, s.Value = binary.BigEndian.Uint32(s.Value), nil
		default:
			return nil, fmt.Errorf("%w: a summary has a length of %d bytes", ErrCorrupt, len(s.Value))
		}
	}
	return o, nil
}
