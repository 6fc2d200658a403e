package httpapi

import (
	"cmp"
	"context"
	"encoding/binary"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// DefaultMaxWatches limits a node's open watches. An idle one has a poll waiting in every partition.
	DefaultMaxWatches = 1024
	// progressEvery is the longest silence of a stream, so that clients and proxies can tell it from a dead one.
	progressEvery = 5 * time.Second
	// openWithin is the default deadline for a watch to begin. It leaves time to ask a second owner of a partition
	// whose first one turns out to be cut off.
	openWithin = 5 * time.Second
	// A cursor follows events after cursorEvery, or after cursorBytes of them. It is too large to send with each.
	cursorEvery = time.Second
	cursorBytes = 256 << 10
	// stopGrace is how long a write to a watcher may take once the node is stopping.
	stopGrace = time.Second
)

// watcher pulls a watch's changes from its shard and writes them as server-sent events (watch_events.go).
type watcher struct {
	c      *call
	bucket *hashring.Bucket
	req    step.WatchRequest // From is where the events written so far end
	open   bool              // the client has been sent positions for all partitions
	synced bool              // and that it has caught up
	held   bool              // and that some partitions are unavailable
	nowMS  int64             // the cluster time of the last pull

	cursor string    // the last one sent
	unsent int       // bytes of events since then
	sentAt time.Time // of the last event that could have had a cursor
}

func (c *call) watch() {
	defer c.a.watches.Add(-1)
	if c.a.watches.Add(1) > int64(c.a.MaxWatches) {
		c.a.metrics.shed.Inc()
		c.fail(render.Refuse(protocol.Overloaded, "the limit of open watches has been reached"))
		return
	}
	w, timeout, foreign, f := c.newWatcher()
	if f != nil {
		c.fail(f)
		return
	}
	defer w.close()
	c.leave()
	first, f := w.pull(timeout)
	if f == nil && first.Reset && !first.Open && !w.knowsHistory() {
		// This node may only be cut off, and then the cursor is good at the others. It says reset once it has reached them.
		foreign = true
		first, f = w.pull(timeout)
	}
	if f == nil && !first.Open && !first.Reset {
		f = render.Refuse(protocol.QuorumUnavailable, "not every partition had answered by the deadline")
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.clearReadDeadline()
	c.w.Header()[hdrCacheControl] = valNoStore
	c.w.Header()["X-Accel-Buffering"] = []string{"no"} // or nginx holds events back
	if c.openJSON(typeEvents); c.method != "HEAD" {
		first.Reset = first.Reset || foreign
		w.stream(first)
	}
}

// newWatcher parses the request. foreign means that its cursor is from an earlier bucket of that name.
func (c *call) newWatcher() (w *watcher, timeout time.Duration, foreign bool, f *render.Fault) {
	var common step.Request
	name, f := c.bucketName()
	if f == nil {
		f = parseCommon(c.h, &common, &c.p)
	}
	w = &watcher{c: c}
	var from watchCursor
	if f == nil {
		from, f = w.parse(name)
	}
	if f == nil {
		f = c.permit(&step.Request{Op: protocol.OpWatch, Bucket: name, Watch: &w.req})
	}
	if f != nil {
		return nil, 0, false, f
	}
	c.catchUp(max(c.p.ring, uint64(from.bucket)))
	var ring *hashring.Ring
	w.bucket, ring, f = c.find(name)
	if f != nil {
		return nil, 0, false, f
	}
	id := randomID()
	w.req.ID, w.req.Bucket = binary.BigEndian.Uint64(id[:]), w.bucket.ID
	if from.cluster == clusterTag(ring.Cluster) && from.bucket == w.bucket.ID {
		w.req.From = from.at
		w.req.History = from.history
		if !w.knowsHistory() { // this node may be behind, which is no reason for a reset
			c.a.refresh.wait(c.ctx)
		}
	}
	if c.who != nil && w.req.Values {
		w.req.SinceMS = c.who.CreatedMS()
	}
	return w, cmp.Or(common.Timeout, openWithin), from.at != nil && w.req.From == nil, nil
}

// knowsHistory reports whether this node's ring has the start of the process that the cursor comes from.
func (w *watcher) knowsHistory() bool {
	return w.req.History == 0 || w.c.a.b.Ring().KnowsStart(w.req.History)
}

// parse reads the parameters and returns the cursor, which is zero if there is none.
func (w *watcher) parse(bucket string) (from watchCursor, f *render.Fault) {
	q := &w.c.q
	prefix, _ := q.get(paramPrefix)
	if w.req.Prefix = []byte(prefix); len(prefix) > protocol.MaxKey {
		return from, render.Refuse(protocol.KeyTooLong, "the prefix is longer than any key")
	}
	if w.req.Initial, f = q.boolean(paramInitial); f != nil {
		return from, f
	}
	if w.req.Values, f = q.boolean(paramValues); f != nil {
		return from, f
	}
	w.req.Values = w.req.Values || !q.given.has(paramValues)
	text, _, f := one(w.c.h, hdrLastEventID) // it comes first: a browser reconnects with its original URL
	if text = cmp.Or(text, q.val[paramCursor]); f != nil || text == "" && !q.given.has(paramCursor) {
		return from, f
	}
	return parseWatchCursor(text, bucket, w.req.Prefix)
}

// request returns a request for the watch's shard, which its key selects.
func (w *watcher) request(r step.WatchRequest) *step.Request {
	return &step.Request{Op: protocol.OpWatch, Bucket: w.bucket.Name, Key: binary.BigEndian.AppendUint64(nil, r.ID), Watch: &r}
}

// pull waits for the next changes, at most for timeout.
func (w *watcher) pull(timeout time.Duration) (*step.Changes, *render.Fault) {
	req := w.request(w.req)
	req.Timeout = timeout
	rep := w.c.a.b.Do(w.c.ctx, req)
	if f := render.FromReply(rep); f != nil {
		return nil, f
	}
	if rep.Changes == nil {
		return nil, render.Refuse(protocol.Internal, "the watch returned no changes")
	}
	w.nowMS = rep.AtMS
	return rep.Changes, nil
}

// close frees the watch in its shard, which would otherwise do so after a while.
func (w *watcher) close() {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.c.ctx), protocol.DefaultDeadline)
	defer cancel()
	w.c.a.b.Do(ctx, w.request(step.WatchRequest{ID: w.req.ID, Close: true}))
}

// stream writes changes until the client goes away or a fault ends the stream.
func (w *watcher) stream(ch *step.Changes) {
	c := w.c
	for {
		c.openAnswer()
		f := w.pace(ch.Unavailable) // nothing is shown to a token that was revoked during the pull
		if f == nil {
			var gone bool
			if gone, f = w.write(ch); gone {
				return
			}
		}
		if f == nil {
			c.openAnswer() // release what was written
			ch, f = w.next()
		}
		if f != nil {
			if c.ctx.Err() == nil {
				w.end(f)
			}
			return
		}
	}
}

// pace is call.pace with progress events. Without them, a client would take a long wait for a dead stream, and
// resume at a cursor before the changes that caused it, again and again.
func (w *watcher) pace(unavailable int) *render.Fault {
	wait := w.c.owed()
	for ; wait > progressEvery; wait -= progressEvery {
		var b eventBuffer
		w.progress(&b, "progress", progressEvent{unavailable})
		w.send(&b) // if it fails, so does the next
		w.c.openAnswer()
		if f := w.c.holdBack(progressEvery); f != nil {
			return f
		}
	}
	return w.c.holdBack(wait)
}

// next pulls until the next cursor is due. It waits for a busy shard: a new watch would cost it more.
func (w *watcher) next() (*step.Changes, *render.Fault) {
	for end := w.c.a.Now().Add(progressEvery); ; {
		ch, f := w.pull(max(w.cursorDue(), time.Millisecond))
		if f == nil || f.Code != protocol.Overloaded || w.c.a.Now().After(end) {
			return ch, f
		}
		select {
		case <-time.After(render.ShedRetryAfter):
		case <-w.c.ctx.Done():
			return nil, f
		}
	}
}

// cursorDue returns the time until the next progress event.
func (w *watcher) cursorDue() time.Duration {
	every := progressEvery
	switch {
	case w.unsent >= cursorBytes:
		return 0
	case w.unsent > 0:
		every = cursorEvery
	}
	return every - w.c.a.Now().Sub(w.sentAt)
}
