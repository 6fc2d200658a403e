package eventual

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// Restore writes rows of one partition as a full owner (R3), and calls done once.
func (c *Requests) Restore(m *step.RestoreRows, rows []step.Row, done func(step.RestoreReply)) {
	c.findAbsent(m.Partition, m.Bucket, rows, func(absent []bool) {
		b, why := c.admit(&m.Header, m.Bucket, false)
		if why == quorum.ReasonNone {
			why = c.checkOwner(m.Partition, b)
		}
		switch {
		case why != quorum.ReasonNone:
			done(step.RestoreReply{Reason: why})
		case !b.Restore.Runs(m.Batch.Incarnation):
			done(step.RestoreReply{Reason: quorum.ReasonStaleEpoch})
		case b.Restore.Merge:
			c.mergeRows(m, b, rows, done)
		default:
			c.writeRows(m, b, rows, absent, done)
		}
	})
}

// findAbsent is Records.FindAbsent for rows of one bucket. Looking each of them up would stall the shard.
func (c *Requests) findAbsent(p uint32, b hashring.BucketID, rows []step.Row, then func(absent []bool)) {
	keys := make([]step.Row, len(rows))
	for i := range rows {
		keys[i] = step.Row{Bucket: b, Key: rows[i].Key}
	}
	c.Records.FindAbsent(p, keys, then)
}

// restoring returns the write that restores a row.
func restoring(m *step.RestoreRows, b *hashring.Bucket, row *step.Row) step.Request {
	return step.Request{
		Request: protocol.Request{Op: protocol.OpPut, Bucket: b.Name, Key: row.Key, Sloppy: protocol.No, Timeout: m.Timeout},
		Restore: &step.Restore{Incarnation: m.Batch.Incarnation, Merge: b.Restore.Merge, Values: row.Object},
	}
}

// mergeRows restores each row on its own, after a read from a majority: an owner that has missed a write or a delete
// must not decide alone whether the key exists.
func (c *Requests) mergeRows(m *step.RestoreRows, b *hashring.Bucket, rows []step.Row, done func(step.RestoreReply)) {
	var result step.RestoreReply
	open := len(rows)
	origin := kernel.FromShard(func(r *step.Reply) {
		if r.Code != protocol.OK {
			result = step.RestoreReply{Code: r.Code, Detail: r.Detail}
		}
		open--
		if open == 0 {
			done(result)
		}
	})
	for i := range rows {
		c.Begin(origin, new(restoring(m, b, &rows[i])), b)
	}
}

// beginRestore starts the write of one key of a merge, or goes on with it after its read.
func (c *Requests) beginRestore(to kernel.Origin, r *step.Request, pl plan) {
	if r.HasContext {
		c.beginWrite(to, r, pl)
		return
	}
	c.readThenWrite(to, r, pl)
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
