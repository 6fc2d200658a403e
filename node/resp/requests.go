package resp

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	// maxWidth is how many keys of one command are served at a time in one room.
	maxWidth = 32
	// An update that has lost a race pauses for a random time, up to a bound that doubles from firstPause to lastPause.
	firstPause = time.Millisecond
	lastPause  = 64 * time.Millisecond
)

// value is what a read has found.
type value struct {
	found   bool
	data    []byte
	kind    string        // the content type
	ttl     time.Duration // what remains of it; 0: the value does not expire
	stripes uint8

	version strong.Version  // in a strong bucket
	context version.Context // in a last-write-wins bucket
}

// do sends a request to the selected bucket.
func (c *call) do(req *step.Request) *step.Reply { return c.send(req, c.visit.Do) }

// send completes a request and passes it to the gate. A strong write gets a request id, so the node can repeat it after
// a failover, and it still takes effect once.
func (c *call) send(req *step.Request, pass func(context.Context, *step.Request) *step.Reply) *step.Reply {
	left := c.left()
	if left <= 0 {
		return &step.Reply{
			Code:    protocol.Overloaded,
			Outcome: protocol.NotApplied,
			Detail:  "no time was left after the connection's earlier requests",
		}
	}
	if req.Timeout == 0 {
		req.Timeout = left
	}
	req.Bucket = c.bucket.Name
	req.ID = gate.RandomID()
	if c.strong() && req.IsWrite() {
		req.StrongID = strong.RequestID{StampMS: c.s.Backend.ClusterTime().BestMS(), Nonce: req.ID}
	}
	return pass(c.ctx, req)
}

// get reads a key, for the client or for the write that the command is about.
func (c *call) get(key []byte) *step.Reply {
	req := &step.Request{Request: protocol.Request{Op: protocol.OpGet, Key: key}}
	if c.cmd.verbs&read == 0 {
		return c.send(req, c.visit.ReadToWrite)
	}
	return c.do(req)
}

// read returns what a key holds. A counter is its decimal text.
func (c *call) read(key []byte) (value, *failure) {
	valueOf := newestValue
	if c.strong() {
		valueOf = strongValue
	}
	v, fault := valueOf(c.get(key))
	if fault != nil && fault.Code != protocol.KeyNotFound {
		return v, notApplied(fault)
	}
	return v, nil
}

func strongValue(rep *step.Reply) (value, *render.Fault) {
	shown, fault := render.PresentStrong(rep, "", "")
	if fault != nil {
		return value{}, fault
	}
	return value{
		found:   true,
		data:    shown.Value.Data,
		kind:    shown.Value.ContentType,
		ttl:     rep.Strong.TTL,
		stripes: shown.Value.Stripes,
		version: shown.Version,
	}, nil
}

func newestValue(rep *step.Reply) (value, *render.Fault) {
	shown, fault := render.Present(rep, rep.AtMS, "", true, new(render.Scratch))
	if fault != nil {
		return value{}, fault
	}
	return value{
		found:   true,
		data:    shown.Value.Value,
		ttl:     step.Remaining(shown.Value.ExpiryMS, rep.LatestMS),
		stripes: step.ListRow{Object: rep.Object}.Stripes(),
		context: rep.Context,
	}, nil
}

// fetch is read for a value that goes into the reply.
func (c *call) fetch(key []byte) (value, *failure) {
	v, f := c.read(key)
	if f == nil {
		f = c.mem.take(len(v.data))
	}
	return v, f
}

// write sends a write, and reports whether its condition held.
func (c *call) write(req *step.Request) (done bool, _ *failure) {
	rep := c.do(req)
	if rep.Code == protocol.PreconditionFailed {
		return false, nil
	}
	return rep.Code == protocol.OK, fromFault(render.FromReply(rep), true)
}

// put returns the request that stores a value. It marks numbers, so that INCR needs no read.
func (c *call) put(key, data []byte, ttl time.Duration) (*step.Request, *failure) {
	req := &step.Request{Request: protocol.Request{Op: protocol.OpPut, Key: key, Value: data, TTL: ttl}}
	_, isNumber := integer(data)
	if isNumber && c.strong() {
		req.ContentType = strong.TypeInteger
	}
	return req, notApplied(c.s.Gate.CheckValue(req))
}

func deletion(key []byte) *step.Request {
	return &step.Request{Request: protocol.Request{Op: protocol.OpDelete, Key: key}}
}

// update changes a key of a strong bucket atomically, and returns what it held before. change returns the write
// that follows from the key's value, or nil for none. If the key changes in between, the write is refused for
// certain, and update starts over. It never does so after a write whose outcome is unknown.
func (c *call) update(key []byte, change func(old *value) (*step.Request, *failure)) (value, *failure) {
	charged := 0
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		old, f := c.read(key)
		if f == nil && len(old.data) > charged {
			f, charged = c.mem.take(len(old.data)-charged), len(old.data)
		}
		if f != nil {
			return old, f
		}
		req, f := change(&old)
		if req == nil || f != nil {
			return old, f
		}
		if old.stripes != 0 { // the version of its sum would never match
			return old, fromFault(render.Refuse(protocol.Conflict, "the key holds a striped counter, which only DEL can remove"), true)
		}
		req.If = strong.Condition{IfMatch: old.version, IfNoneMatch: !old.found}
		if done, f := c.write(req); done || f != nil {
			return old, f
		}
		if c.left() < c.s.RoundTrip().Stretch(answerMargin, 5) { // a write that begins now might end as unknown
			return old, fromFault(render.Refuse(protocol.HotKeyThrottled, "other clients kept changing the key"), true)
		}
		time.Sleep(rand.N(pause))
	}
}

// width returns how many of n keys are served at a time, and takes an in-flight slot for each. At the greatest distance
// a command has time for only a few round trips, so it tries to serve all its keys at once (G3).
func (c *call) width(n int) int {
	return c.visit.Widen(min(n, c.s.RoundTrip().Widen(maxWidth, maxKeys)))
}

// each calls do for 0 to n-1, several at a time, and starts no more after an error. It returns how many calls
// succeeded and an error, if possible one that leaves a write's outcome unknown.
func (c *call) each(n int, do func(i int) *failure) (succeeded int, _ *failure) {
	var next, good atomic.Int64
	var failed atomic.Pointer[failure]
	work := func() {
		for i := int(next.Add(1)) - 1; i < n && failed.Load() == nil; i = int(next.Add(1)) - 1 {
			switch f := do(i); {
			case f == nil:
				good.Add(1)
			case f.word == wordUnknown:
				failed.Store(f)
			default:
				failed.CompareAndSwap(nil, f)
			}
		}
	}
	var wg sync.WaitGroup
	for range c.width(n) - 1 {
		wg.Go(work)
	}
	work()
	wg.Wait()
	return int(good.Load()), failed.Load()
}

// writeEach is each for writes. They are not atomic, so once one has succeeded, no error may say "not applied".
func (c *call) writeEach(n int, do func(i int) *failure) *failure {
	done, f := c.each(n, do)
	if f != nil && done > 0 {
		return &failure{wordUnknown, fmt.Sprintf("%s (%d of the %d keys are known to be done)", f.text, done, n), f.code}
	}
	return f
}
