package watch

import (
	"cmp"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// How a watch polls its partitions.
//
// A watch limits the bytes that it asks for, not the number of its polls (N6). With a fixed number, it would take
// hundreds of round trips to visit all partitions, although most of them have little or nothing to say. So every
// partition is first asked for a brief answer, and only one that has more is asked for larger ones.

const (
	// watchWindow limits the sum of the limits of a watch's outstanding polls. It leaves out the brief polls for
	// changes, of which every partition may have one.
	watchWindow = 2 << 20
	// limitGrowth is the factor by which a partition's limit grows while it has more, from kernel.BriefBytes to
	// kernel.PollBytes.
	limitGrowth = 4
	// pollTimeout is how long an answer may take, beyond the time that the poll waits for a change.
	pollTimeout = protocol.DefaultDeadline + 2*kernel.TickEvery
	// largePollTimeout replaces it for a poll that may bring the largest value. A distant connection needs many
	// round trips to reach its speed.
	largePollTimeout = 3 * pollTimeout
	// pollPause is the delay after a poll has failed. It grows with each further failure, up to maxPollPause.
	pollPause    = 200 * time.Millisecond
	maxPollPause = time.Second
	// heldAfter is how long a partition may go unserved before it counts as unavailable.
	heldAfter = 2 * time.Second
	// switchAfter is how long the polls of an eventual partition may fail before another owner is asked. That
	// repeats some changes, or costs a scan.
	switchAfter = 2 * time.Second
	// leaveBehindAfter is the same for a source that answers, but is behind. After a restart, it seldom is for so long.
	leaveBehindAfter = 15 * time.Second
)

// partition is a watch's state in one partition.
type partition struct {
	at   step.Position
	to   hashring.SID  // the store being polled
	seq  uint64        // of the outstanding poll; 0: there is none
	due  time.Duration // when that poll times out, or the next one may be sent
	kind step.PollKind // of the last poll

	// Following the changes and scanning succeed or fail on their own, so that one cannot hide the other's trouble.
	following pollTrack
	scanning  pollTrack
	tries     int // failed polls since the last answer; rotates the choice of another source

	// lagging lists the owners that have said that they are behind (E18), since the last answer from one that was not.
	lagging []hashring.SID

	tried   bool // a poll has been answered, or has failed
	served  bool // a poll has been answered
	behind  bool // the next poll must not wait
	hasTurn bool // its scan is among those that fit the window
	synced  bool
}

// pollTrack is the recent history of one kind of poll in a partition.
type pollTrack struct {
	limit   int           // of the next answer, in bytes
	held    time.Duration // since when polls have brought nothing, for any reason; 0: the last one was answered
	failing time.Duration // the same, but not counting refusals for overload
}

// lasted reports whether a state that began at since has lasted for d. 0 means that it has not begun.
func lasted(since, d, now time.Duration) bool { return since != 0 && now >= since+d }

// track returns the history that polls of a kind belong to.
func (p *partition) track(kind step.PollKind) *pollTrack {
	if kind == step.PollScan {
		return &p.scanning
	}
	return &p.following
}

// windowShare returns how much of watchWindow a poll of this kind takes.
func (p *partition) windowShare(kind step.PollKind) int {
	limit := p.track(kind).limit
	if kind != step.PollScan && limit == kernel.BriefBytes {
		return 0
	}
	return limit
}

// unavailable reports whether the partition's changes are held up. One that has never answered is not known to be
// served, so it counts too (N7).
func (p *partition) unavailable(now time.Duration) bool {
	if !p.served && !plant.Is(plant.WatchTrustsCursor) {
		return true
	}
	return lasted(p.following.held, heldAfter, now) || lasted(p.scanning.held, heldAfter, now)
}

// stuck reports whether it is time to ask another source.
func (p *partition) stuck(now time.Duration) bool {
	return lasted(p.following.failing, switchAfter, now) || lasted(p.scanning.failing, switchAfter, now)
}

// survey sums up a watch's partitions.
type survey struct {
	open        bool // all have a position
	tried       bool // all have answered or failed
	synced      bool
	asked       int // bytes of watchWindow that are taken
	unavailable int
}

// survey fails the polls that have timed out, and sums up the partitions.
func (o *watch) survey() survey {
	now := o.c.Mono()
	s := survey{open: true, tried: true, synced: true}
	for i := range o.partitions {
		p := &o.partitions[i]
		if p.seq != 0 && now >= p.due {
			o.fail(p)
		}
		s.open = s.open && p.at.Open
		s.tried = s.tried && p.tried
		s.synced = s.synced && p.synced
		if p.seq != 0 {
			s.asked += p.windowShare(p.kind)
		}
		if p.unavailable(now) {
			s.unavailable++
		}
	}
	// No partition is followed until all have a position (N1), so one that cannot get it holds up the others.
	if !s.open && s.unavailable > 0 {
		s.unavailable = len(o.partitions)
		o.holdAll(now)
	} else {
		o.stalled = 0
	}
	return s
}

// holdAll notes that no partition is being followed. Nothing is heard of those that have a position meanwhile, so after
// a while each must answer again before it counts as served (N7).
func (o *watch) holdAll(now time.Duration) {
	o.stalled = cmp.Or(o.stalled, max(now, 1))
	if !lasted(o.stalled, heldAfter, now) {
		return
	}
	for i := range o.partitions {
		p := &o.partitions[i]
		p.following.held = cmp.Or(p.following.held, o.stalled)
		p.behind = true
	}
}

// assignTurns lets the first unfinished scans proceed, as many as fit the window. As their slices grow, later ones
// lose their turn. A few partitions are therefore finished before the others, which matters because a cursor
// records only finished scans.
func (o *watch) assignTurns() {
	room := watchWindow
	for i := range o.partitions {
		p := &o.partitions[i]
		p.hasTurn = p.at.Scan != 0 && room > 0 && p.following.failing == 0
		if !p.hasTurn {
			continue
		}
		if p.scanning.failing == 0 { // one that is refused for long must not keep the others waiting
			room -= p.scanning.limit
		}
		if p.seq != 0 && p.kind == step.PollWait { // its answer will no longer match
			p.seq = 0
			p.due = 0
		}
	}
}

// pollDue sends the polls that are due and fit the limits. It returns when the next is due or times out, or 0.
func (o *watch) pollDue(s survey) (wake time.Duration) {
	if s.open {
		o.assignTurns()
	}
	now, first := o.c.Mono(), o.next
	for n := range o.partitions {
		i := (first + n) % len(o.partitions)
		p := &o.partitions[i]
		idle := p.seq == 0 && now >= p.due
		// An opening poll brings no changes, so it needs no room. All others wait until the watch is open (N1).
		allowed := !p.at.Open || s.open && o.bytes < watchBytes
		if idle && allowed {
			kind := p.nextKind()
			switch share := p.windowShare(kind); {
			case share == 0:
				o.poll(uint32(i), kind)
			case s.asked < watchWindow:
				o.poll(uint32(i), kind)
				s.asked += share
				o.next = i + 1
			}
		}
		if p.due > now {
			wake = kernel.Soonest(wake, p.due)
		}
	}
	return wake
}

// nextKind returns the kind of the partition's next poll. A scan takes turns with following the changes, so that
// neither starves the other.
func (p *partition) nextKind() step.PollKind {
	switch {
	case p.hasTurn && p.served && p.kind != step.PollScan:
		return step.PollScan
	case p.hasTurn, p.behind:
		return step.PollNow
	}
	return step.PollWait
}

// poll polls a partition's source. It fails at once if there is none.
func (o *watch) poll(i uint32, kind step.PollKind) {
	p := &o.partitions[i]
	p.kind = kind
	p.to = o.pick(i)
	if p.to.IsZero() {
		o.fail(p)
		return
	}
	at, limit := p.at, p.track(kind).limit
	m := &step.Poll{
		Header:   step.Header{To: p.to, ID: o.id, Partition: i},
		Bucket:   o.req.Bucket,
		Prefix:   o.req.Prefix,
		Purpose:  kind,
		Position: &at,
		MaxBytes: uint32(limit),
	}
	if !p.synced { // afterwards, every change is newer than the watch, and so than its credentials
		m.SinceMS = o.req.SinceMS
	}
	timeout := pollTimeout
	switch {
	case kind == step.PollWait: // at random, so that the polls of many watches do not end together
		m.Wait = kernel.MaxPollWait/2 + time.Duration(o.c.Config().Rand.Int64N(int64(kernel.MaxPollWait/2)))
	case limit == kernel.PollBytes:
		timeout = largePollTimeout
	}
	o.polls++
	m.Seq = o.polls
	p.seq = o.polls
	p.due = o.c.Mono() + m.Wait + timeout
	o.c.Send(m)
}

// sources returns the stores that can serve a partition's polls, nearest first.
func (o *watch) sources(p uint32) []hashring.SID {
	if o.strong {
		return []hashring.SID{o.c.Ring().StrongPrimary(p)}
	}
	bucket, _ := o.c.Ring().BucketByID(o.req.Bucket) // the watch ends with its bucket
	return o.c.Near.Sorted(o.c.Ring().Filled(p, o.c.Ring().Counted(bucket, p)))
}

// pick returns the store to poll, or zero if there is none for now. All watches of a zone prefer the same owner, and so
// share its reads.
func (o *watch) pick(i uint32) hashring.SID {
	p, sources := &o.partitions[i], o.sources(i)
	if slices.Contains(sources, p.at.Store) && !p.stuck(o.c.Mono()) {
		sources = []hashring.SID{p.at.Store}
	}
	for n := range sources {
		if s := sources[(p.tries+n)%len(sources)]; o.c.Peers.NotGone(s) {
			return s
		}
	}
	return hashring.SID{}
}

// postpone ends a partition's poll without a result, and delays the next one. That one does not wait for a change,
// so its answer shows soon that the partition is served again.
func (o *watch) postpone(p *partition, pause time.Duration) {
	track := p.track(p.kind)
	if track.held == 0 {
		track.held = max(o.c.Mono(), 1)
	}
	p.seq = 0
	p.due = o.c.Mono() + pause
	p.tried = true
	p.behind = true
}

// fail postpones a partition whose source is in trouble.
func (o *watch) fail(p *partition) {
	p.tries++
	o.postpone(p, min(time.Duration(p.tries)*pollPause, maxPollPause))
	track := p.track(p.kind)
	if track.failing == 0 {
		track.failing = max(o.c.Mono(), 1)
	}
	p.following.limit = kernel.BriefBytes // a source that stays silent must not occupy the window
}

// giveUp fails the outstanding polls for whose partition and store lost returns true.
func (o *watch) giveUp(lost func(uint32, hashring.SID) bool) {
	for i := range o.partitions {
		if p := &o.partitions[i]; p.seq != 0 && lost(uint32(i), p.to) {
			o.fail(p)
			o.touch()
		}
	}
}

func (o *watch) OnMessage(message step.Message) {
	m, ok := message.(*step.PollReply)
	if !ok || int(m.Partition) >= len(o.partitions) {
		return
	}
	p := &o.partitions[m.Partition]
	if p.seq == 0 || m.Seq != p.seq || m.From != p.to {
		return
	}
	o.touch()
	switch {
	case m.Reason == quorum.ReasonOverloaded: // a scan at another owner would only add to the load
		o.postpone(p, kernel.RetryAfter)
	case m.Reason != quorum.ReasonNone:
		o.fail(p)
	case m.Position == nil:
		o.reset()
	case m.Behind && o.passOver(m):
		o.fail(p)
	default:
		p.answered(m, o.c.Mono())
		o.add(step.Update{Partition: m.Partition, Rows: m.Rows, To: p.at})
	}
}

// passOver reports whether to ignore the answer of an owner that is behind, and ask another. A watch keeps the source
// that it has for a while, and for good if a change would cost a scan. It takes a new one that is behind only if all are.
func (o *watch) passOver(m *step.PollReply) bool {
	p := &o.partitions[m.Partition]
	mayLeave := len(p.at.Spares) > 0 && lasted(p.following.held, leaveBehindAfter, o.c.Mono())
	if p.at.Store == m.Position.Store && !mayLeave {
		return false
	}
	if !slices.Contains(p.lagging, m.From) {
		p.lagging = append(p.lagging, m.From)
	}
	mayBeBetter := func(s hashring.SID) bool { return o.c.Peers.NotGone(s) && !slices.Contains(p.lagging, s) }
	return slices.ContainsFunc(o.sources(m.Partition), mayBeBetter)
}

// answered takes the position that a source has returned.
func (p *partition) answered(m *step.PollReply, now time.Duration) {
	heldBefore := p.following.held
	hasMore := m.More
	if p.kind == step.PollScan {
		hasMore = m.Position.Scan != 0
	}
	track := p.track(p.kind)
	limit := kernel.BriefBytes
	switch {
	case m.More && len(m.Rows) == 0: // the next value does not fit
		limit = kernel.PollBytes
	case hasMore:
		limit = min(track.limit*limitGrowth, kernel.PollBytes)
	}
	*track = pollTrack{limit: limit}
	if m.Position.Store != p.at.Store { // the scan begins again, at a source that has not failed yet
		p.scanning = pollTrack{limit: kernel.BriefBytes}
	}
	if p.scanning.failing == 0 {
		p.tries = 0
	}
	p.at = *m.Position
	p.seq = 0
	p.due = 0
	p.tried = true
	p.served = true
	p.behind = m.More || p.kind == step.PollScan // the log or the history has what a scan omits
	caughtUp := !p.behind && p.at.Scan == 0
	if !m.Behind || plant.Is(plant.WatchIgnoresLag) {
		p.lagging = nil
		p.synced = p.synced || caughtUp
		return
	}
	// The writes that the source lacks are held up. It is asked again and again until it has them.
	p.following.held = cmp.Or(heldBefore, max(now, 1))
	p.behind = true
	if caughtUp {
		p.due = now + maxPollPause
	}
}
