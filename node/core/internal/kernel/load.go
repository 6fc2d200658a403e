package kernel

import (
	"errors"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Load asks the driver to run a read of durable rows in the background, and calls then with the result.
func (k *Kernel) Load(l step.Load, then func(*step.Loaded)) {
	l.Token = k.Ops.NewID()
	k.loads[l.Token] = then
	k.ready.Loads = append(k.ready.Loads, l)
}

// ErrLoadsFull is the error of work that has given up because of LoadsFull.
var ErrLoadsFull = errors.New("too many loads are running")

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

func scanRows(m *step.Scan) int { return int(min(max(m.Limit, 1), protocol.MaxListLimit)) }

// ScanListing returns the keys that a step.Scan asks for.
func ScanListing(m *step.Scan) step.Listing {
	return step.Listing{
		Bucket:  m.Bucket,
		Prefix:  m.Prefix,
		Start:   m.Start,
		After:   m.After,
		End:     m.End,
		Reverse: m.Reverse,
		Brief:   !m.Values,
		MaxDead: step.MaxDeadFor(scanRows(m)),
	}
}

// ScanLoad returns a load of query with the partition and the limits of a step.Scan.
func ScanLoad(m *step.Scan, query step.Query) step.Load {
	return step.Load{
		Partition: m.Partition,
		MaxRows:   scanRows(m),
		MaxBytes:  step.LoadSliceBytes,
		Query:     query,
	}
}
