package restore

import (
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Writer writes restored records in the buckets of one mode.
type Writer interface {
	// Restore writes rows, which are some of m's and at least one, and calls done once. The reply has only its Reason, or
	// its Code and Detail, and is zero if all rows are restored.
	Restore(m *step.RestoreRows, rows []step.Row, done func(step.RestoreReply))
}

// Restores is a shard's side of restores.
type Restores struct {
	k                *kernel.Kernel
	eventual, strong Writer
}

// New returns the component for a shard's restores.
func New(k *kernel.Kernel, eventual, strong Writer) *Restores {
	return &Restores{k: k, eventual: eventual, strong: strong}
}

// OnRows restores the first rows of m, as many as the pacer allows.
func (c *Restores) OnRows(m *step.RestoreRows) {
	_, whole := fitting(m.Batch.Rows, protocol.MaxObject)
	c.k.Allow(whole, func(a kernel.Allowance) {
		n, cost := fitting(m.Batch.Rows, a.Bytes)
		a.Spent(cost)
		c.write(m, m.Batch.Rows[:n], func(reply step.RestoreReply) {
			reply.Header = m.ReplyHeader()
			reply.Restored = n
			c.k.Send(&reply)
		})
	})
}

// fitting returns the number of rows up to the one with which their cost reaches bytes, and that cost.
func fitting(rows []step.Row, bytes int) (n, cost int) {
	for n < len(rows) && cost < bytes {
		cost += len(rows[n].Key) + rows[n].Size() + step.WriteCost
		n++
	}
	return n, cost
}

// write restores those of the rows that have not expired.
func (c *Restores) write(m *step.RestoreRows, rows []step.Row, done func(step.RestoreReply)) {
	live := make([]step.Row, 0, len(rows))
	for _, row := range rows {
		if row.Object.IsLive(c.k.Now().Cluster.EarliestMS) {
			live = append(live, row)
		}
	}
	switch {
	case len(live) == 0:
		done(step.RestoreReply{})
	case c.k.Ring().IsStrong(m.Bucket):
		c.strong.Restore(m, live, done)
	default:
		c.eventual.Restore(m, live, done)
	}
}
