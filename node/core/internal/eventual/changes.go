package eventual

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// Source answers the polls of watches on eventual buckets, as a full owner. The store's history, or a scan, says which keys to
// report, and a strict read of each says what to report (N3, N4).
type Source struct {
	*kernel.Kernel
	requests *Requests
	contacts map[hashring.SID]contact // with the other owners of watched partitions
}

// NewSource returns a Source that reads through requests.
func NewSource(requests *Requests) *Source {
	return &Source{Kernel: requests.Kernel, requests: requests, contacts: map[hashring.SID]contact{}}
}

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

// changesEnd is the position after all keys that a poll was given to report.
type changesEnd struct {
	at   step.Position
	more bool // the history goes on after it
}

// ServePoll answers a poll or lets it wait. followers holds the polls that were served before it in this step.
func (c *Source) ServePoll(q *kernel.Poll, followers Followers) {
	if bucket := c.sourceOf(q.Bucket, q.Partition); bucket != nil && !c.confirmSource(q, bucket) {
		return
	}
	bucket := c.continuePoll(q)
	switch {
	case bucket == nil:
	case q.Kind == step.PollScan && c.lacksOnlyCopies(bucket, q.Partition):
		c.Feeds.Refuse(q, quorum.ReasonUnreachable)
	case q.Kind == step.PollScan:
		c.scanChanges(q)
	default:
		c.followHistory(q, bucket, followers)
	}
}

// continuePoll returns the poll's bucket if its position is, or has been made, one in this store's history. Otherwise it
// answers the poll and returns nil.
func (c *Source) continuePoll(q *kernel.Poll) *hashring.Bucket {
	p, at := q.Partition, &q.At
	bucket := c.sourceOf(q.Bucket, p)
	if bucket == nil {
		c.Feeds.Refuse(q, quorum.ReasonNotOwner)
		return nil
	}
	q.Behind = c.requests.convergence.IsBehind(p)
	c.Feeds.KeepBucket(p, q.Bucket)
	switch {
	case !at.Open:
		here := c.positionAtEnd(q)
		if here.Scan == 0 {
			here.Spares = c.firstSpares(bucket, p, here)
		}
		c.Feeds.Answer(q, nil, here, false)
	case at.Era != c.Ring().Partitions[p].Loss, at.Store != c.Self() && c.mayHaveLost(bucket, p, at.Store):
		c.Feeds.Reset(q)
	case at.Scan&step.ScanChanged != 0 && c.scanMissesDeletes(q):
		c.Feeds.Reset(q)
	case at.Store == c.Self() || c.takeOver(q, bucket):
		return bucket
	default:
		c.skipGap(q, bucket)
	}
	return nil
}

// positionAtEnd returns the position at the end of this store's history, with the poll's scan from its beginning.
func (c *Source) positionAtEnd(q *kernel.Poll) step.Position {
	end := c.HistoryEnd()
	return step.Position{
		Open:   true,
		Era:    c.Ring().Partitions[q.Partition].Loss,
		Index:  end.Stamp,
		Store:  c.Self(),
		Run:    end.Run,
		Purged: c.Ring().Purge(q.Partition).Generation,
		Scan:   q.At.Scan,
	}
}

// scanMissesDeletes reports whether a purge may have dropped tombstones that the watch has not seen.
func (c *Source) scanMissesDeletes(q *kernel.Poll) bool {
	return q.At.Purged != c.Ring().Purge(q.Partition).Generation && !plant.Is(plant.WatchMissesPurge)
}

// skipGap answers a poll whose position this store's history does not continue. A scan must find what has changed since.
func (c *Source) skipGap(q *kernel.Poll, bucket *hashring.Bucket) {
	if c.scanMissesDeletes(q) {
		c.Feeds.Reset(q)
		return
	}
	here := c.positionAtEnd(q)
	here.Spares = c.sparesAfterLeaving(q, bucket)
	if !plant.Is(plant.WatchSkipsGap) {
		here.Scan |= step.ScanChanged
	}
	c.Feeds.Answer(q, nil, here, false)
}

// mayHaveLost reports whether keys that another source has reported may have been lost with a store. A scan would
// not find them, and the ring records no loss when a bucket's only copy is replaced.
func (c *Source) mayHaveLost(bucket *hashring.Bucket, p uint32, source hashring.SID) bool {
	st, known := c.Ring().Store(source)
	return !known || st.State == hashring.StoreRetired || c.Ring().Counted(bucket, p) == 1
}

// lacksOnlyCopies reports whether an absent store has keys that this one has never received (V14). A scan would pass
// them over for good, because they need not count as changed when they arrive.
func (c *Source) lacksOnlyCopies(bucket *hashring.Bucket, p uint32) bool {
	return len(c.Ring().Missing(p, bucket)) > 0 && !plant.Is(plant.WatchScansStandIn)
}

// sourceOf returns an eventual bucket if this store is a full owner of it in p, and nil otherwise.
func (c *Source) sourceOf(b hashring.BucketID, p uint32) *hashring.Bucket {
	bucket, ok := c.Ring().BucketByID(b)
	if !ok || c.Excluded() || !c.Confirmed() || !kernel.Contains(c.Ring().Filled(p, c.Ring().Counted(bucket, p)), c.Self()) {
		return nil
	}
	return bucket
}

// OnRing serves the waiting polls of changed partitions again.
func (c *Source) OnRing(old *hashring.Ring) {
	for _, p := range c.Feeds.Partitions() {
		if !c.Ring().Kept(p, old) {
			c.Feeds.Wake(c.Feeds.Watched(p))
		}
	}
}

// scanChanges reports the next keys of the poll's scan. The history has those that change meanwhile.
func (c *Source) scanChanges(q *kernel.Poll) {
	if c.LoadsFull() {
		c.Feeds.Refuse(q, quorum.ReasonOverloaded)
		return
	}
	l := step.Load{
		Partition: q.Partition,
		MaxRows:   pollScanRows,
		MaxBytes:  step.LoadSliceBytes,
		Query: step.RecordsQuery{
			Listing: step.Listing{Bucket: q.Bucket, Prefix: q.Prefix, After: q.At.After, Brief: true},
		},
	}
	c.WhenAllDurable(func() {
		c.Load(l, func(l *step.Loaded) {
			if l.Err != nil {
				c.Feeds.Refuse(q, quorum.ReasonCorrupt)
			} else if bucket := c.continuePoll(q); bucket != nil { // a purge or a move may have dropped records
				keys, end := c.scanned(q, l)
				c.readChanged(q, bucket, keys, changesEnd{at: end}, changeReads{})
			}
		})
	})
}

// scanned returns the keys of a slice that the poll's scan selects, and the position after the slice.
func (c *Source) scanned(q *kernel.Poll, l *step.Loaded) (keys []changedKey, end step.Position) {
	end = q.At
	clock := c.Records.PurgeClock(q.Partition)
	for i := range l.Rows {
		row := &l.Rows[i]
		live := end.Scan&step.ScanLive != 0 && row.Object.IsLive(c.Now().Cluster.EarliestMS)
		changed := end.Scan&step.ScanChanged != 0 && !clock.Dominates(row.Object.Context)
		if (live || changed) && q.Wants(q.Bucket, row.Key) {
			keys = append(keys, changedKey{row.Key, end})
		}
		end.After = row.Key
	}
	if !l.More {
		end.Scan = 0
		end.After = nil
	}
	return keys, end
}

// readChanged reads as many of the keys as fit an answer, and sends it. end is the position after all of them.
func (c *Source) readChanged(q *kernel.Poll, bucket *hashring.Bucket, keys []changedKey, end changesEnd, reads changeReads) {
	if c.Ops.Len() >= kernel.MaxOps/2 { // clients' own requests come first
		c.Feeds.Refuse(q, quorum.ReasonOverloaded)
		return
	}
	var mine []*changeRead
	size, left := 0, 1
	done := func() {
		left--
		if left == 0 {
			c.answerChanged(q, keys, mine, end)
		}
	}
	most := pollReads
	if q.Kind == step.PollScan {
		most = min(most, q.Limit/scanReadBytes)
	}
	for _, k := range keys[:min(len(keys), most)] {
		local, _, _ := c.Records.Summary(q.Partition, q.Bucket, k.key) // if it is damaged, its repair is another change
		size += len(k.key) + local.Size()
		if !q.Fits(len(mine), size) {
			break
		}
		r := reads.of(c.requests, bucket, k.key, local)
		mine = append(mine, r)
		if r.reply == nil {
			left++
			r.waiters = append(r.waiters, done)
		}
	}
	done()
}

// answerChanged answers a poll with the reads of its first keys. Other owners may have had larger values than
// this store, so the size is checked again.
func (c *Source) answerChanged(q *kernel.Poll, keys []changedKey, reads []*changeRead, end changesEnd) {
	if _, ok := c.Ring().BucketByID(q.Bucket); !ok { // reads find their bucket by name
		c.Feeds.Refuse(q, quorum.ReasonNotOwner)
		return
	}
	var rows []step.Row
	size := 0
	for i, r := range reads {
		if !r.reply.Answered() {
			c.Feeds.Refuse(q, quorum.ReasonUnreachable)
			return
		}
		row := step.Row{Key: keys[i].key, Object: r.reply.Object}
		size += row.Size()
		if !q.Fits(i, size) {
			break
		}
		rows = append(rows, row)
	}
	if len(rows) < len(keys) {
		end = changesEnd{at: keys[len(rows)].before, more: true}
	}
	c.Feeds.Answer(q, rows, end.at, end.more)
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
func (reads changeReads) of(c *Requests, bucket *hashring.Bucket, key []byte, local *version.Object) *changeRead {
	name := changeName{bucket.ID, string(key)}
	if r := reads[name]; r != nil {
		return r
	}
	r, pl := &changeRead{}, c.plan(bucket, key)
	reads[name] = r
	req := &step.Request{
		Request: protocol.Request{
			Op:     protocol.OpGet,
			Bucket: bucket.Name,
			Key:    key,
			Sloppy: protocol.No,
		},
		Backup:   true,
		HasAfter: true,
		After:    seenOf(&pl, local),
	}
	if plant.Is(plant.WatchReadsOneCopy) {
		req.R = 1
	}
	c.startGet(kernel.FromShard(func(reply *step.Reply) {
		r.reply = reply
		for _, done := range r.waiters {
			done()
		}
	}), req, pl)
	return r
}
