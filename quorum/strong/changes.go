package strong

// A backup reads the values in slices while entries are applied, and replays those entries afterwards, as
// the receiver of a snapshot does (R2).

// Applied returns the index of the newest applied entry.
func (r *Replica) Applied() uint64 { return r.hard.Applied }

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
