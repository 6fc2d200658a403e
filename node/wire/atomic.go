package wire

import (
	"encoding/binary"
	"math"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// The parts of requests, replies and log entries that atomic batches add.

// appendSteps appends the steps of a batch, each as a request.
func (sp *splitter) appendSteps(dst []byte, steps []step.Request) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(steps)))
	for i := range steps {
		dst = sp.appendRequest(dst, &steps[i])
	}
	return dst
}

const minStep = 16 // the fixed fields of a request

func readSteps(d *decoder) []step.Request {
	steps := make([]step.Request, d.nonZero(uint64(d.count(strong.MaxSteps, minStep))))
	for i := range steps {
		if len(d.b) == 0 || protocol.Op(d.b[0]) == protocol.OpAtomic { // batches do not nest
			d.fail()
			return nil
		}
		step := readRequest(d)
		if d.bad {
			return nil
		}
		steps[i] = *step
	}
	return steps
}

// appendValues appends what the steps of a batch have read.
func (sp *splitter) appendValues(dst []byte, values []*strong.Value) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(values)))
	for _, v := range values {
		dst = append(dst, bitIf(v != nil, 1))
		if v != nil {
			dst = sp.appendStrongValue(dst, v)
		}
	}
	return dst
}

func readStepValues(d *decoder) []*strong.Value {
	values := make([]*strong.Value, d.nonZero(uint64(d.count(strong.MaxSteps, 1))))
	for i := range values {
		if d.flags(1) != 0 {
			values[i] = readStrongValue(d)
		}
	}
	return values
}

// appendChanges appends an entry's further changes. They have the version of its first.
func (sp *splitter) appendChanges(dst []byte, changes []strong.Change) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(changes)))
	for _, c := range changes {
		dst = binary.BigEndian.AppendUint64(appendBytes(dst, c.Key), c.Old)
		dst = binary.AppendUvarint(dst, uint64(c.OldSize))
		dst = sp.appendValueBody(binary.AppendUvarint(dst, uint64(c.OldExpiryMS)), c.Value)
	}
	return dst
}

const minChange = 2 + 8 + 1 + 1 + 1 // key of one byte, old sum, size and expiry, flags of the value

func readChanges(d *decoder, version strong.Version) []strong.Change {
	changes := make([]strong.Change, d.nonZero(uint64(d.count(strong.MaxSteps-1, minChange))))
	for i := range changes {
		changes[i] = strong.Change{
			Key:         d.nonEmpty(protocol.MaxKey),
			Old:         d.u64(),
			OldSize:     uint32(d.uvarintTo(protocol.MaxValue)),
			OldExpiryMS: int64(d.uvarintTo(math.MaxInt64)),
			Value:       &strong.Value{Version: version},
		}
		readValueBody(d, changes[i].Value)
	}
	return changes
}
