package strong

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// A backup reads the values in slices while entries are applied, and replays those entries afterwards, as
// the receiver of a snapshot does (R2).

// Applied returns the index of the newest applied entry.
func (r *Replica) Applied() uint64 { return r.hard.Applied }

// EpochAt returns the epoch of the entry at index. It is 0 if the log has been cut beyond that entry, or ends
// before it.
func (r *Replica) EpochAt(index uint64) uint64 { return r.log.epochAt(index) }

// KeepLog delays cutting the log for pinFor, unless it exceeds pinFactor times its limits.
func (r *Replica) KeepLog() { r.keepUntil = r.now.Mono + pinFor }

// AppliedAfter returns the applied entries that follow index, about Options.AppendBytes of them. ok is
// false if the log does not have them.
func (r *Replica) AppliedAfter(index uint64) (entries []*Entry, ok bool) {
	if index < r.log.base.Index || index > r.hard.Applied {
		return nil, false
	}
	entries = r.slice(index+1, r.hard.Applied)
	return entries, len(entries) > 0 || index == r.hard.Applied
}

// Watchers read the log too, and may be away for a while (N2).

const (
	// RetainEntries is how many applied entries a watched log keeps, unless they are older than RetainFor or the log
	// exceeds its limits.
	RetainEntries = 1024
	// RetainFor is the age up to which it keeps them. They are gone at twice that age.
	RetainFor = time.Minute
)

// HeardMajority reports whether this store leads, and has heard from a majority of every set at since or later, by
// Now.Mono.
func (r *Replica) HeardMajority(since time.Duration) bool { return r.Leads() && r.hears(since) }

// IsCurrent reports whether a key's applied value has version v and is not overdue. It is false if the value cannot be read.
func (r *Replica) IsCurrent(b hashring.BucketID, key []byte, v Version) bool {
	value, err := r.store.Value(r.hard.Generation, b, key)
	return err == nil && value.Live() && value.Version == v && !r.overdue(value)
}

// retention holds back the cutting of a watched log.
type retention struct {
	until  time.Duration // the log is watched until then
	aged   uint64        // applied at least RetainFor ago
	next   uint64        // the next value of aged
	nextAt time.Duration
}

// RetainLog treats the log as watched for the next two minutes.
func (r *Replica) RetainLog() {
	if !r.watched() {
		r.retain = retention{next: r.hard.Applied, nextAt: r.now.Mono + RetainFor}
	}
	r.retain.until = r.now.Mono + 2*RetainFor
}

func (r *Replica) watched() bool { return r.now.Mono < r.retain.until }

// unwatched returns the index up to which watchers do not need the log. It advances by many entries at a time.
func (r *Replica) unwatched() uint64 {
	k, applied := &r.retain, r.hard.Applied
	if !r.watched() {
		return applied
	}
	if r.now.Mono >= k.nextAt {
		k.aged = k.next
		k.next = applied
		k.nextAt = r.now.Mono + RetainFor
	}
	old := applied - min(applied, RetainEntries)
	return min(applied, max(k.aged, old-old%uint64(r.opts.CutEntries)))
}
