package bench

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/workload"
	"github.com/quoratedb/quorate/protocol"
)

// Run holds the workers of one benchmark run and their shared state.
type Run struct {
	o            Options
	id           string // identifies this run in keys and values
	nodes        *Cluster
	bucket       *client.Bucket
	schedule     *workload.Schedule
	warmEnd      time.Time
	readOptions  []client.GetOption
	writeOptions []client.PutOption
	strict       bool // a stale read is a fault
	versions     bool // a strong bucket is verified, where ETags and conditions replace contexts
	workers      []*worker
	hot          *hotKey // nil unless the run verifies and has a hot key

	recent   recent
	done     atomic.Uint64
	faults   atomic.Uint64
	errors   tally
	firstErr atomic.Pointer[string]
}

// New prepares a run. If o.Verify is set, it fetches the bucket's properties. The caller must close the run.
func New(ctx context.Context, o Options) (*Run, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	if o.Seed == 0 {
		o.Seed = rand.Uint64()
	}
	nodes := o.Cluster
	if nodes == nil {
		var err error
		nodes, err = Connect(&o)
		if err != nil {
			return nil, err
		}
	}
	b := &Run{o: o, id: runID(o.Seed), nodes: nodes, bucket: nodes.client.Bucket(o.Bucket)}
	b.setOptions()
	if o.Verify {
		if err := b.inspectBucket(ctx); err != nil {
			b.Close()
			return nil, err
		}
	}
	b.makeWorkers()
	return b, nil
}

// Close closes the run's connections, unless it shares them.
func (b *Run) Close() {
	if b.o.Cluster == nil {
		b.nodes.Close()
	}
}

func runID(seed uint64) string {
	var id [4]byte
	for i := range id {
		id[i] = byte(seed >> (8 * i))
	}
	return hex.EncodeToString(id[:]) + fmt.Sprintf("%x", time.Now().UnixMilli()&0xffffff)
}

func (b *Run) setOptions() {
	b.readOptions = []client.GetOption{client.R(b.o.R)}
	b.writeOptions = []client.PutOption{client.W(b.o.W), client.ContentType(protocol.TypeOctets)}
	if b.o.Sloppy != "" {
		fallbacks := client.Strict()
		if b.o.Sloppy == "true" {
			fallbacks = client.Sloppy()
		}
		b.readOptions = append(b.readOptions, fallbacks)
		b.writeOptions = append(b.writeOptions, fallbacks)
	}
	if !b.o.Verify { // without a context, concurrent writes leave siblings
		b.readOptions = append(b.readOptions, client.Newest())
	}
}

func (b *Run) makeWorkers() {
	for i := range b.o.Concurrency {
		b.workers = append(b.workers, &worker{b: b, rng: rand.New(rand.NewPCG(b.o.Seed, uint64(i))), read: newHist(), write: newHist()})
	}
	if !b.o.Verify {
		shared := newChooser(&b.o, b.o.Keys-b.o.hotKeys())
		for _, w := range b.workers {
			w.choose = shared
		}
		return
	}
	if b.o.Hot > 0 {
		b.hot = newHotKey(keyName("verify-"+b.id+"-", 0))
	}
	for k := b.o.hotKeys(); k < b.o.Keys; k++ {
		w := b.workers[k%len(b.workers)]
		w.keys = append(w.keys, keyState{name: keyName("verify-"+b.id+"-", k)})
	}
	for _, w := range b.workers {
		w.choose = newChooser(&b.o, len(w.keys))
	}
}

// Do preloads the keys, runs the load and, when verifying, reads all keys back. If ctx cuts the run short,
// Do returns a partial report marked as interrupted.
func (b *Run) Do(ctx context.Context) (*Report, error) {
	if b.o.Preload && !b.o.Verify {
		if err := b.preload(ctx); err != nil {
			return nil, cmp.Or(ctx.Err(), err)
		}
	}
	took := b.load(ctx)
	r := b.report(took)
	if b.o.Verify && ctx.Err() == nil {
		r.Verify = b.verify(ctx)
	}
	r.Interrupted = ended(ctx) && b.o.Duration > 0
	return r, nil
}

func (b *Run) load(ctx context.Context) time.Duration {
	start := time.Now()
	b.schedule = &workload.Schedule{Start: start, Rate: b.o.Rate}
	if b.o.Duration > 0 {
		b.schedule.End = start.Add(b.o.Duration)
	}
	b.warmEnd = start.Add(b.o.Warmup)
	stop := b.watch(start)
	var wg sync.WaitGroup
	for _, w := range b.workers {
		wg.Go(func() { w.run(ctx) })
	}
	wg.Wait()
	end := time.Now()
	stop()
	return max(0, end.Sub(b.warmEnd))
}

// watch prints a line every second, with the rate and latencies of that second and the failures so far.
// stop waits until printing has ended.
func (b *Run) watch(start time.Time) (stop func()) {
	if b.o.Progress == nil {
		return func() {}
	}
	quit, gone := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(gone)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		last := start
		for {
			select {
			case <-quit:
				return
			case now := <-tick.C:
				fmt.Fprintf(b.o.Progress, "%s  %s  %d retries  %d errors%s\n", b.clock(now.Sub(start)),
					b.recent.take(now.Sub(last)), b.nodes.retries.n.Load(), b.errors.n.Load(), b.faultText())
				last = now
			}
		}
	}()
	return func() { close(quit); <-gone }
}

func (b *Run) clock(since time.Duration) string {
	s := since.Round(time.Second).String()
	if b.o.Duration > 0 {
		s += "/" + b.o.Duration.String()
	}
	return s
}

func (b *Run) faultText() string {
	if n := b.faults.Load(); n > 0 {
		return fmt.Sprintf("  %d FAULTS", n)
	}
	return ""
}

func (b *Run) fail(f *failure) {
	b.errors.add(f.reason)
	text := f.Error()
	b.firstErr.CompareAndSwap(nil, &text)
}

// Counts holds the running totals of a run.
type Counts struct{ Ops, Retries, Errors uint64 }

// Counts returns the totals so far. It is safe for concurrent use.
func (b *Run) Counts() Counts {
	return Counts{Ops: b.done.Load(), Retries: b.nodes.retries.n.Load(), Errors: b.errors.n.Load()}
}

// preloadTries limits the attempts to preload one key. A node may die during the preload, and rewriting a
// key that nobody has read is harmless.
const preloadTries = 3

// preload writes every key. It stops at the first key that cannot be written.
func (b *Run) preload(ctx context.Context) error {
	if b.o.Progress != nil {
		fmt.Fprintf(b.o.Progress, "preloading %d keys\n", b.o.Keys)
	}
	var next atomic.Int64
	g, gctx := errgroup.WithContext(ctx)
	for _, w := range b.workers {
		g.Go(func() error {
			for i := next.Add(1) - 1; i < int64(b.o.Keys); i = next.Add(1) - 1 {
				if f := w.preloadKey(gctx, keyName(b.o.Prefix, int(i))); f != nil {
					return fmt.Errorf("preloading keys: %w", f)
				}
			}
			return nil
		})
	}
	return g.Wait()
}

func (w *worker) preloadKey(ctx context.Context, key string) (f *failure) {
	for range preloadTries {
		opCtx, cancel := context.WithTimeout(ctx, w.b.o.OpTimeout)
		f = w.plainWrite(opCtx, key)
		cancel()
		if f == nil || ctx.Err() != nil {
			break
		}
	}
	return f
}
