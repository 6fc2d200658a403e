package kernel

import (
	"bytes"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

const (
	// PollBytes is the largest limit of a poll. An answer to such a poll has at least one change, whatever its size.
	PollBytes = step.LoadSliceBytes
	// BriefBytes is the smallest limit, and that of every PollWait: all partitions may answer such a poll at once.
	BriefBytes = 8 << 10
	// MaxPollWait limits how long a poll waits for a change.
	MaxPollWait = 20 * time.Second
	// ContactFor is how long a source goes on serving polls without word from a majority (N7). It covers a tick between
	// pings or heartbeats, and a round trip of more than a second.
	ContactFor = 3 * time.Second

	// pollSkips is how many entries of other keys a waiting strong poll passes before it is answered, so that the
	// watcher's position stays within what sources keep.
	pollSkips = 256
	// waitingShare times step.Config.WatchBytes limits the size of a node's waiting polls. Further ones are repeated instead.
	waitingShare = 2
	// feedFor is how long a partition counts as watched after a poll.
	feedFor = 2 * time.Minute
)

// Poll is a step.Poll at its source.
type Poll struct {
	Partition uint32
	Kind      step.PollKind
	Bucket    hashring.BucketID
	Prefix    []byte
	At        step.Position // it advances while the poll waits
	Limit     int           // of the answer, in bytes
	SinceMS   int64         // see WatchRequest.SinceMS
	Arrived   time.Duration
	// Behind is set by the source if it may lack acknowledged writes of the eventual partition (E18).
	Behind bool

	from   hashring.SID
	id     uint64
	number uint64        // the watch's count of its polls
	asked  uint64        // the index in the message
	until  time.Duration // when a PollWait is answered at the latest
}

// size returns about how much memory the poll takes.
func (q *Poll) size() int { return 256 + len(q.Prefix) }

// Wants reports whether a change of this key belongs to the watch.
func (q *Poll) Wants(b hashring.BucketID, key []byte) bool {
	return b == q.Bucket && bytes.HasPrefix(key, q.Prefix) && !step.IsStripe(key)
}

// Fits reports whether an answer that has n changes, of size bytes with the next one, has room for that one.
func (q *Poll) Fits(n, size int) bool {
	return size <= q.Limit || n == 0 && q.Limit == PollBytes
}

// Feeds holds the polls that this store has got as the source of watches, in both modes (PROTOCOLS.md, 8). A watch
// follows each partition by polling one store. A poll is due when it arrives, and again when what it waits for may
// have happened; the component for its bucket's mode then answers it or lets it wait once more.
//
// Feeds is empty unless something is watched.
type Feeds struct {
	k            *Kernel
	byPartition  map[uint32]*Feed
	due          []*Poll // to be served at the end of the step
	confirming   []*Poll // they wait for the answers to pings
	waitingBytes int     // the size of those, and of the polls that wait for a change
}

// Feed is the state of a partition that is being watched at this store.
type Feed struct {
	buckets map[hashring.BucketID]*WatchedBucket // the eventual ones
	until   time.Duration
	waiting []*Poll
	applied uint64 // strong buckets: the index at the end of the replica's last step
}

// HasWaiting reports whether polls wait for a change in the partition.
func (f *Feed) HasWaiting() bool { return len(f.waiting) > 0 }

// NoteApplied records a strong replica's applied index, and reports whether it has changed.
func (f *Feed) NoteApplied(index uint64) bool {
	changed := f.applied != index
	f.applied = index
	return changed
}

// OnPoll queues a poll for the end of the step.
func (c Control) OnPoll(m *step.Poll) {
	c.k.Feeds.due = append(c.k.Feeds.due, &Poll{
		Partition: m.Partition,
		Kind:      m.Purpose,
		Bucket:    m.Bucket,
		Prefix:    bytes.Clone(m.Prefix),
		At:        *m.Position,
		Limit:     int(min(max(m.MaxBytes, BriefBytes), PollBytes)),
		SinceMS:   m.SinceMS,
		Arrived:   c.k.now.Mono,
		from:      m.From,
		id:        m.ID,
		number:    m.Seq,
		asked:     m.Position.Index,
		until:     c.k.now.Mono + min(m.Wait, MaxPollWait),
	})
}

// TakeDuePolls removes and returns the polls that must be served now.
func (c Control) TakeDuePolls() []*Poll {
	due := c.k.Feeds.due
	c.k.Feeds.due = nil
	return due
}

// ExpirePolls makes the polls due that have waited long enough, and forgets what is no longer watched.
func (c Control) ExpirePolls() {
	fs, now := &c.k.Feeds, c.k.now.Mono
	for _, p := range fs.Partitions() {
		f := fs.byPartition[p]
		f.waiting = slices.DeleteFunc(f.waiting, func(q *Poll) bool {
			if now < q.until {
				return false
			}
			fs.release(q)
			return true
		})
		f.expireBuckets(now)
		if now >= f.until && !f.HasWaiting() {
			delete(fs.byPartition, p)
		}
	}
}

// Keep returns a partition's feed, and keeps it for feedFor.
func (fs *Feeds) Keep(p uint32) *Feed {
	f := fs.byPartition[p]
	if f == nil {
		f = &Feed{}
		fs.byPartition[p] = f
	}
	f.until = fs.k.now.Mono + feedFor
	return f
}

// Watched returns a partition's feed, or nil.
func (fs *Feeds) Watched(p uint32) *Feed {
	if len(fs.byPartition) == 0 {
		return nil
	}
	return fs.byPartition[p]
}

// Partitions returns the watched partitions, in order.
func (fs *Feeds) Partitions() []uint32 { return SortedKeys(fs.byPartition) }

// Wake makes the polls that wait in f due.
func (fs *Feeds) Wake(f *Feed) {
	for _, q := range f.waiting {
		fs.release(q)
	}
	clear(f.waiting)
	f.waiting = f.waiting[:0]
}

// AwaitPings lets a poll wait until WakeConfirming, or refuses it if too many are waiting.
func (fs *Feeds) AwaitPings(q *Poll) {
	if fs.reserve(q) {
		fs.confirming = append(fs.confirming, q)
	}
}

// WakeConfirming makes the polls due that wait for the answers to pings.
func (fs *Feeds) WakeConfirming() {
	for _, q := range fs.confirming {
		fs.release(q)
	}
	fs.confirming = nil
}

// reserve counts a poll as waiting. If there is no room, it refuses the poll and returns false.
func (fs *Feeds) reserve(q *Poll) bool {
	if fs.waitingBytes >= waitingShare*fs.k.cfg.WatchBytes/fs.k.cfg.Shards {
		fs.Refuse(q, quorum.ReasonOverloaded)
		return false
	}
	fs.waitingBytes += q.size()
	return true
}

// release makes a waiting poll due.
func (fs *Feeds) release(q *Poll) {
	fs.due = append(fs.due, q)
	fs.waitingBytes -= q.size()
}

// Repeat makes a poll due again that has not waited.
func (fs *Feeds) Repeat(q *Poll) { fs.due = append(fs.due, q) }

// mustAnswer reports whether a poll that has found nothing up to position to is answered all the same.
func (fs *Feeds) mustAnswer(q *Poll, to step.Position) bool {
	mayWait := q.Kind == step.PollWait && !q.Behind && fs.k.now.Mono < q.until
	passedMany := to.Store.IsZero() && to.Index-q.asked >= pollSkips
	// These decide whether the watch can go on at another source, so it must have them before this one fails.
	saferNow := to.Purged != q.At.Purged || len(to.Spares) > len(q.At.Spares)
	return !mayWait || passedMany || saferNow
}

// LookAgain is NothingNew for a poll that has missed the change that would have woken it. It is due again at once.
func (fs *Feeds) LookAgain(q *Poll, to step.Position) {
	if fs.mustAnswer(q, to) {
		fs.Answer(q, nil, to, false)
		return
	}
	q.At = to
	fs.Repeat(q)
}

// NothingNew handles a poll for which nothing has changed up to position to. It lets the poll wait if it may.
func (fs *Feeds) NothingNew(q *Poll, to step.Position) {
	if fs.mustAnswer(q, to) {
		fs.Answer(q, nil, to, false)
		return
	}
	if fs.reserve(q) {
		q.At = to
		f := fs.Keep(q.Partition)
		f.waiting = append(f.waiting, q)
	}
}

// Answer sends the changes up to position to. more means that the source has further ones.
func (fs *Feeds) Answer(q *Poll, rows []step.Row, to step.Position, more bool) {
	m := q.reply()
	m.Rows = rows
	m.Position = &to
	m.More = more
	m.Behind = q.Behind
	fs.k.Send(m)
}

// Refuse says that this store cannot serve the poll now.
func (fs *Feeds) Refuse(q *Poll, why quorum.Reason) {
	m := q.reply()
	m.Reason = why
	fs.k.Send(m)
}

// Reset says that the changes after the poll's position are no longer known (N5).
func (fs *Feeds) Reset(q *Poll) { fs.k.Send(q.reply()) }

func (q *Poll) reply() *step.PollReply {
	return &step.PollReply{Header: step.Header{To: q.from, ID: q.id, Partition: q.Partition}, Seq: q.number}
}
