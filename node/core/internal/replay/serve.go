package replay

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

// OnQuestion answers a store that is catching up. It has one question answered at a time in each partition.
func (c *Replayer) OnQuestion(m *step.Replay) {
	asker := pair{m.Partition, m.From}
	role, owns := c.Ring().Role(m.Partition, c.Self())
	_, askerOwns := c.Ring().Role(m.Partition, m.From)
	readSince, serving := c.serving[asker]
	switch {
	case !owns || role != hashring.Filled || !askerOwns || !c.Confirmed() || c.Excluded():
		c.Send(&step.ReplayReply{Header: m.ReplyHeader(), Reason: quorum.ReasonNotOwner})
	case readSince != 0 && c.Mono() >= readSince+hungAfter:
		c.Send(&step.ReplayReply{Header: m.ReplyHeader(), Reason: quorum.ReasonUnreachable})
	case serving:
		c.Send(&step.ReplayReply{Header: m.ReplyHeader(), Reason: quorum.ReasonOverloaded})
	case c.LoadsFull(): // the question is repeated; if this lasts, the silence sends it to another owner
	default:
		c.serving[asker] = 0
		// What the answer costs is known only afterwards, and delays the next grant.
		c.Pacer.Pay(antientropy.ClassExchange, step.LookupCost, func() {
			if len(m.Keys) == 0 {
				c.listChanges(m)
			} else {
				c.sendRecords(m)
			}
		})
	}
}

// listChanges answers with the next page of the history.
func (c *Replayer) listChanges(m *step.Replay) {
	if m.Sum == c.exchanges.Sum(m.Partition, m.From) { // it has missed nothing, or hints have brought it all
		end := c.HistoryEnd()
		c.answer(m, &step.ReplayReply{Next: end, End: end.Stamp, Behind: c.exchanges.IsBehind(m.Partition)})
		return
	}
	after := c.exchanges.Sent(m.Partition, m.From)
	if m.After.Stamp > after.Stamp {
		after = m.After
	}
	c.load(m, step.ChangesQuery{After: after}, func(changes *step.Loaded) {
		c.Pacer.Charge(antientropy.ClassExchange, int64(len(changes.Rows))*step.ScanCost)
		slices.SortFunc(changes.Rows, step.CompareRows)
		keys := slices.CompactFunc(changes.Rows, func(a, b step.Row) bool { return step.CompareRows(a, b) == 0 })
		page := &step.ReplayReply{Next: changes.Next, End: changes.Next.Stamp, Behind: c.exchanges.IsBehind(m.Partition)}
		if changes.More {
			page.End = c.HistoryEnd().Stamp
		}
		c.addVersions(m, page, keys)
	})
}

// addVersions adds the keys that have a record to the page, and sends it.
func (c *Replayer) addVersions(m *step.Replay, page *step.ReplayReply, keys []step.Row) {
	if len(keys) == 0 {
		c.answer(m, page)
		return
	}
	c.load(m, step.ObjectsQuery{Keys: keys, Brief: true, Summaries: true}, func(records *step.Loaded) {
		c.Pacer.Charge(antientropy.ClassExchange, int64(len(records.Rows))*step.LookupCost)
		for _, row := range records.Rows {
			if row.Object != nil {
				page.Rows = append(page.Rows, step.Row{Bucket: row.Bucket, Key: row.Key, Gen: row.Object.Hash()})
			}
		}
		c.addVersions(m, page, keys[len(records.Rows):])
	})
}

// sendRecords answers with the records of the first keys.
func (c *Replayer) sendRecords(m *step.Replay) {
	c.load(m, step.ObjectsQuery{Keys: m.Keys}, func(records *step.Loaded) {
		rows := make([]step.Row, len(records.Rows))
		for i, row := range records.Rows {
			rows[i] = step.Row{Bucket: row.Bucket, Key: row.Key}
			if !c.Quarantine.Has(m.Partition, row.Bucket, row.Key) {
				rows[i].Object = row.Object
			}
		}
		size := kernel.SizeOf(rows)
		c.Pacer.Charge(antientropy.ClassExchange, size+int64(len(rows))*step.LookupCost)
		c.Stats().Repair.ReadBytes += uint64(size)
		c.answer(m, &step.ReplayReply{Rows: rows})
	})
}

// load reads one slice for a question. If that fails, as when the history is gone, it refuses the question instead.
func (c *Replayer) load(m *step.Replay, q step.Query, then func(*step.Loaded)) {
	l := step.Load{Partition: m.Partition, MaxRows: c.limits.BatchRows, MaxBytes: c.limits.BatchBytes, Query: q}
	c.serving[pair{m.Partition, m.From}] = max(c.Mono(), 1)
	c.Load(l, func(l *step.Loaded) {
		if l.Err != nil {
			c.answer(m, &step.ReplayReply{Reason: quorum.ReasonCorrupt})
			return
		}
		then(l)
	})
}

func (c *Replayer) answer(m *step.Replay, reply *step.ReplayReply) {
	delete(c.serving, pair{m.Partition, m.From})
	c.Stats().Repair.OutBytes += uint64(kernel.SizeOf(reply.Rows))
	reply.Header = m.ReplyHeader()
	c.Send(reply)
}
