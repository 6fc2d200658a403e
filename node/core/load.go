package core

import "bytes"

// load asks the driver to run a read in the background, and calls then with the result.
func (k *kernel) load(l Load, then func(*Loaded)) {
	l.Token = k.nextID()
	k.loads[l.Token] = then
	k.ready.Loads = append(k.ready.Loads, l)
}

func (k *kernel) onLoaded(l *Loaded) {
	if then := k.loads[l.Token]; then != nil {
		delete(k.loads, l.Token)
		then(l)
	}
}

// sizeOf returns the approximate size of rows in bytes.
func sizeOf(rows []Row) (n int64) {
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
func (k *kernel) warm(p uint32, rows []Row, then func()) {
	k.preload(Load{Partition: p, Keys: rows}, then)
}

// warmSummaries is warm for records that are about to be dropped.
func (k *kernel) warmSummaries(p uint32, rows []Row, then func()) {
	k.preload(Load{Partition: p, Keys: rows, Summaries: true}, then)
}

func (k *kernel) preload(l Load, then func()) {
	if len(l.Keys) == 0 || len(k.loads) >= MaxLoads {
		then()
		return
	}
	l.Kind, l.MaxRows, l.MaxBytes, l.Brief = LoadObjects, len(l.Keys), maxWarmed, true
	k.load(l, func(*Loaded) { then() })
}

// scanLoad returns the load that a MsgScan asks for.
func scanLoad(kind LoadKind, m *Message) Load {
	return Load{Kind: kind, Partition: m.Partition, Bucket: m.Bucket, Prefix: m.Prefix, Start: m.Key, After: m.Cursor, End: m.End,
		Reverse: m.Reverse, MaxRows: int(min(m.Limit, MaxListLimit)), MaxBytes: LoadSliceBytes, Brief: !m.Values}
}

// compareKeys orders keys as a listing in the given direction does.
func compareKeys(a, b []byte, reverse bool) int {
	if reverse {
		return bytes.Compare(b, a)
	}
	return bytes.Compare(a, b)
}
