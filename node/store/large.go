package store

import (
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/node/wire"
)

// separable reports whether rows with this partition and kind hold values of clients.
// Large ones stay in the log.
func separable(head uint64) bool {
	switch Kind(head) {
	case KindRecord, KindHint, KindValue, KindEntry, KindPack:
		return true
	}
	return false
}

// summarize appends a large record without its values. The tree keeps that next to the
// pointer, so that overwrites, listings of keys and purge rounds do not read the log.
func summarize(dst, key, row []byte) []byte {
	switch Kind(key[headSize-1]) {
	case KindRecord:
		return wire.AppendSummary(dst, row)
	case KindValue:
		if v, err := wire.DecodeStrongValue(row); err == nil {
			v.Data = nil
			return wire.AppendStrongValue(dst, v)
		}
	}
	return dst
}

// rowAt returns a copy of the iterator's row. With brief, the row may lack its values and is valid only
// until the iterator moves. Errors: step.ErrCorrupt.
func rowAt(it *logdb.Iterator, brief bool) (row []byte, err error) {
	if brief {
		row, err = it.Brief()
	} else {
		row, err = it.Value()
	}
	return row, readError(err)
}

// decodeAt decodes the result of rowAt.
func decodeAt[T any](it *logdb.Iterator, brief bool, decode func([]byte) (T, error)) (v T, err error) {
	row, err := rowAt(it, brief)
	if err != nil {
		return v, err
	}
	return decode(row)
}
