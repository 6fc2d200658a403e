package kernel

import (
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// keyShare is how many keys with the most bytes of unanswered writes would fill the overlay.
	keyShare = 4
	// MaxKeyOps limits a key's eventual writes in flight, including answered ones that wait for a slow owner.
	MaxKeyOps = MaxOps / 2
	// minKeyRetry is the delay suggested while a queue's pace is not known yet.
	minKeyRetry = 10 * time.Millisecond
)

// KeyQueues counts each key's unanswered writes, in both modes and whether the shard coordinates or forwards them.
// Past a bound it refuses further writes of that key (K2). The bounds are fractions of those that all keys
// share, so one key cannot use up the ports' request slots, MaxOps, MaxOverlay or a partition's log.
type KeyQueues struct {
	k      *Kernel
	byHash map[uint64]keyQueue // none is empty
}

// keyQueue describes the writes of one key at this shard. Keys are told apart by their hashes.
type keyQueue struct {
	waiting   int           // unanswered writes
	bytes     int           // their size
	ops       int           // eventual writes that are being replicated, answered or not
	took      time.Duration // how long the last answered write waited
	moved     time.Duration // when it was answered, or the queue was created
	submitted time.Duration // when a write was last given to the strong replica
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
	return min(max(q.took, now-q.moved, minKeyRetry), FinishFor)
}

// Enqueue adds a write to its key's queue, or refuses it and returns false. Other requests pass.
func (t *KeyQueues) Enqueue(to *Origin, r *step.Request) bool {
	k := t.k
	if !r.IsWrite() || k.cfg.Hot != step.HotRelieve {
		return true
	}
	hash := protocol.Hash(r.Bucket, r.Key)
	q, known := t.byHash[hash]
	if q.waiting >= k.cfg.KeyWrites || q.bytes >= k.cfg.StagedBytes/keyShare || q.ops >= MaxKeyOps {
		reply := Refusal(r, k.ring.Locate(r.Bucket, r.Key), protocol.HotKeyThrottled, DetailTooManyWrites)
		reply.RetryAfter = q.drainTime(k.now.Mono)
		k.stats.Refused++
		k.Answer(*to, reply)
		return false
	}
	if !known {
		q.moved = k.now.Mono
	}
	to.queued = queuedWrite{hash: hash, bytes: 1 + r.ValueBytes(), since: k.now.Mono}
	q.waiting++
	q.bytes += to.queued.bytes
	t.byHash[hash] = q
	return true
}

// Len returns the number of keys that have writes in progress.
func (t *KeyQueues) Len() int { return len(t.byHash) }

// Waiting returns the number of unanswered writes of the key with this hash.
func (t *KeyQueues) Waiting(hash uint64) int { return t.byHash[hash].waiting }

// dequeue removes a write that is being answered or declined.
func (t *KeyQueues) dequeue(w queuedWrite) {
	if w.bytes == 0 {
		return
	}
	q := t.byHash[w.hash]
	q.waiting--
	q.bytes -= w.bytes
	q.took = t.k.now.Mono - w.since
	q.moved = t.k.now.Mono
	t.store(w.hash, q)
}

// store stores a changed queue, or forgets it if it is empty.
func (t *KeyQueues) store(hash uint64, q keyQueue) {
	if q.waiting == 0 && q.ops == 0 {
		delete(t.byHash, hash)
		return
	}
	t.byHash[hash] = q
}

// BeginReplication counts an eventual write that has been minted, and returns how many writes of its key are
// unanswered. The write is charged for the whole object that it stages, siblings included.
func (t *KeyQueues) BeginReplication(to *Origin, objectBytes int) (waiting int) {
	w := &to.queued
	if w.bytes == 0 {
		return 0
	}
	q := t.byHash[w.hash]
	q.ops++
	q.bytes += objectBytes - w.bytes
	w.bytes = objectBytes
	t.byHash[w.hash] = q
	return q.waiting
}

// EndReplication undoes BeginReplication, after the write has been answered. Calling it again does nothing.
func (t *KeyQueues) EndReplication(to *Origin) {
	w := to.queued
	if w.bytes == 0 {
		return
	}
	to.queued = queuedWrite{}
	q := t.byHash[w.hash]
	q.ops--
	t.store(w.hash, q)
}

// SharesStep notes that a write goes to the strong replica, and reports whether another write of its key did
// so in this step. Their entries then share a batch and a message to each member.
func (t *KeyQueues) SharesStep(to *Origin) bool {
	w := to.queued
	if w.bytes == 0 {
		return false
	}
	q := t.byHash[w.hash]
	shares := q.submitted == t.k.now.Mono
	q.submitted = t.k.now.Mono
	t.byHash[w.hash] = q
	return shares
}
