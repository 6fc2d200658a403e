package eventual

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// A large value travels for longer than a forward may be old (late.go): over a long distance TCP needs many round
// trips for it. Sending it again would be late again. So the owner keeps the request that it declines as late, and
// the forwarder repeats it without the value, which is quick. The repeat must pass the same test of age as any
// forward, and a kept request does nothing by itself, so E16 holds as before.

const (
	// LeastKept is the size of the smallest value that is kept. A smaller one hardly lengthens its message.
	LeastKept = 256
	// A shard keeps at most maxKept requests, with step.Config.StagedBytes divided by keptShare. Beyond that the
	// forwarder sends the value again.
	keptShare = 4
	maxKept   = 4096
	// KeptFor is how long a repeat may take to arrive. After ForwardFor it would be late anyway.
	KeptFor = ForwardOver
)

// keptForwards holds the requests of forwards that were declined as late.
type keptForwards struct {
	byID  map[forwardID]keptForward
	bytes int
}

type forwardID struct {
	from hashring.SID
	id   uint64
}

type keptForward struct {
	req   *step.Request
	until time.Duration
}

// worthKeeping reports whether an owner keeps the request if it comes late.
func worthKeeping(r *step.Request) bool {
	return r.Carried() >= LeastKept && !plant.Is(plant.LateValueSentAgain)
}

// withoutValues returns what a repeat must carry to reach the kept request.
func withoutValues(r *step.Request) *step.Request {
	return &step.Request{Request: protocol.Request{Op: r.Op, Bucket: r.Bucket, Key: r.Key}}
}

// keep holds the request of a late forward, if it is worth it and there is room.
func (k *keptForwards) keep(m *step.Forward, now time.Duration, maxBytes int) {
	size := m.Request.Carried()
	if !worthKeeping(m.Request) || k.bytes+size > maxBytes || len(k.byID) >= maxKept {
		return
	}
	if k.byID == nil {
		k.byID = map[forwardID]keptForward{}
	}
	id := forwardID{m.From, m.ID}
	k.take(id)
	k.byID[id] = keptForward{m.Request, now + KeptFor}
	k.bytes += size
}

// take removes and returns a kept request, or nil.
func (k *keptForwards) take(id forwardID) *step.Request {
	kept, ok := k.byID[id]
	if !ok {
		return nil
	}
	delete(k.byID, id)
	k.bytes -= kept.req.Carried()
	return kept.req
}

// expire drops the requests whose repeat has not come.
func (k *keptForwards) expire(now time.Duration) {
	for id, kept := range k.byID { // order-free: it only drops
		if now >= kept.until {
			k.take(id)
		}
	}
}
