package eventual

import (
	"errors"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

// pollChanges limits the changes that one poll takes from the history. It is well above pollReads, because those of a hot
// key need only one read.
const pollChanges = 1024

// Followers are the polls of one step that need the history. Those that need the same part share one read of it, and
// then the strict reads of its keys.
type Followers map[historyPart]*historyRead

type historyPart struct {
	partition uint32
	bucket    hashring.BucketID
	after     step.HistoryPosition
	prefix    string
}

// historyRead is a read of the history for one or more polls.
type historyRead struct {
	after   step.HistoryPosition
	polls   []*kernel.Poll
	watched *kernel.WatchedBucket
	changes uint64 // of watched, when the read began
	// purged is the purge generation at that time. The tombstones that it drops were durable here by then.
	purged uint64
}

// followHistory reports the keys that have changed after the poll's position.
func (c *Source) followHistory(q *kernel.Poll, bucket *hashring.Bucket, followers Followers) {
	watched := c.Feeds.KeepBucket(q.Partition, q.Bucket)
	purged := c.Ring().Purge(q.Partition).Generation
	part := historyPart{partition: q.Partition, bucket: q.Bucket, after: q.At.InHistory(), prefix: string(q.Prefix)}
	if read, upToDate := watched.UpToDate(part.after); upToDate {
		if watched.Unchanged() {
			c.Feeds.NothingNew(q, c.caughtUp(q, bucket, c.HistoryEnd().Stamp, purged))
			return
		}
		part.after = read
		part.prefix = ""
	}
	if r := followers[part]; r != nil && r.changes == watched.Changes() {
		r.polls = append(r.polls, q)
		return
	}
	if c.LoadsFull() {
		c.Feeds.Refuse(q, quorum.ReasonOverloaded)
		return
	}
	r := &historyRead{after: part.after, polls: []*kernel.Poll{q}, watched: watched, changes: watched.Changes(), purged: purged}
	followers[part] = r
	l := step.Load{
		Partition: q.Partition,
		MaxRows:   pollChanges,
		MaxBytes:  step.LoadSliceBytes,
		Query:     step.ChangesQuery{After: part.after, Bucket: part.bucket, Prefix: []byte(part.prefix)},
	}
	c.WhenAllDurable(func() {
		c.Load(l, func(l *step.Loaded) { c.historyLoaded(r, l) })
	})
}

func (c *Source) historyLoaded(r *historyRead, l *step.Loaded) {
	if l.Err == nil {
		r.watched.NoteRead(l, r.changes)
	} else {
		r.watched.ForgetRead()
	}
	reads := changeReads{}
	for _, q := range r.polls {
		bucket := c.continuePoll(q)
		switch {
		case bucket == nil:
		case l.Err != nil && q.At.InHistory() != r.after: // it has shared a read that began before its own position
			c.Feeds.Repeat(q)
		case errors.Is(l.Err, step.ErrHistoryGone):
			c.skipGap(q, bucket)
		case l.Err != nil:
			c.Feeds.Refuse(q, quorum.ReasonCorrupt)
		default:
			c.reportChanges(q, bucket, r, l, reads)
		}
	}
}

// reportChanges answers a poll with its keys in a slice of the history, or lets it wait.
func (c *Source) reportChanges(q *kernel.Poll, bucket *hashring.Bucket, r *historyRead, l *step.Loaded, reads changeReads) {
	q.At.Run = l.Next.Run // the run of the position may have ended before these changes
	end := q.At
	end.Index = max(end.Index, l.Next.Stamp)
	if !l.More {
		end = c.caughtUp(q, bucket, l.Next.Stamp, r.purged)
	}
	keys := changedKeys(q, l.Rows)
	switch {
	case len(keys) > 0:
		c.readChanged(q, bucket, keys, changesEnd{end, l.More}, reads)
	case l.More:
		c.Feeds.Answer(q, nil, end, true)
	case c.Feeds.KeepBucket(q.Partition, q.Bucket).Changes() != r.changes: // one came during the read
		c.Feeds.LookAgain(q, end)
	default:
		c.Feeds.NothingNew(q, end)
	}
}

// changedKeys returns the poll's keys among changes, each once, and at most one more than it can read.
func changedKeys(q *kernel.Poll, changes []step.Row) (keys []changedKey) {
	taken := map[string]bool{}
	for i := range changes {
		change := &changes[i]
		if change.Gen <= q.At.Index || !q.Wants(change.Bucket, change.Key) || taken[string(change.Key)] {
			continue
		}
		before := q.At
		before.Index = change.Gen - 1
		taken[string(change.Key)] = true
		keys = append(keys, changedKey{change.Key, before})
		if len(keys) > pollReads {
			break
		}
	}
	return keys
}

// caughtUp returns the position of a poll that has all changes up to the history's end. purged is the purge generation
// from before that end was read.
func (c *Source) caughtUp(q *kernel.Poll, bucket *hashring.Bucket, end, purged uint64) step.Position {
	to := q.At
	to.Index = max(to.Index, end)
	if to.Scan&step.ScanChanged == 0 {
		to.Purged = purged
	}
	if to.Scan == 0 {
		to.Spares = c.sparesAt(bucket, q.Partition, to)
	}
	return to
}

// sparesAt returns where the watch could continue at each other owner, from a position without a scan (N4). What an
// exchange has brought from an owner's history is in this store's, and so has been reported.
func (c *Source) sparesAt(bucket *hashring.Bucket, p uint32, at step.Position) (spares []step.Spare) {
	for _, owner := range c.Ring().Filled(p, c.Ring().Counted(bucket, p)) {
		if owner == c.Self() {
			continue
		}
		spare, _ := at.SpareAt(owner)
		theirs, ours := c.requests.convergence.Received(p, c.Ring().Width(bucket, p), owner)
		if theirs.Stamp >= spare.Stamp && theirs.Run != 0 && ours <= at.Index {
			spare = theirs
		}
		if spare.Run != 0 {
			spares = append(spares, step.Spare{Store: owner, At: spare})
		}
	}
	return spares
}

// refreshSpares sees to it that the spares of a watched bucket move on, so that the histories still reach back to them.
func (c *Source) refreshSpares(bucket *hashring.Bucket, p uint32) {
	for _, owner := range c.Ring().Filled(p, c.Ring().Counted(bucket, p)) {
		c.requests.convergence.Refresh(p, c.Ring().Width(bucket, p), owner)
	}
}

// firstSpares returns the spares of a watch that begins without a scan. It needs no change from before it began, so any
// position that another owner has told of will do.
func (c *Source) firstSpares(bucket *hashring.Bucket, p uint32, at step.Position) []step.Spare {
	for _, owner := range c.Ring().Filled(p, c.Ring().Counted(bucket, p)) {
		if told := c.contacts[owner].history; told.Run != 0 {
			at.Spares = append(at.Spares, step.Spare{Store: owner, At: told})
		}
	}
	return c.sparesAt(bucket, p, at)
}

// takeOver makes this store the source of a position that another one has given. It reports whether that has a spare here.
func (c *Source) takeOver(q *kernel.Poll, bucket *hashring.Bucket) bool {
	at := &q.At
	spare, ok := at.SpareAt(c.Self())
	if !ok {
		return false
	}
	at.Spares = c.sparesAfterLeaving(q, bucket)
	at.Store = c.Self()
	at.Run = spare.Run
	at.Index = spare.Stamp
	at.After = nil // its keys are not those of the other store
	return true
}

// sparesAfterLeaving returns the spares of a poll's position when this store becomes its source. The old source's own
// position becomes one, unless it relies on a scan that will now read other records. It goes by the ring's owners, since
// an edited cursor may have so many spares that one more would not fit a message.
func (c *Source) sparesAfterLeaving(q *kernel.Poll, bucket *hashring.Bucket) (spares []step.Spare) {
	for _, owner := range c.Ring().Filled(q.Partition, c.Ring().Counted(bucket, q.Partition)) {
		spare, ok := q.At.SpareAt(owner)
		if owner == q.At.Store {
			spare, ok = q.At.InHistory(), q.At.Scan == 0
		}
		if ok && owner != c.Self() {
			spares = append(spares, step.Spare{Store: owner, At: spare})
		}
	}
	return spares
}
