package core

import "time"

// A request to a strong bucket may wait for a primary or a majority until its deadline, holding a request
// slot and its value. When too many are waiting, the oldest are failed, so that healthy partitions can
// keep serving.

// yieldAfter is the age at which a request in progress counts as waiting: well above a commit on a busy
// machine.
const yieldAfter = time.Second

// strongQueue lists the requests of local clients, oldest first.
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
		return // not in the queue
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

// shed fails the oldest requests while too many are waiting.
func (c *strongDriver) shed() {
	q := &c.queue
	for q.count > c.cfg.WaitCount || q.bytes > c.cfg.WaitBytes {
		o := q.oldest
		if !o.waits() && c.now.Mono-o.started < yieldAfter {
			return
		}
		r := o.late()
		r.Detail = "too many requests wait for primaries; this one had waited longest"
		o.end(r)
	}
}
