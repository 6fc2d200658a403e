package kernel

import (
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Load asks the driver to run a read of durable rows in the background, and calls then with the result.
func (k *Kernel) Load(l step.Load, then func(*step.Loaded)) {
	l.Token = k.Ops.NewID()
	k.loads[l.Token] = then
	k.ready.Loads = append(k.ready.Loads, l)
}

// LoadsFull reports whether so many loads are running that no further one may begin.
func (k *Kernel) LoadsFull() bool { return len(k.loads) >= MaxLoads }

// OnLoaded passes the result of a load to the function that waits for it.
func (c Control) OnLoaded(l *step.Loaded) {
	if then := c.k.loads[l.Token]; then != nil {
		delete(c.k.loads, l.Token)
		then(l)
	}
}

// LeafRowBytes is the size of a leaf row without its key.
const LeafRowBytes = 23

// SizeOf returns the approximate size of rows in bytes.
func SizeOf(rows []step.Row) (n int64) {
	for i := range rows {
		n += int64(len(rows[i].Key) + rows[i].Object.Size())
	}
	return n
}

// ScanLoad returns the load that a MsgScan asks for.
func ScanLoad(kind step.LoadKind, m *step.Scan) step.Load {
	return step.Load{
		Kind:      kind,
		Partition: m.Partition,
		Bucket:    m.Bucket,
		Prefix:    m.Prefix,
		Start:     m.Start,
		After:     m.After,
		End:       m.End,
		Reverse:   m.Reverse,
		MaxRows:   int(min(m.Limit, protocol.MaxListLimit)),
		MaxBytes:  step.LoadSliceBytes,
		Brief:     !m.Values,
	}
}
