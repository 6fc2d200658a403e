package core

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// A shard counts each key's unanswered writes, in both modes and whether it coordinates or forwards them.
// Past a bound it refuses further writes of that key (K2). The bounds are fractions of those that all keys
// share, so one key cannot use up the front ends' request slots, MaxOps, MaxOverlay or a partition's log.
const (
	// maxKeyBytes limits the size of a key's unanswered writes.
	maxKeyBytes = MaxOverlay / 4
	// maxKeyOps limits a key's eventual writes in flight, including answered ones that wait for a slow owner.
	maxKeyOps = MaxOps / 2
	// minKeyRetry is the delay suggested while a queue's pace is not known yet.
	minKeyRetry = 10 * time.Millisecond
)

// keyQueue describes the writes of one key at this shard. Keys are told apart by their hashes.
type keyQueue struct {
	waiting, bytes int           // unanswered writes, and their size
	ops            int           // putOps, answered or not
	took           time.Duration // how long the last answered write waited
	moved          time.Duration // when it was answered, or the queue was created
	submitted      time.Duration // when a write was last given to the strong replica
}

// queuedWrite is a write's entry in a keyQueue.
type queuedWrite struct {
	hash  uint64
	bytes int // 0: the request is in no queue
	since time.Duration
}

// drainTime estimates when the writes that wait now will have been answered. By Little's law, a queue's
// length divided by its pace is the time that a write spends in it. A queue that has stopped is expected to
// stand still for as long again.
func (q *keyQueue) drainTime(now time.Duration) time.Duration {
	return min(max(q.took, now-q.moved, minKeyRetry), finishFor)
}

// enqueue adds a write to its key's queue, or refuses it and returns false. Other requests pass.
func (k *kernel) enqueue(to *origin, r *step.Request) bool {
	if !r.IsWrite() || k.cfg.Hot != step.HotRelieve {
		return true
	}
	hash := protocol.Hash(r.Bucket, r.Key)
	q, known := k.keyQueues[hash]
	if q.waiting >= k.cfg.KeyWrites || q.bytes >= maxKeyBytes || q.ops >= maxKeyOps {
		k.throttle(*to, r, k.ring.Locate(r.Bucket, r.Key), q.drainTime(k.now.Mono))
		return false
	}
	if !known {
		q.moved = k.now.Mono
	}
	to.queued = queuedWrite{hash: hash, bytes: 1 + r.ValueBytes(), since: k.now.Mono}
	q.waiting, q.bytes = q.waiting+1, q.bytes+to.queued.bytes
	k.keyQueues[hash] = q
	return true
}

const tooManyWrites = "too many writes of this key are waiting"

func (k *kernel) throttle(to origin, r *step.Request, p uint32, retry time.Duration) {
	reply := refusal(r, p, protocol.HotKeyThrottled, tooManyWrites)
	if reply.RetryAfter = retry; !to.from.IsZero() && k.ring.Feature < hashring.FeatureStrong {
		reply.Code = protocol.Overloaded // the forwarder may not know the code
	}
	k.stats.Refused++
	k.answer(to, reply)
}

// changeQueue stores a changed queue, or forgets it if it is empty.
func (k *kernel) changeQueue(hash uint64, q keyQueue) {
	if q.waiting == 0 && q.ops == 0 {
		delete(k.keyQueues, hash)
		return
	}
	k.keyQueues[hash] = q
}

// dequeue removes a write that is being answered or declined.
func (k *kernel) dequeue(w queuedWrite) {
	if w.bytes == 0 {
		return
	}
	q := k.keyQueues[w.hash]
	q.waiting, q.bytes = q.waiting-1, q.bytes-w.bytes
	q.took, q.moved = k.now.Mono-w.since, k.now.Mono
	k.changeQueue(w.hash, q)
}

// enterOp counts a new putOp, and returns how many writes of its key are unanswered. The write is charged
// for the whole object that it stages, siblings included.
func (k *kernel) enterOp(w *queuedWrite, objectBytes int) (waiting int) {
	if w.bytes == 0 {
		return 0
	}
	q := k.keyQueues[w.hash]
	q.ops, q.bytes, w.bytes = q.ops+1, q.bytes-w.bytes+objectBytes, objectBytes
	k.keyQueues[w.hash] = q
	return q.waiting
}

// leaveOp undoes enterOp.
func (k *kernel) leaveOp(w queuedWrite) {
	if w.bytes != 0 {
		q := k.keyQueues[w.hash]
		q.ops--
		k.changeQueue(w.hash, q)
	}
}

// sharesStep notes that a write goes to the strong replica, and reports whether another write of its key did
// so in this step. Their entries then share a batch and a message to each member.
func (k *kernel) sharesStep(w queuedWrite) bool {
	if w.bytes == 0 {
		return false
	}
	q := k.keyQueues[w.hash]
	shares := q.submitted == k.now.Mono
	q.submitted = k.now.Mono
	k.keyQueues[w.hash] = q
	return shares
}

// countWriteRelief records what relieved a local client's write, here or at the store that coordinated it.
func (k *kernel) countWriteRelief(r *step.Request, reply *step.Reply) {
	switch {
	case reply.Shared:
		k.relieved(k.relievable(r), step.ReliefSharedWrites, 1)
	case reply.Code == protocol.HotKeyThrottled:
		k.relieved(k.relievable(r), step.ReliefThrottle, 1)
	}
}
