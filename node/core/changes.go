package core

import (
	"maps"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// The source of a watch on an eventual bucket is a full owner. Its journal, or a scan, says which keys to
// report, and a strict read of each says what to report (N3, N4).

const (
	// pollReads limits the keys that one poll reads.
	pollReads = 64
	// pollScanRows limits the keys that one poll of a scan examines.
	pollScanRows = 256
	// scanReadBytes is the least that a key of a scan takes of its poll's limit. It makes a watch's window limit the reads
	// that its scans cause at a time, to about 4,000.
	scanReadBytes = 512
)

// changedKey is a key to report, with the position of an answer that ends before it.
type changedKey struct {
	key    []byte
	before step.Position
}

// servePoll answers a poll or lets it wait. reads holds those begun since the last record was staged.
func (c *requests) servePoll(q *poll, reads changeReads) {
	if bucket := c.sourceOf(q.bucket, q.partition); bucket != nil && !c.confirmSource(q, bucket) {
		return
	}
	bucket, here := c.continuePoll(q)
	switch {
	case bucket == nil:
	case q.kind == step.PollScan:
		c.scanChanges(q)
	default:
		c.followJournal(q, bucket, here, reads)
	}
}

// continuePoll returns the poll's bucket and the journal's end if the journal continues the poll's position.
// Otherwise it answers the poll and returns nil.
func (c *requests) continuePoll(q *poll) (*hashring.Bucket, step.Position) {
	p, at := q.partition, &q.at
	bucket := c.sourceOf(q.bucket, p)
	if bucket == nil {
		c.refusePoll(q, quorum.ReasonNotOwner)
		return nil, step.Position{}
	}
	q.lags = c.behind(p)
	here := step.Position{Open: true, Era: c.ring.Partitions[p].Loss, Index: c.part(p).staged, Store: c.cfg.Self, Boot: c.cfg.Boot, Purged: c.ring.Purge(p).Generation, Scan: at.Scan}
	since := c.feed(p).journal.keep(q.bucket, here.Index, c.now.Mono)
	gap := at.Store != here.Store || at.Boot != here.Boot || at.Index < since || at.Index > here.Index
	switch {
	case !at.Open:
		c.answerPoll(q, nil, here, false)
	case at.Era != here.Era, at.Store != here.Store && c.mayHaveLost(bucket, p, at.Store):
		c.resetPoll(q)
	case (gap || at.Scan&step.ScanChanged != 0) && at.Purged != here.Purged && !plant.Is(plant.WatchMissesPurge):
		c.resetPoll(q)
	case gap:
		if !plant.Is(plant.WatchSkipsGap) {
			here.Scan |= step.ScanChanged
		}
		c.answerPoll(q, nil, here, false)
	default:
		here.After = at.After
		return bucket, here
	}
	return nil, step.Position{}
}

// mayHaveLost reports whether keys that another source has reported may have been lost with a store. A scan would
// not find them, and the ring records no loss when a bucket's only copy is replaced.
func (c *requests) mayHaveLost(bucket *hashring.Bucket, p uint32, source hashring.SID) bool {
	st, known := c.ring.Store(source)
	return !known || st.State == hashring.StoreRetired || c.ring.Counted(bucket, p) == 1
}

// sourceOf returns an eventual bucket if this store is a full owner of it in p, and nil otherwise.
func (c *requests) sourceOf(b hashring.BucketID, p uint32) *hashring.Bucket {
	bucket, ok := c.ring.BucketByID(b)
	if !ok || c.out || !c.confirmed || !isIn(c.ring.Full(p, c.ring.Counted(bucket, p)), c.cfg.Self) {
		return nil
	}
	return bucket
}

// checkFeeds serves the waiting polls of changed partitions again. A journal ends with this store's place,
// since it then misses writes.
func (c *requests) checkFeeds(old *hashring.Ring) {
	for _, p := range sortedKeys(c.feeds.of) {
		f := c.feeds.of[p]
		maps.DeleteFunc(f.journal.buckets, func(b hashring.BucketID, _ journaled) bool { return c.sourceOf(b, p) == nil }) // order-free: entries are independent
		if !c.ring.Kept(p, old) {
			c.feeds.wake(f)
		}
	}
}

// followJournal reports the keys that have changed between the poll's position and end.
func (c *requests) followJournal(q *poll, bucket *hashring.Bucket, end step.Position, reads changeReads) {
	var keys []changedKey
	taken := map[string]bool{}
	for _, e := range c.feed(q.partition).journal.after(q.at.Index) {
		if !q.wants(e.bucket, e.key) || taken[string(e.key)] {
			continue
		}
		before := q.at
		before.Index, taken[string(e.key)] = e.index-1, true
		if keys = append(keys, changedKey{e.key, before}); len(keys) > pollReads {
			break
		}
	}
	if len(keys) == 0 {
		c.nothingNew(q, end)
		return
	}
	c.readChanged(q, bucket, keys, end, reads)
}

// scanChanges reports the next keys of the poll's scan. The journal has those that change meanwhile.
func (c *requests) scanChanges(q *poll) {
	if len(c.loads) >= MaxLoads {
		c.refusePoll(q, quorum.ReasonOverloaded)
		return
	}
	l := step.Load{Kind: step.LoadRecords, Partition: q.partition, Bucket: q.bucket, Prefix: q.prefix, After: q.at.After, MaxRows: pollScanRows, MaxBytes: step.LoadSliceBytes, Brief: true}
	c.whenDurable(c.lastSeq, func() {
		c.load(l, func(l *step.Loaded) {
			if l.Err != nil {
				c.refusePoll(q, quorum.ReasonCorrupt)
			} else if bucket, _ := c.continuePoll(q); bucket != nil { // a purge or a move may have dropped records
				keys, end := c.scanned(q, l)
				c.readChanged(q, bucket, keys, end, changeReads{})
			}
		})
	})
}

// scanned returns the keys of a slice that the poll's scan selects, and the position after the slice.
func (c *requests) scanned(q *poll, l *step.Loaded) (keys []changedKey, end step.Position) {
	end = q.at
	clock := c.purgeClock(q.partition)
	for i := range l.Rows {
		row := &l.Rows[i]
		live := end.Scan&step.ScanLive != 0 && row.Object.IsLive(c.now.Cluster.EarliestMS)
		if changed := end.Scan&step.ScanChanged != 0 && !clock.Dominates(row.Object.Context); (live || changed) && q.wants(q.bucket, row.Key) {
			keys = append(keys, changedKey{row.Key, end})
		}
		end.After = row.Key
	}
	if !l.More {
		end.Scan, end.After = 0, nil
	}
	return keys, end
}

// readChanged reads as many of the keys as fit an answer, and sends it. end is the position after all of them.
func (c *requests) readChanged(q *poll, bucket *hashring.Bucket, keys []changedKey, end step.Position, reads changeReads) {
	if len(c.ops) >= MaxOps/2 { // clients' own requests come first
		c.refusePoll(q, quorum.ReasonOverloaded)
		return
	}
	var mine []*changeRead
	size, left := 0, 1
	done := func() {
		if left--; left == 0 {
			c.answerChanged(q, keys, mine, end)
		}
	}
	most := pollReads
	if q.kind == step.PollScan {
		most = min(most, q.limit/scanReadBytes)
	}
	for _, k := range keys[:min(len(keys), most)] {
		local, _, _ := c.summary(q.partition, q.bucket, k.key) // if it is damaged, its repair is another change
		if size += len(k.key) + local.Size(); !q.fits(len(mine), size) {
			break
		}
		r := reads.of(c, bucket, k.key, local)
		if mine = append(mine, r); r.reply == nil {
			left, r.waiters = left+1, append(r.waiters, done)
		}
	}
	done()
}

// answerChanged answers a poll with the reads of its first keys. Other owners may have had larger values than
// this store, so the size is checked again.
func (c *requests) answerChanged(q *poll, keys []changedKey, reads []*changeRead, end step.Position) {
	if _, ok := c.ring.BucketByID(q.bucket); !ok { // reads find their bucket by name
		c.refusePoll(q, quorum.ReasonNotOwner)
		return
	}
	var rows []step.Row
	size := 0
	for i, r := range reads {
		if !r.reply.Answered() {
			c.refusePoll(q, quorum.ReasonUnreachable)
			return
		}
		row := step.Row{Key: keys[i].key, Object: r.reply.Object}
		if size += row.Size(); !q.fits(i, size) {
			break
		}
		rows = append(rows, row)
	}
	if len(rows) < len(keys) {
		end = keys[len(rows)].before
	}
	c.answerPoll(q, rows, end, len(rows) < len(keys))
}

// changeRead is a strict read of a changed key, for one or more polls.
type changeRead struct {
	reply   *step.Reply // nil until it has ended
	waiters []func()
}

// changeReads lets polls share a read that begins after all of them have arrived, as in H1.
type changeReads map[changeName]*changeRead

type changeName struct {
	bucket hashring.BucketID
	key    string
}

// of returns the read of a key, and begins it if there is none. Its result includes local.
func (reads changeReads) of(c *requests, bucket *hashring.Bucket, key []byte, local *version.Object) *changeRead {
	name := changeName{bucket.ID, string(key)}
	if r := reads[name]; r != nil {
		return r
	}
	r, pl := &changeRead{}, c.plan(bucket, key)
	reads[name] = r
	req := &step.Request{Op: protocol.OpGet, Bucket: bucket.Name, Key: key, Sloppy: protocol.No, Backup: true, HasAfter: true, After: seenOf(&pl, local)}
	if plant.Is(plant.WatchReadsOneCopy) {
		req.R = 1
	}
	c.startGet(origin{done: func(reply *step.Reply) {
		r.reply = reply
		for _, done := range r.waiters {
			done()
		}
	}}, req, pl)
	return r
}
