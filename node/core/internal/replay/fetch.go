package replay

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// replay is one partition's catching up. It either waits for an answer, or works on one.
type replay struct {
	c         *Replayer
	partition uint32
	owners    []hashring.SID // those that are yet to be asked
	done      func()
	started   bool
	worked    uint64 // keys compared, and records received

	peer   hashring.SID
	until  uint64            // the stamp at which peer's history ended at its first answer
	page   *step.ReplayReply // the newest list of changed keys; nil: none yet
	wanted []step.Row        // those of its keys whose records are yet to come

	question *step.Replay // nil while an answer is worked on
	heard    time.Duration
	repeatAt time.Duration
}

// turnToNextOwner ends the replay if no owner is left.
func (r *replay) turnToNextOwner() {
	if len(r.owners) == 0 {
		r.end()
		return
	}
	r.peer = r.owners[0]
	r.owners = r.owners[1:]
	r.page = nil
	r.wanted = nil
	r.goOn()
}

func (r *replay) end() {
	c := r.c
	r.question = nil
	c.replays = slices.DeleteFunc(c.replays, func(other *replay) bool { return other == r })
	r.done()
	c.startWaiting()
}

// goOn asks for the records that the last page has left wanted, or else for the next page.
func (r *replay) goOn() {
	c, from := r.c, pair{r.partition, r.peer}
	if len(r.wanted) > 0 {
		r.ask(step.Replay{Keys: r.wanted})
		return
	}
	if r.page != nil {
		c.reached[from] = r.page.Next
	}
	switch {
	case r.page == nil, r.page.Next.Stamp < r.until:
		r.ask(step.Replay{After: c.reached[from], Sum: c.exchanges.Sum(r.partition, r.peer)})
	case r.page.Behind: // it may lack the same writes
		r.turnToNextOwner()
	default:
		r.end()
	}
}

func (r *replay) ask(question step.Replay) {
	question.Header = step.Header{To: r.peer, Partition: r.partition, ID: r.c.Ops.NewID()}
	r.question = &question
	r.heard = r.c.Mono()
	r.send()
}

// send sends the question. The pause before the next repeat grows with the silence, since a large answer may be on its way.
func (r *replay) send() {
	c, message := r.c, *r.question
	r.repeatAt = c.Mono() + max(c.limits.Patience, c.Mono()-r.heard)
	c.Send(&message)
}

func (r *replay) tick() {
	switch now := r.c.Mono(); {
	case r.question == nil:
	case now >= r.heard+r.c.limits.Silence:
		r.c.askLast(r.peer)
		r.turnToNextOwner()
	case now >= r.repeatAt:
		r.send()
	}
}

func (r *replay) awaits(m *step.ReplayReply) bool {
	return r.question != nil && m.ID == r.question.ID && m.From == r.peer
}

func (r *replay) onReply(m *step.ReplayReply) {
	r.heard = r.c.Mono()
	switch {
	case m.Reason == quorum.ReasonOverloaded: // it is working on this question or an earlier one
	case m.Reason != quorum.ReasonNone:
		r.turnToNextOwner()
	case len(r.question.Keys) == 0:
		r.compare(m)
	case len(m.Rows) == 0 || len(m.Rows) > len(r.wanted):
		r.turnToNextOwner()
	default:
		r.merge(m.Rows)
	}
}

// compare finds the keys of a page whose versions differ from those here.
func (r *replay) compare(page *step.ReplayReply) {
	c := r.c
	if r.page == nil {
		r.until = page.End
	}
	r.page = page
	r.question = nil
	rows := slices.DeleteFunc(slices.Clone(page.Rows), func(row step.Row) bool { return r.ownedBucket(&row) == nil })
	c.Pacer.Pay(antientropy.ClassExchange, int64(len(rows))*step.LookupCost, func() {
		c.Records.WarmSummaries(r.partition, rows, func() {
			for _, row := range rows {
				local, _, err := c.Records.Summary(r.partition, row.Bucket, row.Key)
				if err == nil && local.Hash() != row.Gen { // a damaged record has its own repair
					r.wanted = append(r.wanted, step.Row{Bucket: row.Bucket, Key: row.Key})
				}
			}
			r.worked += uint64(len(page.Rows))
			c.Stats().Repair.Replayed += uint64(len(page.Rows))
			r.goOn()
		})
	})
}

// ownedBucket returns a row's bucket if this store holds that key in the replay's partition, and nil otherwise.
func (r *replay) ownedBucket(row *step.Row) *hashring.Bucket {
	ring := r.c.Ring()
	bucket, known := ring.BucketByID(row.Bucket)
	if !known || !ring.Owns(r.partition, ring.N(bucket, r.partition), r.c.Self()) {
		return nil
	}
	if ring.PartitionOf(protocol.Hash(bucket.Name, row.Key)) != r.partition {
		return nil
	}
	return bucket
}

// merge takes the records of the first wanted keys. It goes on once they are durable, so a slow disk slows the replay.
func (r *replay) merge(rows []step.Row) {
	c, size := r.c, kernel.SizeOf(rows)
	r.question = nil
	r.wanted = r.wanted[len(rows):]
	r.worked += uint64(len(rows)) // one page of large values may take many minutes
	c.Stats().Repair.InBytes += uint64(size)
	c.Pacer.Pay(antientropy.ClassExchange, size+int64(len(rows))*step.WriteCost, func() {
		for i := range rows {
			if r.mergeRow(&rows[i]) == quorum.ReasonNoSpace {
				r.end()
				return
			}
		}
		c.WhenAllDurable(r.goOn)
	})
}

// mergeRow merges one record. If the store refuses it, the exchange will bring it.
func (r *replay) mergeRow(row *step.Row) quorum.Reason {
	bucket := r.ownedBucket(row)
	if bucket == nil || row.Object == nil || row.Object.IsSummary() {
		return quorum.ReasonNone
	}
	_, why := r.c.Records.Merge(r.partition, bucket, row.Key, protocol.Hash(bucket.Name, row.Key), row.Object)
	if why == quorum.ReasonNone {
		r.c.Stats().Repair.Merged++
	}
	return why
}
