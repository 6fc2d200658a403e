package load

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/workload"
)

// Options configures a run.
type Options struct {
	System  string        // label in the result
	Round   int           // label in the result
	Warm    time.Duration // before the measured time
	Dur     time.Duration // measured time
	LoadMax time.Duration // upper bound on a load phase; 0: loadMaxDefault
	Pids    []int         // servers whose resource usage is measured
	Beside  []int         // all servers that run at the same time, Pids included; they are not "other" processes
	// Quiet repeats a run, up to twice, if other processes used more than this many cores. 0 disables the
	// check.
	Quiet float64
	Note  func(string) // called for each discarded run; may be nil
	// Ledger, if set, verifies a write phase: each key has one writer, and every acknowledged write is
	// read back after the run.
	Ledger *Ledger
	// Closing Until ends the measurement early. It may be nil.
	Until <-chan struct{}
	// Curve records every operation in Result.Curve. Use it with open loops, where the rate limits the
	// number of operations.
	Curve bool
}

const (
	loadMaxDefault = 10 * time.Minute
	drainMax       = 10 * time.Second // a request may outlive its phase by this much
	errorPause     = time.Millisecond // never spin on a dead server
	quietPause     = 2 * time.Second  // lets the other processes finish
	quietTries     = 3                // including the first run
)

const (
	warming int32 = iota
	measuring
	done
)

// Run runs one phase and returns its measurements. If ctx is cancelled, it returns early with ctx's error.
// All workers have stopped when it returns.
func Run(ctx context.Context, d Driver, ks *Keyspace, p Phase, o Options) (Result, error) {
	for try := 1; ; try++ {
		r, err := runOnce(ctx, d, ks, p, o)
		if err != nil || o.Quiet == 0 || r.Other <= o.Quiet || p.Sweeps() || try == quietTries {
			return r, err
		}
		if o.Note != nil {
			o.Note(fmt.Sprintf("%s %s: run discarded, others used %.2f cores", o.System, p, r.Other))
		}
		if err := workload.Sleep(ctx, quietPause); err != nil {
			return r, err
		}
	}
}

// RunSpec parses spec with ParsePhase and calls Run.
func RunSpec(ctx context.Context, d Driver, ks *Keyspace, spec string, o Options) (Result, error) {
	p, err := ParsePhase(spec)
	if err != nil {
		return Result{}, err
	}
	return Run(ctx, d, ks, p, o)
}

func runOnce(ctx context.Context, d Driver, ks *Keyspace, p Phase, o Options) (Result, error) {
	if err := o.Ledger.open(p, ks.n); err != nil {
		return Result{}, err
	}
	reqCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	phaseCtx, endPhase := context.WithCancel(ctx) // wakes waiting workers without aborting requests
	defer endPhase()
	run := &run{ks: ks, p: p, start: time.Now(), ledger: o.Ledger}
	workers := make([]Worker, 0, p.Workers)
	defer func() {
		for _, w := range workers {
			w.Close()
		}
	}()
	for i := range p.Workers {
		w, err := d.Worker(reqCtx, i)
		if err != nil {
			return Result{}, fmt.Errorf("worker %d: %w", i, err)
		}
		workers = append(workers, w)
		if op := lacks(w, p); op != "" {
			return Result{}, fmt.Errorf("phase %s: this driver cannot %s", p, op)
		}
	}
	runtime.GC()
	if p.Sweeps() {
		run.phase.Store(measuring)
	}
	before := readMeter(o.Pids, o.Beside)
	var wg sync.WaitGroup
	for i, w := range workers {
		t := newTally()
		t.curve = o.Curve
		run.tallies = append(run.tallies, t)
		wg.Go(func() { run.work(phaseCtx, i, w, t) })
	}
	finished := make(chan struct{})
	go func() { wg.Wait(); close(finished) }()

	var err error
	if p.Sweeps() {
		err = run.awaitLoad(ctx, finished, o)
	} else if err = workload.Sleep(ctx, o.Warm); err == nil {
		before = readMeter(o.Pids, o.Beside)
		run.start = time.Now()
		run.phase.Store(measuring)
		err = measured(ctx, o)
	}
	secs := time.Since(run.start).Seconds()
	run.phase.Store(done)
	after := readMeter(o.Pids, o.Beside)
	endPhase()
	if p.increments() { // a loop of compare-and-swap may need minutes to get every worker through
		cancel()
	}
	select {
	case <-finished:
	case <-time.After(drainMax):
		cancel()
		<-finished
	}
	r := result(p, run.tallies, before, after, secs)
	r.System, r.Round = o.System, o.Round
	if err == nil && o.Ledger != nil {
		err = o.Ledger.verify(ctx, d, ks, p.Value, &r)
	}
	return r, err
}

// lacks names the operation that p needs and w does not have, or returns "".
func lacks(w Worker, p Phase) string {
	_, swaps := w.(Swapper)
	_, deletes := w.(Deleter)
	_, increments := w.(Incrementer)
	switch {
	case p.swaps() && !swaps:
		return "compare and set"
	case p.deletes() && !deletes:
		return "delete"
	case p.increments() && !increments:
		return "increment"
	}
	return ""
}

// run is the state that the workers of one phase share.
type run struct {
	ks      *Keyspace
	p       Phase
	phase   atomic.Int32
	next    atomic.Int64 // next key of a load
	start   time.Time
	ledger  *Ledger
	tallies []*tally
}

func (r *run) awaitLoad(ctx context.Context, finished chan struct{}, o Options) error {
	limit := o.LoadMax
	if limit == 0 {
		limit = loadMaxDefault
	}
	select {
	case <-finished:
		return ctx.Err() // cancellation also stops the workers
	case <-time.After(limit):
		return fmt.Errorf("load of %d keys not done within %v, at key %d", r.ks.n, limit, r.next.Load())
	case <-ctx.Done():
		return ctx.Err()
	}
}

// work sends requests until the phase ends or a sweep runs out of keys. A request counts if it
// completes during the measurement, regardless of when it began.
func (r *run) work(ctx context.Context, id int, w Worker, t *tally) {
	rng := rand.New(rand.NewPCG(uint64(id)+1, uint64(time.Now().UnixNano())))
	key, val := make([]byte, keyLen), make([]byte, r.p.Value)
	ticker := newSchedule(r.p, rng).Ticker()
	log := r.ledger.workerLog(id)
	for r.phase.Load() != done {
		n := r.pick(rng)
		if n < 0 {
			return
		}
		n = log.own(n)
		r.ks.key(key, n, r.p.Value >= largeFrom)
		write := rng.IntN(100) >= r.p.reads
		if write {
			r.ks.value(val, key, rng)
			log.stamp(val)
		}
		began, ok := ticker.Next(ctx)
		if !ok {
			return
		}
		var got []byte
		var err error
		refused := false
		if r.p.swaps() {
			refused, err = w.(Swapper).Swap(key, val)
		} else if r.p.deletes() {
			err = w.(Deleter).Delete(key)
		} else if r.p.increments() {
			err = w.(Incrementer).Increment(key)
		} else if write {
			err = w.Put(key, val)
			log.settle(n, err)
		} else {
			got, err = w.Get(key, r.p.stale())
		}
		if r.phase.Load() == measuring {
			t.count(time.Since(began), write, key, got, err)
			t.note(began, err)
			if refused {
				t.refused++
			}
		}
		if err != nil {
			time.Sleep(errorPause)
		}
	}
}

// pick returns a key number, or -1 when a load has none left.
func (r *run) pick(rng *rand.Rand) int {
	if r.p.swaps() {
		return rng.IntN(min(casKeys, r.ks.n))
	}
	if !r.p.Sweeps() {
		if r.p.Dist == "one" || r.p.Dist == "hot" && rng.Float64() < hotShare {
			return 0
		}
		return r.ks.pick(rng, r.p.Dist == "zipf")
	}
	if n := int(r.next.Add(1) - 1); n < r.ks.n {
		if r.p.deletes() {
			return r.ks.scatter(n)
		}
		return n
	}
	return -1
}

func (t *tally) count(el time.Duration, write bool, key, got []byte, err error) {
	t.ops++
	if errors.Is(err, ErrShed) {
		t.shed++ // rejections are fast and would make the latency look better
		return
	}
	t.h.Record(el)
	fail := func(n *uint64, why string) {
		*n++
		if t.firstErr == "" {
			t.firstErr = why
		}
	}
	switch {
	case err != nil:
		fail(&t.errs, err.Error())
	case write:
	case got == nil:
		t.missing++
	case len(got) < keyLen || string(got[:keyLen]) != string(key):
		fail(&t.wrong, fmt.Sprintf("wrong value for %s: %.60q", key, got))
	}
}

// newSchedule returns the schedule of one worker. In an open loop each worker is an independent
// client with an equal share of the rate and a random offset.
func newSchedule(p Phase, rng *rand.Rand) *workload.Schedule {
	s := &workload.Schedule{Rate: p.Rate / float64(p.Workers)}
	if s.Rate > 0 {
		s.Start = time.Now().Add(time.Duration(rng.Float64() / s.Rate * float64(time.Second)))
	}
	return s
}

// measured waits until the measurement period is over.
func measured(ctx context.Context, o Options) error {
	t := time.NewTimer(o.Dur)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-o.Until:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
