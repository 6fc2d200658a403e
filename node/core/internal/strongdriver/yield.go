package strongdriver

import "time"

// A request to a strong bucket may wait for a primary or a majority until its deadline, holding a request
// slot and its value. When too many are waiting, the oldest are failed, so that healthy partitions can
// keep serving.

// YieldAfter is the age at which a request in progress counts as waiting: well above a commit on a busy
// machine.
const YieldAfter = time.Second

// waitQueue lists the requests of local clients, oldest first.
type waitQueue struct {
	oldest, newest *clientOp
	count, bytes   int
}

func (q *waitQueue) push(o *clientOp) {
	o.prev = q.newest
	if o.prev == nil {
		q.oldest = o
	} else {
		o.prev.next = o
	}
	q.newest = o
	q.count += o.origin.Clients()
	q.bytes += o.req.ValueBytes()
}

func (q *waitQueue) remove(o *clientOp) {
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
	o.prev = nil
	o.next = nil
	q.count -= o.origin.Clients()
	q.bytes -= o.req.ValueBytes()
}

// Shed fails the oldest requests while too many are waiting.
func (c *Driver) Shed() {
	q := &c.queue
	for q.count > c.Config().WaitCount || q.bytes > c.Config().WaitBytes {
		o := q.oldest
		if !o.waits() && c.Mono()-o.started < c.Stretch(YieldAfter, 8) {
			return
		}
		r := o.TimeoutReply()
		r.Detail = "too many requests are waiting for primaries, and this was the oldest"
		o.end(r)
	}
}
