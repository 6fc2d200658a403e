package strong

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// A backup reads the values in slices while entries are applied, and replays those entries afterwards, as
// the receiver of a snapshot does (R2).

// Applied returns the index of the newest applied entry.
func (r *Replica) Applied() uint64 { return r.hard.Applied }

// Base returns the index up to which the log has been cut. Older entries are in the history, if anywhere.
func (r *Replica) Base() uint64 { return r.log.base.Index }

// EpochAt returns the epoch of the entry at index. It is 0 if the log has been cut beyond that entry, or ends
// before it.
func (r *Replica) EpochAt(index uint64) uint64 { return r.log.epochAt(index) }

// AppliedAfter returns the applied entries that follow index, about Options.AppendBytes of them. ok is
// false if the log does not have them.
func (r *Replica) AppliedAfter(index uint64) (entries []*Entry, ok bool) {
	if index < r.log.base.Index || index > r.hard.Applied {
		return nil, false
	}
	entries = r.slice(index+1, r.hard.Applied)
	return entries, len(entries) > 0 || index == r.hard.Applied
}

// HeardMajority reports whether this store leads, and has heard from a majority of every set at since or later, by
// Now.Mono.
func (r *Replica) HeardMajority(since time.Duration) bool { return r.Leads() && r.hears(since) }

// IsCurrent reports whether a key's applied value has version v and is not overdue. It is false if the value cannot be read.
func (r *Replica) IsCurrent(b hashring.BucketID, key []byte, v Version) bool {
	value, err := r.store.Value(r.hard.Generation, b, key)
	return err == nil && value.Live() && value.Version == v && !r.overdue(value)
}
