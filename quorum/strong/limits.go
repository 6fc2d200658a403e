package strong

import (
	"time"

	"github.com/quoratedb/quorate/internal/bulk"
)

// Options holds a replica's timeouts and limits. The zero value is right for production.
type Options struct {
	Heartbeat time.Duration // 0: 250 ms. An idle primary sends heartbeats at multiples of it
	Retry     time.Duration // 0: 300 ms. When to resend an unanswered message, unless the stores are far apart
	Silence   time.Duration // 0: 2 s (Tfail). When a follower reports its primary silent
	Disk      time.Duration // 0: 3 s (Tdisk). A primary resigns if a sync takes longer
	// CommitDelay is how long a new commit index waits to be piggybacked on an Append. 0: 25 ms.
	CommitDelay time.Duration
	Doubt       time.Duration // 0: 30 s. Time allowed, besides their scrubs, to show which of two differing stores is wrong
	Window      time.Duration // 0: 10 min. How long a request id is remembered
	Sweep       time.Duration // 0: 500 ms. The least time between two searches for overdue keys, unless they pile up
	// Lease is the duration of the leases that this store grants and asks for, from LeaseLeast to
	// LeaseMost. 0: no leases.
	Lease time.Duration

	LogEntries   int // 0: 8,192. A longer log is cut even if a follower still needs it
	LogBytes     int // 0: 32 MiB. The same in bytes
	CutEntries   int // 0: 256. Minimum entries to cut at once from a log below cutBytes
	CacheBytes   int // 0: 4 MiB. Entries kept in memory although they are applied and synced
	AppendBytes  int // 0: 256 KiB of entries in a message; always at least one entry
	InFlight     int // 0: 1,024 unacked entries per follower in one room; also the entries per Load of the history
	FlightBytes  int // 0: 4 MiB of unacked entries per follower
	Pending      int // 0: 4,096 waiting writes and reads; more are refused
	PendingBytes int // 0: 32 MiB of unapplied entries; more are refused
	// AloneBytes replaces PendingBytes when no majority has been heard for Silence. 0: 1 MiB. Entries then
	// pile up regardless of deadlines, in all partitions at once.
	AloneBytes  int
	KeyInFlight int // 0: 1,024 waiting writes per key; more are refused (429)
	Apply       int // 0: 1,024 entries applied in one step
	SliceRows   int // 0: 256 rows per slice of a scrub
	SliceBytes  int // 0: 256 KiB per such slice

	Bulk bulk.Limits // of snapshots; zero: bulk.DefaultLimits
}

// calmBeat returns the heartbeat interval for an up-to-date follower, which misses four heartbeats before
// it reports the primary silent.
func (o *Options) calmBeat() time.Duration { return max(o.Heartbeat, o.Silence/4) }

// retry returns how long a message may stay unanswered before it is sent again. A resend before the answer can
// have arrived would only add load, and make a primary send its entries one message at a time.
func (r *Replica) retry() time.Duration { return r.now.RoundTrip.Stretch(r.opts.Retry, 3) }

// IdleBeat returns the interval at whose multiples messages with Message.Idle are sent.
func (o Options) IdleBeat() time.Duration {
	o = o.withDefaults()
	return o.calmBeat()
}

func or[T int | time.Duration](v *T, normal T) {
	if *v <= 0 {
		*v = normal
	}
}

func (o Options) withDefaults() Options {
	or(&o.Heartbeat, 250*time.Millisecond)
	or(&o.Retry, 300*time.Millisecond)
	or(&o.Silence, 2*time.Second)
	or(&o.Disk, 3*time.Second)
	or(&o.CommitDelay, 25*time.Millisecond)
	or(&o.Doubt, 30*time.Second)
	or(&o.Window, 10*time.Minute)
	or(&o.Sweep, 500*time.Millisecond)
	or(&o.LogEntries, 8192)
	or(&o.LogBytes, 32<<20)
	or(&o.CutEntries, 256)
	or(&o.CacheBytes, 4<<20)
	or(&o.AppendBytes, 256<<10)
	or(&o.InFlight, 1024)
	or(&o.FlightBytes, 4<<20)
	or(&o.Pending, 4096)
	or(&o.PendingBytes, 32<<20)
	or(&o.AloneBytes, 1<<20)
	or(&o.KeyInFlight, 1024)
	or(&o.Apply, 1024)
	or(&o.SliceRows, 256)
	or(&o.SliceBytes, 256<<10)
	if o.Bulk == (bulk.Limits{}) {
		o.Bulk = bulk.DefaultLimits
	}
	return o
}

const (
	// stampAhead is how far a request id's stamp may be ahead of the known clocks. Ids from the far future
	// would never expire.
	stampAhead = time.Hour
	// A learner is ready after caughtUpRuns consecutive heartbeats at which it had everything that was
	// committed at the previous one (3.5).
	caughtUpRuns = 2
	// pollFirst and pollMax bound the delay between a quorum read's polls of an entry that is not known to
	// be committed. After polls attempts the read goes to the primary.
	pollFirst = 2 * time.Millisecond
	pollMax   = 50 * time.Millisecond
	polls     = 8
	// pollFor ends the polls sooner where each takes a long round trip.
	pollFor = 500 * time.Millisecond
)
