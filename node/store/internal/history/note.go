package history

import (
	"bytes"
	"encoding/binary"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/store/internal/fields"
)

// A note is a sequence of events. Each is its kind (1 byte) and the fields named here. Numbers are uvarints, and byte
// strings begin with their length.
const (
	eventRun     byte = iota + 1 // run
	eventTime                    // Unix milliseconds
	eventChange                  // partition, bucket, key
	eventBreak                   // partition
	eventEntry                   // partition, index, offset and size of the entry in the last eventRow
	eventRow                     // 0, the key of a row of the same write
	eventCutTail                 // partition, index
)

// Note describes what one write changes. The zero value is empty.
type Note struct {
	bytes   []byte
	timeMS  int64
	notedMS int64  // the last eventTime
	row     []byte // the key of the last eventRow, within bytes
}

// Bytes returns the encoded note, which is valid until the next change of n.
func (n *Note) Bytes() []byte { return n.bytes }

// Reset empties the note, and keeps its time.
func (n *Note) Reset() { *n = Note{bytes: n.bytes[:0], timeMS: n.timeMS} }

// SetTime sets the cluster time of the following changes, in Unix milliseconds.
func (n *Note) SetTime(ms int64) { n.timeMS = ms }

// Run notes a start of the store. run is random, and not 0.
func (n *Note) Run(run uint64) { n.begin(eventRun, run) }

// Change notes that the record of an eventual key has changed.
func (n *Note) Change(p uint32, b hashring.BucketID, key []byte) {
	n.noteTime()
	n.begin(eventChange, uint64(p))
	n.bytes = binary.AppendUvarint(n.bytes, uint64(b))
	n.bytes = fields.AppendBytes(n.bytes, key)
}

// Break notes that changes of a partition's eventual buckets are left out, so that no earlier position is valid.
func (n *Note) Break(p uint32) {
	n.noteTime()
	n.begin(eventBreak, uint64(p))
}

// Entry notes an entry of a strong log, which replaces those from its index on. The same write puts it into the row with this
// key, at an offset, as wire.AppendStrongEntry encodes it.
func (n *Note) Entry(p uint32, index uint64, row []byte, at, size int) {
	if !bytes.Equal(row, n.row) {
		n.begin(eventRow, 0)
		n.bytes = fields.AppendBytes(n.bytes, row)
		n.row = n.bytes[len(n.bytes)-len(row):]
	}
	n.begin(eventEntry, uint64(p))
	n.bytes = fields.AppendUvarints(n.bytes, index, uint64(at), uint64(size))
}

// CutTail notes that a strong log has dropped its entries from an index on.
func (n *Note) CutTail(p uint32, from uint64) {
	n.begin(eventCutTail, uint64(p))
	n.bytes = binary.AppendUvarint(n.bytes, from)
}

func (n *Note) noteTime() {
	if n.timeMS != n.notedMS {
		n.notedMS = n.timeMS
		n.begin(eventTime, uint64(n.timeMS))
	}
}

func (n *Note) begin(kind byte, firstField uint64) {
	n.bytes = binary.AppendUvarint(append(n.bytes, kind), firstField)
}
