package core

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// overlay holds the rows that are staged but not yet durable: the newest contents of each, and its batch.
// Reads check it before the engine.
type overlay struct {
	rows  map[string]*staged // by name
	queue fifo[settling]     // in order of seq
	bytes int
	name  []byte    // scratch: the name of the row being looked up
	spare []*staged // free list, at most maxSpare
}

type staged struct {
	object   *version.Object // nil: dropped
	value    *strong.Value   // of a strong partition, nil: dropped
	done     *strong.Completion
	gen      uint64
	seq      uint64
	name     string
	refs     int // references: one per queue entry, plus one while deferred
	deferred int // 1-based index among its strong partition's deferred rows; 0: not deferred
}

type settling struct {
	seq  uint64
	row  *staged // nil: only counted
	size int
}

// maxSpare is the number of rows in a full step: 256 events with one row each.
const maxSpare = 256

func newOverlay() overlay { return overlay{rows: map[string]*staged{}} }

// record returns a key's staged record, or nil.
func (o *overlay) record(p uint32, b hashring.BucketID, key []byte) *staged {
	if len(o.rows) == 0 {
		return nil
	}
	o.nameRecord(p, b, key)
	return o.rows[string(o.name)]
}

func (o *overlay) hint(p uint32, b hashring.BucketID, key []byte, target hashring.SID) *staged {
	if len(o.rows) == 0 {
		return nil
	}
	o.nameHint(p, b, key, target)
	return o.rows[string(o.name)]
}

// nameHead starts a row name with its kind (record, hint, strong value, completion), partition and bucket.
func (o *overlay) nameHead(kind byte, p uint32, b hashring.BucketID) {
	o.name = binary.BigEndian.AppendUint32(append(o.name[:0], kind), p)
	o.name = binary.BigEndian.AppendUint64(o.name, uint64(b))
}

func (o *overlay) nameRecord(p uint32, b hashring.BucketID, key []byte) {
	o.nameHead(0, p, b)
	o.name = append(o.name, key...)
}

func (o *overlay) nameHint(p uint32, b hashring.BucketID, key []byte, target hashring.SID) {
	o.nameHead(1, p, b)
	o.name = append(append(o.name, target[:]...), key...)
}

func (o *overlay) nameValue(p uint32, generation uint64, b hashring.BucketID, key []byte) {
	o.nameHead(2, p, b)
	o.name = append(binary.BigEndian.AppendUint64(o.name, generation), key...)
}

func (o *overlay) nameCompletion(p uint32, generation uint64, id strong.RequestID) {
	o.nameHead(3, p, hashring.BucketID(generation))
	o.name = append(binary.BigEndian.AppendUint64(o.name, uint64(id.StampMS)), id.Nonce[:]...)
}

// putRecord stages a record, and reports whether it replaces one that is staged too.
func (o *overlay) putRecord(p uint32, b hashring.BucketID, key []byte, object *version.Object, seq uint64) bool {
	o.nameRecord(p, b, key)
	return o.put(object, 0, seq, len(key)).refs > 1
}

func (o *overlay) putHint(w *step.HintWrite, seq uint64) {
	o.nameHint(w.Partition, w.Bucket, w.Key, w.Target)
	o.put(w.Object, w.Gen, seq, len(w.Key))
}

func (o *overlay) put(object *version.Object, gen, seq uint64, key int) *staged {
	r := o.row()
	r.object, r.gen = object, gen
	o.push(r, seq, object.Size()+key)
	return r
}

// putStrong replaces the named row of a strong partition.
func (o *overlay) putStrong(v *strong.Value, done *strong.Completion, seq uint64, size int) {
	r := o.row()
	r.value, r.done = v, done
	o.push(r, seq, size+strongRowSize)
}

// count accounts for staged bytes that are held outside the overlay.
func (o *overlay) count(seq uint64, size int) {
	o.queue.push(settling{seq, nil, size})
	o.bytes += size
}

// row returns the named row, creating it if necessary.
func (o *overlay) row() *staged {
	r := o.rows[string(o.name)]
	if r == nil {
		if n := len(o.spare); n > 0 {
			r, o.spare = o.spare[n-1], o.spare[:n-1]
		} else {
			r = &staged{}
		}
		r.name = string(o.name)
		o.rows[r.name] = r
	}
	return r
}

func (o *overlay) push(r *staged, seq uint64, size int) {
	r.seq = seq
	r.refs++
	o.queue.push(settling{seq, r, size})
	o.bytes += size
}

// settle drops the rows whose newest contents are durable and can be read from the engine.
func (o *overlay) settle(durable uint64) {
	for o.queue.len() > 0 && o.queue.first().seq <= durable {
		q := o.queue.pop()
		o.bytes -= q.size
		if q.row == nil {
			continue
		}
		if q.row.refs--; q.row.refs > 0 {
			continue // a newer version is still staged
		}
		delete(o.rows, q.row.name)
		if *q.row = (staged{}); len(o.spare) < maxSpare {
			o.spare = append(o.spare, q.row)
		}
	}
}

// strongRowSize is the approximate overhead of a staged row, in bytes.
const strongRowSize = 64
