package strong

import (
	"fmt"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// Status describes a replica for metrics and cluster views.
type Status struct {
	Epoch, Promised uint64
	Role            string // "", sealing, pulling, leading, active
	Base, Last      Position
	Commit, Applied uint64
	LogBytes        int
	Keys            uint64 // live values at Applied
	Waiting         int    // unanswered writes and reads
	Rounds          uint64 // confirmation rounds as primary of this epoch
	Installing      bool
	Suspect         bool   // the store has lost data and does not count
	Diverged        bool   // the values are wrong and are being pulled again
	Scrubs          uint64 // completed scrubs since the start
	Conflicts       uint64 // sum mismatches found
	Rebuilds        uint64 // times that the values were pulled again as a result
	Lags            []Lag  // at the primary
}

// Lag is how far a store is behind the primary.
type Lag struct {
	Store   hashring.SID
	Member  bool
	Entries uint64        // not acked yet
	Behind  bool          // it needs a snapshot
	Differs bool          // its values differ from the primary's
	Quiet   time.Duration // since its last progress
}

// Status returns the replica's current status.
func (r *Replica) Status() Status {
	s := Status{
		Epoch:      r.cfg.Epoch,
		Promised:   r.hard.Promised,
		Base:       r.log.base,
		Last:       r.log.last(),
		Commit:     r.hard.Commit,
		Applied:    r.hard.Applied,
		LogBytes:   r.log.bytes,
		Waiting:    len(r.reads.waits),
		Installing: r.hard.Install != nil,
		Suspect:    r.suspect,
		Keys:       r.hard.Buckets.Keys(),
		Diverged:   r.hard.Diverged,
		Scrubs:     r.scrub.rounds,
		Conflicts:  r.trust.conflicts,
		Rebuilds:   r.trust.rebuilds,
	}
	l := r.lead
	if l == nil {
		return s
	}
	s.Role, s.Rounds = l.phase.String(), l.done
	if l.active {
		s.Role = "active"
	}
	s.Waiting += len(l.pend) + len(l.waits)
	for _, p := range l.peers {
		s.Lags = append(s.Lags, Lag{
			Store:   p.sid,
			Member:  p.member,
			Entries: r.log.lastIndex() - min(p.match, r.log.lastIndex()),
			Behind:  p.needsSnapshot || p.snapshot != nil,
			Differs: p.differs,
			Quiet:   r.now.Mono - p.ackAt,
		})
	}
	return s
}

// Backlog is what a follower has yet to get.
type Backlog struct {
	Entries  uint64 // committed ones that it lacks, if it is far behind
	Snapshot bool   // it needs one
	Copying  bool   // that snapshot has its turn
	Copied   uint64 // the rows that it has brought so far
}

// Backlog may be called outside a step.
func (r *Replica) Backlog() Backlog {
	b := Backlog{Snapshot: r.awaitsSnapshot() || r.hard.Diverged}
	if r.farBehind() && r.lag.announced > r.hard.Commit {
		b.Entries = r.lag.announced - r.hard.Commit
	}
	if in := r.hard.Install; in != nil {
		b.Copying = r.incoming != nil
		b.Copied = in.Rows
	}
	return b
}

// Config returns the replica's current configuration.
func (r *Replica) Config() Config { return r.cfg }

// String shows the role, the promise and the log on one line. C marks committed entries and A applied
// ones.
func (r *Replica) String() string {
	var b strings.Builder
	s := r.Status()
	fmt.Fprintf(&b, "e%d promised %d", s.Epoch, s.Promised)
	if s.Role != "" {
		fmt.Fprintf(&b, " %s", s.Role)
	}
	fmt.Fprintf(&b, "  %v |", s.Base)
	for i := s.Base.Index + 1; i <= s.Last.Index; i++ {
		fmt.Fprintf(&b, " %d", r.log.epochAt(i))
		switch {
		case i <= s.Applied:
			b.WriteString("A")
		case i <= s.Commit:
			b.WriteString("C")
		}
	}
	fmt.Fprintf(&b, " | %v", s.Last)
	if s.Installing {
		b.WriteString(" installing")
	}
	if s.Diverged {
		b.WriteString(" diverged")
	}
	return b.String()
}
