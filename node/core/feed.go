package core

import (
	"bytes"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

// A watch follows each partition by polling one store, its source (PROTOCOLS.md, 8). This file has what
// both modes share at the source. changes.go and strong_changes.go answer a poll, and watch.go sends them.

const (
	// pollBytes is the largest limit of a poll. An answer to such a poll has at least one change, whatever its size.
	pollBytes = step.LoadSliceBytes
	// briefBytes is the smallest limit, and that of every PollWait: all partitions may answer such a poll at once.
	briefBytes = 8 << 10
	// pollSkips is how many writes of other keys a waiting poll passes before it is answered, so that the
	// watcher's position stays within what sources keep.
	pollSkips = 256
	// maxPollWait limits how long a poll waits for a change.
	maxPollWait = 20 * time.Second
	// maxWaitingBytes limits the size of a node's waiting polls. Further ones are repeated instead.
	maxWaitingBytes = 128 << 20
	// feedFor is how long a partition counts as watched after a poll.
	feedFor = 2 * time.Minute
	// contactFor is how long a source goes on serving polls without word from a majority (N7). It covers a tick between
	// pings or heartbeats, and a round trip of more than a second.
	contactFor = 3 * time.Second
)

// poll is a MsgPoll at its source.
type poll struct {
	from      hashring.SID
	id, seq   uint64
	partition uint32
	kind      step.PollKind
	bucket    hashring.BucketID
	prefix    []byte
	at        step.Position // it advances while the poll waits
	asked     uint64        // the index in the message
	limit     int           // of the answer, in bytes
	sinceMS   int64         // see WatchRequest.SinceMS
	lags      bool          // this store is behind in the eventual partition (E18)
	arrived   time.Duration
	until     time.Duration // PollWait
}

// size returns about how much memory the poll takes.
func (q *poll) size() int { return 256 + len(q.prefix) }

// wants reports whether a change of this key belongs to the watch.
func (q *poll) wants(b hashring.BucketID, key []byte) bool {
	return b == q.bucket && bytes.HasPrefix(key, q.prefix) && !step.IsStripe(key)
}

// fits reports whether an answer that has n changes, of size bytes with the next one, has room for that one.
func (q *poll) fits(n, size int) bool {
	return size <= q.limit || n == 0 && q.limit == pollBytes
}

// feed is the state of a partition that is being watched at this store.
type feed struct {
	until   time.Duration
	waiting []*poll
	journal journal       // eventual buckets
	applied uint64        // strong buckets: the index at the end of the replica's last step
	retold  time.Duration // strong buckets: when the members are next told to retain their logs
}

// feeds is empty unless something is watched.
type feeds struct {
	of  map[uint32]*feed
	due []*poll // to be served at the end of the step
	// confirming holds the polls that wait for the answers to pings.
	confirming []*poll
	waiting    int // the size of those, and of the polls that wait for a change
}

// onPoll queues a poll for the end of the step.
func (k *kernel) onPoll(m *step.Message) {
	q := &poll{
		from: m.From, id: m.ID, seq: m.Gen,
		partition: m.Partition, kind: m.Poll, bucket: m.Bucket, prefix: bytes.Clone(m.Prefix),
		at: *m.Position, asked: m.Position.Index,
		limit: int(min(max(m.Limit, briefBytes), pollBytes)), sinceMS: m.SinceMS,
		arrived: k.now.Mono, until: k.now.Mono + min(m.Timeout, maxPollWait),
	}
	k.feeds.due = append(k.feeds.due, q)
}

// feed returns a partition's feed, and keeps it for feedFor.
func (k *kernel) feed(p uint32) *feed {
	f := k.feeds.of[p]
	if f == nil {
		f = &feed{}
		k.feeds.of[p] = f
	}
	f.until = k.now.Mono + feedFor
	return f
}

// watched returns a partition's feed, or nil.
func (fs *feeds) watched(p uint32) *feed {
	if len(fs.of) == 0 {
		return nil
	}
	return fs.of[p]
}

// wake makes the polls that wait in f due.
func (fs *feeds) wake(f *feed) {
	for _, q := range f.waiting {
		fs.release(q)
	}
	clear(f.waiting)
	f.waiting = f.waiting[:0]
}

// wakeConfirming makes the polls due that wait for the answers to pings.
func (fs *feeds) wakeConfirming() {
	for _, q := range fs.confirming {
		fs.release(q)
	}
	fs.confirming = nil
}

// release makes a waiting poll due.
func (fs *feeds) release(q *poll) { fs.due, fs.waiting = append(fs.due, q), fs.waiting-q.size() }

// tick makes the polls due that have waited long enough, and forgets what is no longer watched.
func (fs *feeds) tick(now time.Duration) {
	for _, p := range sortedKeys(fs.of) {
		f := fs.of[p]
		f.waiting = slices.DeleteFunc(f.waiting, func(q *poll) bool {
			if now >= q.until {
				fs.release(q)
			}
			return now >= q.until
		})
		if f.journal.expire(now); now >= f.until && len(f.waiting) == 0 {
			delete(fs.of, p)
		}
	}
}

// nothingNew handles a poll for which nothing has changed up to position to.
func (k *kernel) nothingNew(q *poll, to step.Position) {
	switch {
	case q.kind != step.PollWait, q.lags, k.now.Mono >= q.until, to.Index-q.asked >= pollSkips, to.Purged != q.at.Purged:
		k.answerPoll(q, nil, to, false)
	case k.feeds.waiting >= maxWaitingBytes/k.cfg.Shards:
		k.refusePoll(q, quorum.ReasonOverloaded)
	default:
		q.at = to
		f := k.feed(q.partition)
		f.waiting, k.feeds.waiting = append(f.waiting, q), k.feeds.waiting+q.size()
	}
}

// answerPoll sends the changes up to position to. more means that the source has further ones.
func (k *kernel) answerPoll(q *poll, rows []step.Row, to step.Position, more bool) {
	k.send(&step.Message{Kind: step.MsgPollReply, To: q.from, ID: q.id, Gen: q.seq, Partition: q.partition, Rows: rows, Position: &to,
		More: more, Behind: q.lags})
}

// refusePoll says that this store cannot serve the poll now.
func (k *kernel) refusePoll(q *poll, why quorum.Reason) {
	k.send(&step.Message{Kind: step.MsgPollReply, To: q.from, ID: q.id, Gen: q.seq, Partition: q.partition, Reason: why})
}

// resetPoll says that the changes after the poll's position are no longer known (N5).
func (k *kernel) resetPoll(q *poll) { k.refusePoll(q, quorum.ReasonNone) }
