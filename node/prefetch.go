package node

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// prefetchReaders is how many disk reads one shard may have in flight.
	prefetchReaders = 16
	// maxHeld and maxHeldBytes bound the events of a shard that wait for the disk. Clients
	// get half, so that new requests are refused before messages of running ones are dropped.
	maxHeld      = 4096
	maxHeldBytes = 64 << 20
	// expireEvery is how often the deadlines of held requests are checked.
	expireEvery = 10 * time.Millisecond
)

// prefetcher keeps a shard from waiting for the disk. While the store is cold, it holds back
// each event whose row is not cached until a reader has read that row.
//
// The reader discards what it read, errors too. The core reads the row again, now from the row
// cache or the page cache, so a prefetch can never give it a stale value. To the core, a held
// event is one that the network delayed. Events that name the same row keep their order.
//
// All but read runs within the shard's task.
type prefetcher struct {
	engine    timedEngine
	self      hashring.SID
	out       outlet
	ring      *hashring.Ring
	roundTrip func() distance.RoundTrip // decides the default deadline

	maxBytes    int // at most maxHeldBytes
	fetches     map[rowName]*fetch
	held, bytes int // of the events in fetches
	expired     time.Time
	todo        chan *fetch // buffered to hold all fetches
	done        *queue[*fetch]
	ready       []step.Event
	started     atomic.Uint64 // for metrics
}

type rowName struct {
	bucket hashring.BucketID
	key    string
}

// fetch is the read of one row, and the events that wait for it.
type fetch struct {
	row    rowRef
	events []heldEvent
	took   time.Duration // set by the reader
	size   int           // likewise
}

type heldEvent struct {
	step.Event
	since time.Time
	size  int
}

// newPrefetcher makes a prefetcher that calls wake when a row has been read.
func newPrefetcher(self hashring.SID, s backing, out outlet, wake func()) *prefetcher {
	return &prefetcher{
		engine:    timedEngine{backing: s, began: time.Now(), generations: map[uint32]uint64{}},
		self:      self,
		out:       out,
		roundTrip: distance.None,
		maxBytes:  maxHeldBytes,
		fetches:   map[rowName]*fetch{},
		todo:      make(chan *fetch, maxHeld),
		done:      newQueue[*fetch](wake),
	}
}

// read is the loop of one reader goroutine.
func (p *prefetcher) read(stop <-chan struct{}) {
	for {
		select {
		case f := <-p.todo:
			start := time.Now()
			f.size = f.row.read(p.engine.backing)
			f.took = time.Since(start)
			p.done.put(f, 0)
		case <-stop:
			return
		}
	}
}

// filter returns the events for the next step: held events whose rows have been read, then the new events
// that need not wait. The result is valid until the next call.
func (p *prefetcher) filter(events []step.Event) []step.Event {
	for _, e := range events {
		if changed, ok := e.(step.RingChanged); ok && changed.Ring.HasRing() {
			p.ring = changed.Ring
		}
	}
	if !p.engine.cold && len(p.fetches) == 0 {
		return events
	}
	now := time.Now()
	p.ready = p.ready[:0]
	for _, f := range p.done.take(nil) {
		p.engine.missed(f.took, f.size)
		p.release(f, now)
		delete(p.fetches, rowName{f.row.bucket, string(f.row.key)})
	}
	p.expire(now)
	for _, e := range events {
		if _, ok := e.(step.Drain); ok { // requests that came before it must still be served
			for _, f := range p.fetches {
				p.release(f, now)
			}
		}
		if !p.hold(e, now) {
			p.ready = append(p.ready, e)
		}
	}
	return p.ready
}

// hold reports whether e must wait for the disk. It keeps such an event, or refuses it.
func (p *prefetcher) hold(e step.Event, now time.Time) bool {
	row, ok := p.rowOf(e)
	if !ok {
		return false
	}
	f := p.fetches[rowName{row.bucket, string(row.key)}]
	if f == nil && !p.needsDisk(&row) { // behind a fetch, even a cached row waits, to keep the order
		return false
	}
	size, share := 0, 1
	req, fromClient := e.(*step.Request)
	if fromClient {
		size, share = len(req.Key)+len(req.Value), 2
	} else {
		size = wire.SizeHint(e.(step.Message))
	}
	if max(p.held, len(p.fetches)) >= maxHeld/share || p.bytes >= p.maxBytes/share {
		if fromClient { // a message is dropped, as by a full mailbox
			p.refuse(req, "too many requests are waiting for this node's disk")
		}
		return true
	}
	if f == nil {
		row.key = slices.Clone(row.key) // it may share its memory with a large value
		f = &fetch{row: row}
		p.fetches[rowName{row.bucket, string(row.key)}] = f
		p.started.Add(1)
		p.todo <- f
	}
	f.events = append(f.events, heldEvent{e, now, size})
	p.held, p.bytes = p.held+1, p.bytes+size
	return true
}

// needsDisk predicts whether the core would wait for the disk to read a row.
func (p *prefetcher) needsDisk(row *rowRef) bool {
	return p.engine.cold && row.local && !row.cached(p.engine.backing)
}

// release passes the events of f on. The wait counts against a client's deadline.
func (p *prefetcher) release(f *fetch, now time.Time) {
	for _, e := range f.events {
		p.held, p.bytes = p.held-1, p.bytes-e.size
		if req, ok := e.Event.(*step.Request); ok {
			r := *req // copied because the port may still read the original
			r.Timeout = max(p.left(req, now.Sub(e.since)), time.Millisecond)
			e.Event = &r
		}
		p.ready = append(p.ready, e.Event)
	}
	f.events = nil
}

// expire refuses held requests whose deadline has passed.
func (p *prefetcher) expire(now time.Time) {
	if now.Sub(p.expired) < expireEvery {
		return
	}
	p.expired = now
	for _, f := range p.fetches {
		f.events = slices.DeleteFunc(f.events, func(e heldEvent) bool {
			req, ok := e.Event.(*step.Request)
			if !ok || p.left(req, now.Sub(e.since)) > 0 {
				return false
			}
			p.held, p.bytes = p.held-1, p.bytes-e.size
			p.refuse(req, "this node's disk did not deliver the key before the deadline")
			return true
		})
	}
}

func (p *prefetcher) refuse(r *step.Request, why string) {
	reply := busy(r)
	reply.Detail = why
	p.out.reply(r.Waiter, reply)
}

// left returns the time until the deadline of a request that has been held for so long.
func (p *prefetcher) left(req *step.Request, held time.Duration) time.Duration {
	timeout := req.Timeout
	if timeout <= 0 {
		timeout = step.DeadlineAt(p.roundTrip())
	}
	return min(timeout, protocol.MaxDeadline) - held
}
