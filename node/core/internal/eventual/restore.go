package eventual

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// beginRestore starts a restoring write in an eventual bucket. A merge first reads from a majority: an
// owner that has missed a write or a delete must not decide alone whether the key exists.
func (c *Requests) beginRestore(to kernel.Origin, r *step.Request, pl plan) {
	switch {
	case !r.Restore.Values.IsLive(c.Now().Cluster.EarliestMS):
		c.Answer(to, &step.Reply{Outcome: protocol.Applied, NothingWritten: true, Partition: pl.partition})
	case r.Restore.Merge && !r.HasContext:
		c.readThenWrite(to, r, pl)
	default:
		c.beginWrite(to, r, pl)
	}
}

// mintRestored is mintWrite for a restoring write. If the key exists, it returns the local object, which
// may be from an earlier attempt that has not reached its quorum.
func (c *Requests) mintRestored(pl *plan, r *step.Request, local *version.Object) (*version.Object, version.Context, protocol.Code) {
	object := local
	if r.Restore.Merge {
		object = version.Join(local, &version.Object{Context: r.Context.Seen})
	}
	if local != nil && (!r.Restore.Merge || object.IsLive(c.Now().Cluster.EarliestMS)) {
		return local, version.Context{}, protocol.OK
	}
	replaced, deleted := seenOf(pl, object).Seen, local.Counter().Join(r.Context.Counter).Deletion()
	for i, s := range r.Restore.Values.Siblings {
		s.HLC = c.Stamp(max(object.MaxHLC(), r.Context.HLC))
		s.Dot = c.Partition(pl.partition).Mint(object, seenOf(pl, object).Seen)
		if s.Counter != nil {
			s.Counter = s.Counter.Join(deleted)
			s.Tombstone = !s.Counter.Exists()
		} else { // reads show the copies that several attempts have minted as one (E16)
			binary.BigEndian.PutUint64(s.Request[:], r.Restore.Incarnation)
			binary.BigEndian.PutUint64(s.Request[8:], uint64(i))
		}
		object = version.Write(object, replaced, s)
	}
	object = c.Records.Resolve(pl.bucket, object)
	return object, version.Context{}, protocol.OK
}
