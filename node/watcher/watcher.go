package watcher

import (
	"cmp"
	"context"
	"encoding/binary"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// progressEvery is the longest silence of a stream, so that clients and proxies can tell it from a dead one.
	progressEvery = 5 * time.Second
	// beginWithin is the default deadline for a watch to begin. It leaves time to ask a second owner of a partition whose
	// first one turns out to be cut off.
	beginWithin = 5 * time.Second
	// cursorEvery is how soon a cursor follows events. It is too large to send with each.
	cursorEvery = time.Second
	// CursorBytes is the size of events after which a cursor follows at once.
	CursorBytes = 256 << 10
)

// Config describes a watch that the caller is permitted.
type Config struct {
	Gate    *gate.Gate
	Visit   *gate.Visit
	Metrics *Metrics

	Bucket  *hashring.Bucket
	Prefix  []byte
	Initial bool // report the keys that exist first
	Values  bool
	From    Cursor // zero for a new watch
}

// Watcher is one watch. It is for one goroutine.
type Watcher struct {
	cfg    Config
	ctx    context.Context
	req    step.WatchRequest // From is where the events so far end
	first  *step.Changes     // what Begin has pulled
	nowMS  int64             // the cluster time of the last pull
	stream Stream

	// What the client has been told.
	open   bool   // it has positions for all partitions
	synced bool   // it has caught up
	heldUp bool   // some partitions are unavailable
	cursor string // the last one

	progressAt time.Time // of the last event that could have had a cursor
	bytesSince int       // of the events after that
}

// New returns a watcher, which the caller must Close. The watch lasts until ctx ends.
func New(ctx context.Context, cfg Config) *Watcher {
	id := gate.RandomID()
	w := &Watcher{cfg: cfg, ctx: ctx}
	w.req = step.WatchRequest{
		ID:      binary.BigEndian.Uint64(id[:]),
		Bucket:  cfg.Bucket.ID,
		Prefix:  cfg.Prefix,
		Initial: cfg.Initial,
		Values:  cfg.Values,
	}
	if caller := cfg.Visit.Caller(); caller != nil && cfg.Values {
		w.req.SinceMS = caller.CreatedMS()
	}
	return w
}

// Begin waits until the watch is open in every partition. A timeout of 0 selects the default.
func (w *Watcher) Begin(timeout time.Duration) *render.Fault {
	timeout = cmp.Or(timeout, beginWithin)
	missedChanges := !w.resume(w.cfg.From)
	changes, fault := w.pull(timeout)
	if fault != nil {
		return fault
	}
	if changes.Reset && !changes.Open && !w.knowsHistory() {
		// This node may only be cut off, and then the cursor is good at the others. It says reset once it has reached them.
		missedChanges = true
		changes, fault = w.pull(timeout)
		if fault != nil {
			return fault
		}
	}
	if !changes.Open && !changes.Reset {
		return render.Refuse(protocol.QuorumUnavailable, "not every partition had answered by the deadline")
	}
	changes.Reset = changes.Reset || missedChanges
	w.first = changes
	return nil
}

// resume takes over the positions of a cursor, if there is one. It returns false if the cursor is from an earlier bucket
// of this name.
func (w *Watcher) resume(from Cursor) bool {
	sameBucket := from.Cluster == ClusterTag(w.cfg.Gate.Ring().Cluster) && from.Bucket == w.cfg.Bucket.ID
	if !sameBucket {
		return from.Positions == nil
	}
	w.req.From = from.Positions
	w.req.History = from.History
	if !w.knowsHistory() { // this node may be behind, which is no reason for a reset
		w.cfg.Gate.CatchUp(w.ctx)
	}
	return true
}

// knowsHistory reports whether this node's ring has the start of the process that the cursor comes from.
func (w *Watcher) knowsHistory() bool {
	return w.req.History == 0 || w.cfg.Gate.Ring().KnowsStart(w.req.History)
}

// request returns a request for the watch's shard, which its key selects.
func (w *Watcher) request(watch step.WatchRequest) *step.Request {
	req := &step.Request{Watch: &watch}
	req.Op = protocol.OpWatch
	req.Bucket = w.cfg.Bucket.Name
	req.Key = binary.BigEndian.AppendUint64(nil, watch.ID)
	return req
}

// pull waits for the next changes, at most for timeout.
func (w *Watcher) pull(timeout time.Duration) (*step.Changes, *render.Fault) {
	req := w.request(w.req)
	req.Timeout = timeout
	rep := w.cfg.Visit.Do(w.ctx, req)
	if fault := render.FromReply(rep); fault != nil {
		return nil, fault
	}
	if rep.Changes == nil {
		return nil, render.Refuse(protocol.Internal, "the watch returned no changes")
	}
	w.nowMS = rep.AtMS
	return rep.Changes, nil
}

// Close frees the watch in its shard, which would otherwise do so after a while.
func (w *Watcher) Close() {
	ctx, cancel := context.WithTimeout(w.cfg.Gate.Context(), protocol.DefaultDeadline)
	defer cancel()
	// The prefix is for the gate, which checks every request against the caller's rules.
	w.cfg.Visit.Do(ctx, w.request(step.WatchRequest{ID: w.req.ID, Prefix: w.req.Prefix, Close: true}))
}

// Follow sends events until the client goes away or a fault ends the watch. It follows a successful Begin.
func (w *Watcher) Follow(stream Stream) {
	w.stream = stream
	fault := w.follow()
	if fault != nil && w.ctx.Err() == nil {
		w.addWithCursor("end", stream.EndsWith(fault))
		stream.Send()
	}
}

// follow returns nil if the client is gone.
func (w *Watcher) follow() *render.Fault {
	changes := w.first
	w.first = nil
	for {
		if fault := w.pace(changes.Unavailable); fault != nil {
			return fault
		}
		fault := w.addChanges(changes)
		if !w.stream.Send() {
			return nil
		}
		if fault != nil {
			return fault
		}
		changes, fault = w.pullNext()
		if fault != nil {
			return fault
		}
	}
}

// pace slows the watch down to its token's limits, and checks that the token is still valid. It sends progress events
// meanwhile. Without them, a client would take a long wait for a dead stream, and resume at a cursor before the changes
// that caused it, again and again.
func (w *Watcher) pace(unavailable int) *render.Fault {
	wait := w.stream.Owed()
	for wait > progressEvery {
		w.addProgress("progress", unavailable)
		w.stream.Send() // if it fails, so does the next
		if fault := w.cfg.Visit.HoldBack(w.ctx, progressEvery); fault != nil {
			return fault
		}
		wait -= progressEvery
	}
	return w.cfg.Visit.HoldBack(w.ctx, wait)
}

// pullNext pulls until the next cursor is due. It waits for a busy shard, which a new watch would cost more.
func (w *Watcher) pullNext() (*step.Changes, *render.Fault) {
	giveUpAt := w.cfg.Gate.Now().Add(progressEvery)
	for {
		changes, fault := w.pull(max(w.untilCursorIsDue(), time.Millisecond))
		shardIsBusy := fault != nil && fault.Code == protocol.Overloaded
		if !shardIsBusy || w.cfg.Gate.Now().After(giveUpAt) {
			return changes, fault
		}
		select {
		case <-time.After(render.ShedRetryAfter):
		case <-w.ctx.Done():
			return nil, fault
		}
	}
}

func (w *Watcher) untilCursorIsDue() time.Duration {
	every := progressEvery
	switch {
	case w.bytesSince >= CursorBytes:
		return 0
	case w.bytesSince > 0:
		every = cursorEvery
	}
	return every - w.cfg.Gate.Now().Sub(w.progressAt)
}
