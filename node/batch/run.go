package batch

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// NearWidth is how many operations run at a time in one room: enough to share syncs, but too few to flood the node.
	NearWidth = 32
	// farWidth replaces it at the greatest distance, where a batch has time for only a few round trips (G3).
	farWidth = validate.MaxBatch
	// farReadWidth is farWidth for reads. It is lower because their values may all be larger than those so far.
	farReadWidth = 256
	// roundTrips is how many a batch may take by default. A strong read takes up to three, and a full batch reads in
	// five waves, the first of them to learn the size of the values.
	roundTrips = 24

	// PartBytes limits the values that a Run holds at once, including reads in progress. One value may exceed it.
	PartBytes = 8 << 20
	// TotalBytes limits the values that a Run returns. The remaining keys get a retryable error.
	TotalBytes = 32 << 20
	// guessedValueBytes is the assumed size of a value until one has been read.
	guessedValueBytes = gate.DefaultMaxValue
)

// Operations is a port's side of a batch. Its methods are called concurrently, for different operations.
type Operations interface {
	// Request returns operation i, ready for its shard, or why it is refused.
	Request(i int) (*step.Request, *render.Fault)
	// Answered records the reply to operation i. It returns the bytes of values that the result holds. served is false
	// if the node has failed, which says nothing about the sizes of values.
	Answered(i int, req *step.Request, rep *step.Reply) (valueBytes int, served bool)
	// Refused records that operation i was not started.
	Refused(i int, fault *render.Fault)
}

// Config describes a batch.
type Config struct {
	Visit     *gate.Visit
	Now       func() time.Time
	RoundTrip distance.RoundTrip

	Count   int // of its operations
	Reads   bool
	Started time.Time
	Timeout time.Duration // from Started; 0 selects one that fits RoundTrip
}

// Run is a batch in progress. It is for one goroutine.
type Run struct {
	cfg      Config
	ops      Operations
	deadline time.Time
	maxWidth int

	next    int           // the first operation that has not been started
	largest int           // bytes of the largest value so far; 0 until one is known
	total   int           // bytes of all values so far
	refusal *render.Fault // if set, the remaining operations fail with it

	// Operation i waits for predecessor[i], and closes finished[i] when it is done.
	predecessor map[int]chan struct{}
	finished    map[int]chan struct{}
}

// New returns a run that has started nothing.
func New(cfg Config, ops Operations) *Run {
	timeout := cmp.Or(cfg.Timeout, cfg.RoundTrip.Stretch(protocol.DefaultDeadline, roundTrips))
	r := &Run{cfg: cfg, ops: ops, deadline: cfg.Started.Add(timeout)}
	if cfg.Reads {
		r.maxWidth = cfg.RoundTrip.Widen(NearWidth, farReadWidth)
	} else {
		r.maxWidth = cfg.RoundTrip.Widen(NearWidth, farWidth)
		r.largest = 1 // writes return no values
	}
	return r
}

// OrderByKey makes operations on the same key run in request order. keyOf returns nil for an operation without a valid
// key. Call it before the first part.
func (r *Run) OrderByKey(keyOf func(i int) []byte) {
	r.predecessor = map[int]chan struct{}{}
	r.finished = map[int]chan struct{}{}
	latest := make(map[string]int, r.cfg.Count)
	for i := range r.cfg.Count {
		key := keyOf(i)
		if key == nil {
			continue
		}
		if earlier, repeated := latest[string(key)]; repeated {
			done := make(chan struct{})
			r.finished[earlier] = done
			r.predecessor[i] = done
		}
		latest[string(key)] = i
	}
}

// Done reports whether every operation has its result.
func (r *Run) Done() bool { return r.next == r.cfg.Count }

// Resume follows a part that took the client some time to read. If refusal is not nil, the operations of the next
// part fail with it.
func (r *Run) Resume(waited time.Duration, refusal *render.Fault) {
	r.deadline = r.deadline.Add(waited)
	r.refusal = refusal
}

// Part is a range of operations that have their results.
type Part struct {
	From, To   int // To is exclusive
	ValueBytes int
}

// task is an operation to start, or to fail with refusal.
type task struct {
	index   int
	refusal *render.Fault
}

// result is what Operations.Answered has returned.
type result struct {
	valueBytes int
	served     bool
}

// NextPart runs the next operations, at least one. A batch of writes has only one part.
func (r *Run) NextPart(ctx context.Context) Part {
	// The shards' own timeouts come first, because their replies say more.
	ctx, cancel := context.WithTimeout(ctx, r.timeLeft()+time.Second)
	defer cancel()
	wanted := min(r.maxWidth, r.cfg.Count-r.next)
	tasks := make(chan task, wanted)
	defer close(tasks)
	results := make(chan result, wanted)
	work := func() { // a new goroutine for each operation would grow its stack each time
		for t := range tasks {
			results <- r.perform(ctx, t)
		}
	}

	part := Part{From: r.next}
	running, workers := 0, 0
	for {
		// A node that is busy now may have room after the next result.
		width := r.cfg.Visit.Widen(min(wanted, running+r.cfg.Count-r.next))
		for !r.Done() && running < width && r.fits(part.ValueBytes, running) {
			tasks <- r.nextTask()
			running++
			if running > workers {
				workers++
				go work()
			}
		}
		if running == 0 {
			part.To = r.next
			return part
		}
		done := <-results
		running--
		part.ValueBytes += done.valueBytes
		r.total += done.valueBytes
		if done.served {
			r.largest = max(r.largest, done.valueBytes, 1)
		}
	}
}

// fits reports whether a part that holds so many bytes has room for one more value than those being read.
func (r *Run) fits(held, running int) bool {
	if held == 0 && running == 0 {
		return true
	}
	return held+(running+1)*cmp.Or(r.largest, guessedValueBytes) <= PartBytes
}

func (r *Run) nextTask() task {
	if r.refusal == nil && r.total > TotalBytes {
		r.refusal = render.Refuse(protocol.Overloaded,
			fmt.Sprintf("the response has reached its limit of %d MiB; request this key again", TotalBytes>>20))
	}
	t := task{index: r.next, refusal: r.refusal}
	r.next++
	return t
}

func (r *Run) timeLeft() time.Duration { return r.deadline.Sub(r.cfg.Now()) }

func (r *Run) perform(ctx context.Context, t task) result {
	if earlier := r.predecessor[t.index]; earlier != nil {
		<-earlier // it has already been started
	}
	if done := r.finished[t.index]; done != nil {
		defer close(done)
	}
	req, fault := r.prepare(t)
	if fault != nil {
		r.ops.Refused(t.index, fault)
		return result{}
	}
	valueBytes, served := r.ops.Answered(t.index, req, r.cfg.Visit.Do(ctx, req))
	return result{valueBytes: valueBytes, served: served}
}

// prepare returns a task's request with the batch's remaining time. What is wrong with the operation itself comes
// first, since retrying would not help.
func (r *Run) prepare(t task) (*step.Request, *render.Fault) {
	req, fault := r.ops.Request(t.index)
	if fault != nil {
		return nil, fault
	}
	if t.refusal != nil {
		return nil, t.refusal
	}
	req.Timeout = r.timeLeft()
	if req.Timeout <= 0 {
		return nil, render.Refuse(protocol.Overloaded, "the batch's deadline passed before this operation started")
	}
	return req, nil
}
