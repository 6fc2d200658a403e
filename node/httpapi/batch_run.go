package httpapi

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// batchWidth is how many operations of one request run concurrently in one room: enough to share syncs,
	// but too few to flood the node.
	batchWidth = 32
	// farWidth replaces it at the greatest distance, where a batch has time for only a few round trips (G3).
	farWidth = MaxBatch
	// farReadWidth is farWidth for reads. It is lower because their values may all be larger than those so far.
	farReadWidth = 256
	// batchTrips is the round trips that a batch may take by default. A strong read takes up to three, and a full
	// batch reads in five waves, the first of them to learn the size of the values.
	batchTrips = 24
	// batchPart limits the value bytes that a :get holds at once, including reads in progress. They are
	// sent before more are read. A single value may exceed it.
	batchPart = 8 << 20
	// batchGuess is the assumed value size until one has been read.
	batchGuess = DefaultMaxValue
)

// batchRun executes the operations of one request.
type batchRun struct {
	c        *call
	base     step.Request // everything except key and value
	results  []batchResult
	deadline time.Time     // excludes time spent waiting for the client
	width    int           // operations in progress, at most
	largest  int           // bytes of the largest value so far, 0: none has been read
	values   int           // bytes of values in the answer
	refused  *render.Fault // if set, the remaining operations fail with it

	// Operations on the same key are chained: operation i waits for before[i] and closes after[i] when it
	// is done.
	before, after map[int]chan struct{}
}

// maker builds the request for operation i.
type maker func(i int) (*step.Request, *render.Fault)

// begin allocates the results of n operations and sets their deadline.
func (b *batchRun) begin(n int) {
	b.results = make([]batchResult, n)
	b.c.chargeKeys(n)
	trip := b.c.a.RoundTrip()
	b.width = trip.Widen(batchWidth, farWidth)
	if b.base.Op == protocol.OpGet {
		b.width = trip.Widen(batchWidth, farReadWidth)
	}
	b.deadline = b.c.start.Add(cmp.Or(b.base.Timeout, trip.Stretch(protocol.DefaultDeadline, batchTrips)))
}

// orderByKey makes operations on the same key run in request order, so that the last write wins.
func (b *batchRun) orderByKey(ops []batchOperation) {
	b.before, b.after = map[int]chan struct{}{}, map[int]chan struct{}{}
	last := make(map[string]int, len(ops))
	for i := range ops {
		key, f := jsonKey(ops[i].Key, ops[i].Key64)
		if f != nil {
			continue // it will be refused
		}
		if j, twice := last[string(key)]; twice {
			done := make(chan struct{})
			b.after[j], b.before[i] = done, done
		}
		last[string(key)] = i
	}
}

// run starts operations in order, several at a time, until all are done or their values fill one part of
// the response. It returns the index of the first operation not started and the value bytes held.
func (b *batchRun) run(from int, build maker) (next, held int) {
	type task struct {
		i       int
		refused *render.Fault
	}
	todo, done := make(chan task, b.width), make(chan int, b.width)
	defer close(todo)
	ctx, cancel := context.WithTimeout(b.c.ctx, b.deadline.Sub(b.c.a.Now())+time.Second) // let the core time out first
	defer cancel()
	work := func() { // a new goroutine for each operation would grow its stack each time
		for t := range todo {
			b.one(ctx, t.i, build, t.refused)
			done <- t.i
		}
	}
	next = from
	for running, workers := 0, 0; ; running-- {
		for next < len(b.results) && b.canStart(held, running) {
			if b.refused == nil && b.values > batchAnswer {
				b.refused = render.Refuse(protocol.Overloaded, "the response has reached its limit of "+strconv.Itoa(batchAnswer>>20)+" MiB; request this key again")
			}
			todo <- task{next, b.refused}
			next++
			if running++; running > workers {
				workers++
				go work()
			}
		}
		if running == 0 {
			return next, held
		}
		res := &b.results[<-done]
		n := res.size()
		held += n
		b.values += n
		if res.Status < http.StatusInternalServerError { // a failure says nothing about value sizes
			b.largest = max(b.largest, n, 1)
		}
	}
}

// canStart reports whether another operation may start, assuming that its value and those being read are as
// large as the largest so far.
func (b *batchRun) canStart(held, running int) bool {
	size := b.largest
	if size == 0 {
		size = batchGuess
	}
	return running < b.width && (held+running == 0 || held+(running+1)*size <= batchPart)
}

// one executes operation i, or fails it if refused is set.
func (b *batchRun) one(ctx context.Context, i int, build maker, refused *render.Fault) {
	if done := b.before[i]; done != nil {
		<-done // the predecessor has already started
	}
	if done := b.after[i]; done != nil {
		defer close(done)
	}
	req, f := build(i)
	if f == nil {
		f = refused
	}
	if f == nil {
		f = b.limit(req)
	}
	if f != nil {
		b.fail(&b.results[i], f)
		return
	}
	b.do(ctx, &b.results[i], req)
}

// limit gives a request the batch's remaining time, or refuses it if none is left.
func (b *batchRun) limit(req *step.Request) *render.Fault {
	if req.Timeout = b.deadline.Sub(b.c.a.Now()); req.Timeout <= 0 {
		return render.Refuse(protocol.Overloaded, "the batch's deadline passed before this operation started")
	}
	return nil
}

// do executes one request and records its result.
func (b *batchRun) do(ctx context.Context, res *batchResult, req *step.Request) {
	rep := b.c.do(ctx, req)
	switch {
	case rep.Code != protocol.OK:
		b.fail(res, render.FromReply(rep))
	case b.c.strong():
		res.Receipt = rep.Receipt.String()
		b.showStrong(res, req, rep)
	case req.Op == protocol.OpGet:
		b.show(res, rep)
	default:
		res.Status, res.ETag, res.Context, res.Receipt = http.StatusNoContent, protocol.ETag(rep.Object.Hash()), rep.Context.Token(), rep.Receipt.String()
	}
	if n := res.size(); n > 0 {
		if f := b.c.chargeAnswer(n); f != nil {
			*res = batchResult{Key: res.Key, Key64: res.Key64}
			b.fail(res, f)
		}
	}
}

func (b *batchRun) show(res *batchResult, rep *step.Reply) {
	var scratch render.Scratch
	v, f := render.Present(rep, rep.AtMS, "", b.c.p.newest, &scratch)
	if f != nil {
		b.c.logDamage(f, rep)
		b.fail(res, f)
		return
	}
	res.Status, res.ETag, res.Context, res.Receipt = http.StatusOK, protocol.ETag(v.Hash), rep.Context.Token(), rep.Receipt.String()
	if v.Siblings > 1 {
		res.Count = v.Siblings
	}
	if res.ContentType, res.Value = render.ContentTypeOf(v.Value), v.Value.Value; res.Value == nil {
		res.Value = []byte{}
	}
}

func (b *batchRun) fail(res *batchResult, f *render.Fault) {
	p := b.c.problem(f)
	res.Status, res.Problem, res.ETag, res.Context = p.Status, p, f.ETag, p.Context
	res.Siblings, p.Siblings = p.Siblings, nil
	if len(f.Siblings) > 0 {
		res.Count, res.Receipt = len(f.Siblings), f.Reply.Receipt.String()
	}
}

func (r *batchResult) size() int {
	n := len(r.Value)
	for i := range r.Siblings {
		n += len(r.Siblings[i].Value)
	}
	return n
}

// answer reads the keys and streams the response in parts.
func (b *batchRun) answer(build maker) {
	c := b.c
	c.openAnswer()
	for from := 0; from < len(b.results); {
		next, held := b.run(from, build)
		began := c.a.Now()
		if !b.deliver(from, next, held) {
			return // the client is gone
		}
		if from = next; from < len(b.results) {
			b.refused = c.resume()
		}
		b.deadline = b.deadline.Add(c.a.Now().Sub(began))
	}
}

// deliver writes one part of the results. It returns false if the client is gone.
func (b *batchRun) deliver(from, to, held int) (ok bool) {
	c := b.c
	c.deliver(held, func() {
		out := bufio.NewWriterSize(c, answerBuffer)
		if from == 0 {
			c.openJSON(typeJSON)
			_, _ = out.WriteString(`{"results":[`)
		}
		enc := json.NewEncoder(out)
		for i := from; i < to; i++ {
			if i > 0 {
				_ = out.WriteByte(',')
			}
			if enc.Encode(&b.results[i]) != nil {
				return
			}
			b.results[i] = batchResult{} // release the value
		}
		if to == len(b.results) {
			_, _ = out.WriteString("]}\n")
		}
		if ok = out.Flush() == nil; ok && to < len(b.results) {
			ok = http.NewResponseController(c.w).Flush() == nil
		}
	})
	return ok
}
