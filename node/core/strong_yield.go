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
	if o.prev = q.newest; o.prev == nil {
		q.oldest = o
	} else {
		o.prev.next = o
	}
	q.newest = o
	q.count += o.origin.clients()
	q.bytes += o.req.ValueBytes()
}

func (q *strongQueue) remove(o *strongOp) {
	if o.prev == nil && q.oldest != o {
		return // not in the queue
	}
	if o.prev == nil {
		q.oldest = o.next
	} else {
		o.prev.next = o.next
	}
	if o.next == nil {
		q.newest = o.prev
	} else {
		o.next.prev = o.prev
	}
	o.prev, o.next = nil, nil
	q.count -= o.origin.clients()
	q.bytes -= o.req.ValueBytes()
}

// shed fails the oldest requests while too many are waiting.
func (c *strongDriver) shed() {
	q := &c.queue
	for q.count > c.cfg.WaitCount || q.bytes > c.cfg.WaitBytes {
		o := q.oldest
		if !o.waits() && c.now.Mono-o.started < c.now.RoundTrip.Stretch(yieldAfter, 8) {
			return
		}
		r := o.timeoutReply()
		r.Detail = "too many requests are waiting for primaries, and this was the oldest"
		o.end(r)
	}
}
