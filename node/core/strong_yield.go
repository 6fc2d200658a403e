package core

import "time"

// A request to a strong bucket may wait for a primary, and a primary for its majority, for
// as long as the client allows. Meanwhile it holds its place among the requests of all
// clients, and its value. So only some may wait for long: with more of them those that
// have waited longest give way, and partitions that can serve go on.

// yieldAfter is how long a request that is with some store may take before it counts as
// one that waits: well above a commit on a busy machine.
const yieldAfter = time.Second

const (
	defaultWaitCount = 1 << 10
	defaultWaitBytes = 64 << 20
)

// strongQueue are the requests of clients here, the oldest first.
type strongQueue struct {
	oldest, newest *strongOp
	count, bytes   int
}

func (q *strongQueue) push(o *strongOp) {
	if o.before = q.newest; o.before == nil {
		q.oldest = o
	} else {
		o.before.behind = o
	}
	q.newest = o
	q.count++
	q.bytes += len(o.req.Value)
}

func (q *strongQueue) remove(o *strongOp) {
	if o.before == nil && q.oldest != o {
		return // it is not there
	}
	if o.before == nil {
		q.oldest = o.behind
	} else {
		o.before.behind = o.behind
	}
	if o.behind == nil {
		q.newest = o.before
	} else {
		o.behind.before = o.before
	}
	o.before, o.behind = nil, nil
	q.count--
	q.bytes -= len(o.req.Value)
}

// strongYield ends the requests that have waited longest while there are too many.
func (c *Core) strongYield() {
	q := &c.strong.queue
	for q.count > c.cfg.WaitCount || q.bytes > c.cfg.WaitBytes {
		o := q.oldest
		if !o.waits() && c.now.Mono-o.started < yieldAfter {
			return
		}
		r := o.late()
		r.Detail = "too many requests wait for primaries; this one had waited longest"
		o.end(c, r)
	}
}
