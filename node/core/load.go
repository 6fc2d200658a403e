package core

import (
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// load asks the driver to run a read in the background, and calls then with the result.
func (k *kernel) load(l step.Load, then func(*step.Loaded)) {
	l.Token = k.nextID()
	k.loads[l.Token] = then
	k.ready.Loads = append(k.ready.Loads, l)
}

func (k *kernel) onLoaded(l *step.Loaded) {
	if then := k.loads[l.Token]; then != nil {
		delete(k.loads, l.Token)
		then(l)
	}
}

// sizeOf returns the approximate size of rows in bytes.
func sizeOf(rows []step.Row) (n int64) {
	for i := range rows {
		n += int64(len(rows[i].Key) + rows[i].Object.Size())
	}
	return n
}

// maxWarmed is the byte limit of a preload. Real slices are far smaller.
const maxWarmed = 1 << 30

// warm loads the records of rows into the cache before calling then. A hundred synchronous table reads
// would stall clients for ten milliseconds. It is only an optimization: the callback still reads each
// record itself.
func (k *kernel) warm(p uint32, rows []step.Row, then func()) {
	k.preload(step.Load{Partition: p, Keys: rows}, then)
}

// warmSummaries is warm for records that are about to be dropped.
func (k *kernel) warmSummaries(p uint32, rows []step.Row, then func()) {
	k.preload(step.Load{Partition: p, Keys: rows, Summaries: true}, then)
}

func (k *kernel) preload(l step.Load, then func()) {
	if len(l.Keys) == 0 || len(k.loads) >= MaxLoads {
		then()
		return
	}
	l.Kind, l.MaxRows, l.MaxBytes, l.Brief = step.LoadObjects, len(l.Keys), maxWarmed, true
	k.load(l, func(*step.Loaded) { then() })
}

// scanLoad returns the load that a MsgScan asks for.
func scanLoad(kind step.LoadKind, m *step.Message) step.Load {
	return step.Load{Kind: kind, Partition: m.Partition, Bucket: m.Bucket, Prefix: m.Prefix, Start: m.Key, After: m.Cursor, End: m.End,
		Reverse: m.Reverse, MaxRows: int(min(m.Limit, protocol.MaxListLimit)), MaxBytes: step.LoadSliceBytes, Brief: !m.Values}
}
