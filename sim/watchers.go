package sim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/protocol"
)

// Watchers (W19) follow buckets while the other clients write. Each is a port together with its client: it
// reads slowly at times, loses its connection, and continues at any node from a cursor that may be old.
// watchers_truth.go and watchers_contact.go have the checks.

var watchWorkload = workload{"watch", "W19", "watch the other workloads' buckets, reconnecting with old cursors", nil}

// watcher is one watch, across its connections.
type watcher struct {
	w      *World
	rand   *rand.Rand
	bucket hashring.Bucket
	req    step.WatchRequest
	// restless is the chance, after each pull, of a pause and of a new connection.
	restless float64
	node     *node
	pull     *watchPull // outstanding; nil: none
	stopped  bool

	connected   period
	reading     []period // periods in which it has pulled without a pause, oldest first
	repliedAt   time.Duration
	unavailable int // in the last reply

	cursor      []byte // the client's; nil: none yet
	cursorBytes int    // the size to which it is squeezed
	history     uint64 // part of the cursor
	synced      bool
	resets      int
	events      int
	view        map[string]step.Row
	seen        map[uint32]uint64 // strong: the newest index by partition, as in the Go client
	began       map[uint32]uint64 // strong: the first position
}

// watchPull is the Waiter of an OpWatch.
type watchPull struct{ of *watcher }

// drawWatchers decides whether a run has watchers, from a stream of its own.
func (d *Draw) drawWatchers(o *Options) {
	if o.Workloads == nil && stream(o.Seed, forWatchers).IntN(3) == 0 || slices.Contains(o.Workloads, watchWorkload.name) {
		d.Workloads[watchWorkload.name] = 1
	}
}

// startWatchers starts two watchers for each kind of bucket, at random times.
func (w *World) startWatchers() {
	if w.draw.Workloads[watchWorkload.name] == 0 {
		return
	}
	r := stream(w.opt.Seed, forWatchers)
	for _, name := range []string{"sloppy", "strict", "lww", strongBucket} {
		for _, prefix := range []string{"", string(rune('a' + r.IntN(26)))} {
			w.do(between(r, time.Second, w.opt.Duration/2), func() {
				if _, ok := w.auth.state.Buckets[name]; ok {
					x := w.newWatcher(r, name, prefix)
					x.req.Initial, x.restless = true, []float64{0, 0.01, 0.1}[r.IntN(3)]
					x.cursorBytes = []int{math.MaxInt, 250, math.MaxInt, 0}[(w.opt.Seed+uint64(len(w.watchers)))%4]
					x.reconnect()
				}
			})
		}
	}
}

func (w *World) newWatcher(r *rand.Rand, bucket, prefix string) *watcher {
	x := &watcher{w: w, rand: r, bucket: w.auth.state.Buckets[bucket], cursorBytes: math.MaxInt}
	x.req = step.WatchRequest{Bucket: x.bucket.ID, Prefix: []byte(prefix)}
	x.forget()
	w.watchers = append(w.watchers, x)
	return x
}

// forget is what a client does at a reset.
func (x *watcher) forget() {
	x.req.From = nil
	x.cursor = nil
	x.synced = false
	x.view = map[string]step.Row{}
	x.seen = map[uint32]uint64{}
	x.began = map[uint32]uint64{}
}

// reconnect continues from the client's cursor at a random node.
func (x *watcher) reconnect() { x.connect(x.w.nodes[x.rand.IntN(len(x.w.nodes))]) }

func (x *watcher) connect(n *node) {
	x.node = n
	x.req.ID = x.rand.Uint64()
	x.req.From = nil
	x.stopped = false
	x.connected = x.w.periodFromNow()
	x.reading = nil
	if x.cursor != nil {
		x.req.History = x.history
		var err error
		x.req.From, err = wire.DecodePositions(x.cursor)
		if err != nil {
			x.wrong("", "CURSOR", "its cursor cannot be decoded: %v", err)
		}
	}
	x.next()
}

// next pulls. Without a reply in time, the watcher reconnects.
func (x *watcher) next() {
	if x.stopped {
		return
	}
	pull, req := &watchPull{x}, x.req
	x.pull, req.From = pull, slices.Clone(req.From)
	x.w.do(protocol.DefaultDeadline+replyGrace, func() {
		if x.pull == pull {
			x.reconnect()
		}
	})
	if n := x.node; n.up {
		n.shards[req.ID%uint64(len(n.shards))].take(&step.Request{
			Request: protocol.Request{Op: protocol.OpWatch, Bucket: x.bucket.Name},
			Watch:   &req,
			Waiter:  pull,
		})
	}
}

func (p *watchPull) replied(r *step.Reply) {
	x := p.of
	if x.pull != p {
		return
	}
	x.pull = nil
	if x.w.logging() {
		x.w.note("%s answers a watcher of %s/%s: %v %s", x.node.name, x.bucket.Name, x.req.Prefix, r.Code, formatChanges(r.Changes))
	}
	if r.Code == protocol.BucketNotFound {
		x.stopped = true
		return
	}
	if r.Code == protocol.OK {
		x.checkHeld(r.Changes)
		x.take(r.Changes)
	}
	pause, next := time.Millisecond, x.next
	if r.Code != protocol.OK {
		pause, next = retryPause, x.reconnect
	} else if !x.w.load.stopped && chance(x.rand, x.restless) {
		pause = between(x.rand, 0, []time.Duration{time.Second, time.Second, 10 * time.Second, time.Minute}[x.rand.IntN(4)])
		next = []func(){x.next, x.reconnect}[x.rand.IntN(2)]
	}
	x.w.do(pause, func() {
		if x.pull == nil && !x.stopped {
			next()
		}
	})
}

// retryPause is how long a watcher waits after an error.
const retryPause = 300 * time.Millisecond

// take does what the port and the client do with a reply.
func (x *watcher) take(ch *step.Changes) {
	if ch.Reset {
		x.forget()
		x.resets++
		x.w.probe.hit(pWatchReset)
	}
	x.req.History = ch.History
	for _, u := range ch.Updates {
		if x.req.From == nil {
			x.req.From = make([]step.Position, x.w.draw.Partitions)
		}
		if len(u.Rows) > 0 && x.cursor == nil {
			x.save()
		}
		at := &x.req.From[u.Partition]
		if !at.Open {
			x.began[u.Partition] = u.To.Index
		}
		x.w.probe.hitIf(u.To.Scan&^at.Scan&step.ScanChanged != 0, pWatchGap)
		for i := range u.Rows {
			x.event(u.Partition, &u.Rows[i])
		}
		*at = u.To
	}
	x.synced = x.synced || ch.Synced
	x.unavailable = ch.Unavailable
	savesAlways := x.cursor == nil || x.restless == 0
	if ch.Open && (savesAlways || x.rand.IntN(4) == 0) {
		x.save()
	}
}

// save gives the client a cursor.
func (x *watcher) save() {
	if slices.ContainsFunc(x.req.From, func(p step.Position) bool { return !p.Open }) {
		x.wrong("", "N1", "it has an event before all partitions have positions")
	}
	x.cursor = wire.AppendPositions(nil, x.req.From, x.cursorBytes)
	x.history = x.req.History
}

func formatChanges(ch *step.Changes) (s string) {
	if ch == nil {
		return ""
	}
	s = fmt.Sprintf("reset %v, synced %v, unavailable %d", ch.Reset, ch.Synced, ch.Unavailable)
	for _, u := range ch.Updates {
		s += fmt.Sprintf("; p%d to %d of %s, generation %d, scan %d:", u.Partition, u.To.Index, u.To.Store.Short(), u.To.Purged, u.To.Scan)
		for i := range u.Rows {
			s += " " + string(u.Rows[i].Key) + "=" + formatRow(&u.Rows[i])
		}
	}
	return s
}

func formatRow(r *step.Row) string {
	if r.Strong != nil {
		return formatValue(r.Strong)
	}
	return r.Object.String()
}
