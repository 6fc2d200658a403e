package leveldisk

import (
	"bytes"
	"encoding/binary"

	"github.com/syndtr/goleveldb/leveldb/comparer"
)

// bytewise is goleveldb's default order, and has its name. It is faster, since a row is compared dozens of times on its way
// into the tables, and many pairs differ in their first eight bytes.
type bytewise struct{ comparer.Comparer }

func (*bytewise) Compare(a, b []byte) int {
	if len(a) >= 8 && len(b) >= 8 {
		switch x, y := binary.BigEndian.Uint64(a), binary.BigEndian.Uint64(b); {
		case x < y:
			return -1
		case x > y:
			return 1
		}
	}
	return bytes.Compare(a, b)
}
