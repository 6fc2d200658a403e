package layout

import (
	"errors"
	"fmt"

	lverrors "github.com/syndtr/goleveldb/leveldb/errors"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/node/wire"
)

// OnlyScanned returns the kinds of rows that are many, and hardly ever looked up by key. They are left out of the
// tables' indexes, so a lookup of one is ten times as slow.
func OnlyScanned() []byte {
	return []byte{
		byte(KindLeaf),
		byte(KindPurge),
		byte(KindExpiry),
		byte(KindTallyChanges),
	}
}

// Separable reports whether rows with this partition and kind hold values of clients.
// Large ones stay in the log.
func Separable(head uint64) bool {
	switch Kind(head) {
	case KindRecord, KindHint, KindValue, KindEntry, KindPack:
		return true
	}
	return false
}

// Compressible reports whether the large values of such rows are compressed. The strong logs' entries are not: they
// are soon deleted.
func Compressible(head uint64) bool {
	switch Kind(head) {
	case KindRecord, KindHint, KindValue:
		return true
	}
	return false
}

// Summarize appends a large record without its values. The tree keeps that next to the
// pointer, so that overwrites, listings of keys and purge rounds do not read the log.
func Summarize(dst, key, row []byte) []byte {
	switch Kind(key[HeadSize-1]) {
	case KindRecord:
		return wire.AppendSummary(dst, row)
	case KindValue:
		if v, err := wire.DecodeStrongValue(row); err == nil {
			v.Data, v.Omitted = nil, v.DataSize()
			return wire.AppendStrongValue(dst, v)
		}
	}
	return dst
}

// RowAt returns a copy of the iterator's row. With brief, the row may lack its values and is valid only
// until the iterator moves. Errors: step.ErrCorrupt.
func RowAt(it *logdb.Iterator, brief bool) (row []byte, err error) {
	if brief {
		row, err = it.Brief()
	} else {
		row, err = it.Value()
	}
	return row, ReadError(err)
}

// DecodeAt decodes the result of RowAt.
func DecodeAt[T any](it *logdb.Iterator, brief bool, decode func([]byte) (T, error)) (v T, err error) {
	row, err := RowAt(it, brief)
	if err != nil {
		return v, err
	}
	return decode(row)
}

// ReadError wraps damage in a table or the log in step.ErrCorrupt, so that the row is quarantined and
// never treated as absent (D4).
func ReadError(err error) error {
	if err != nil && (lverrors.IsCorrupted(err) || errors.Is(err, logdb.ErrDamagedValue)) {
		return fmt.Errorf("%w: %w", step.ErrCorrupt, err)
	}
	return err
}
