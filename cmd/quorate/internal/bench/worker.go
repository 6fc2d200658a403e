package bench

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/workload"
)

// worker runs one operation at a time. Other goroutines read its fields only after it has finished.
type worker struct {
	b           *Run
	rng         *rand.Rand
	choose      workload.Keys
	keys        []keyState // verify: the keys that only this worker writes
	read, write *workload.Histogram
	notFound    uint64
	acked       uint64
	unknown     uint64
	stale       uint64
	faults      []Fault
}

func (w *worker) run(ctx context.Context) {
	ticker := w.b.schedule.Ticker()
	for {
		due, ok := ticker.Next(ctx)
		if !ok {
			return
		}
		w.step(ctx, due)
	}
}

// step runs one operation. An operation that the user interrupts is not counted.
func (w *worker) step(ctx context.Context, due time.Time) {
	b := w.b
	i := w.choose(w.rng)
	read := w.rng.IntN(100) < b.o.ReadPercent
	opCtx, cancel := context.WithTimeout(ctx, b.o.OpTimeout)
	defer cancel()
	var f *failure
	if b.hot != nil && i == 0 {
		read, f = w.operateHot(opCtx, read)
	} else {
		f = w.operate(opCtx, i, read)
	}
	if f != nil {
		if !ended(ctx) {
			b.fail(f)
		}
		return
	}
	b.done.Add(1)
	took := time.Since(due)
	if b.o.Progress != nil {
		b.recent.record(took)
	}
	if due.Before(b.warmEnd) {
		return
	}
	if read {
		w.read.Record(took)
	} else {
		w.write.Record(took)
	}
}

// ended reports whether ctx is done. The client notices a deadline a moment before ctx does.
func ended(ctx context.Context) bool {
	deadline, has := ctx.Deadline()
	return ctx.Err() != nil || has && !time.Now().Before(deadline)
}

func (w *worker) operate(ctx context.Context, i int, read bool) *failure {
	switch {
	case w.keys != nil && read:
		return w.verifiedRead(ctx, &w.keys[i-w.b.o.hotKeys()])
	case w.keys != nil:
		return w.verifiedWrite(ctx, &w.keys[i-w.b.o.hotKeys()])
	case read:
		return w.plainRead(ctx, keyName(w.b.o.Prefix, i))
	}
	return w.plainWrite(ctx, keyName(w.b.o.Prefix, i))
}

func (w *worker) plainRead(ctx context.Context, key string) *failure {
	a, f := w.b.get(ctx, key, w.b.readOptions...)
	if f == nil && len(a.values) == 0 {
		w.notFound++
	}
	return f
}

func (w *worker) plainWrite(ctx context.Context, key string) *failure {
	_, f := w.b.put(ctx, key, makeValue("plain", key, w.rng.Uint64N(1<<32), w.b.o.ValueSize))
	return f
}

func (w *worker) verifiedRead(ctx context.Context, c *keyState) *failure {
	a, f := w.b.get(ctx, c.name, w.b.readOptions...)
	if f != nil {
		return f
	}
	if len(a.values) == 0 {
		w.notFound++
	}
	read, err := w.b.check(c, a)
	switch {
	case err != nil:
		w.fault(Fault{Key: c.name, Kind: "wrong", Expected: c.acked, Got: read, Detail: err.Error()})
	case !c.settled(c.acked, read):
		w.stale++
		if w.b.strict {
			w.fault(Fault{Key: c.name, Kind: "stale", Expected: c.acked, Got: read, Detail: "read during the run"})
		}
	default:
		c.learn(a.context, read)
	}
	return nil
}

func (w *worker) verifiedWrite(ctx context.Context, c *keyState) *failure {
	switch {
	case w.b.versions:
		return w.writeVersion(ctx, c)
	case c.context == "":
		return w.writeFirst(ctx, c)
	}
	c.attempt++
	a, f := w.b.put(ctx, c.name, makeValue(w.b.id, c.name, c.attempt, w.b.o.ValueSize), client.With(client.Context(c.context)))
	return w.settle(c, a, f)
}

// renamePause keeps writeFirst from spinning while every write fails.
const renamePause = 5 * time.Millisecond

// writeFirst writes a key for which no context is known. Such a write replaces whatever its coordinator
// holds, so a delayed attempt could legitimately overwrite later acknowledged writes. After an unknown
// outcome the key is therefore abandoned and replaced with a new one.
func (w *worker) writeFirst(ctx context.Context, c *keyState) *failure {
	base := c.name
	for {
		c.attempt++
		a, f := w.b.put(ctx, c.name, makeValue(w.b.id, c.name, c.attempt, w.b.o.ValueSize), client.Once())
		if f == nil || !f.unknown || ctx.Err() != nil {
			if f != nil && f.unknown {
				w.rename(c, base)
			}
			return w.settle(c, a, f)
		}
		w.b.nodes.retries.add(f.reason)
		w.rename(c, base)
		if workload.Sleep(ctx, renamePause) != nil {
			return f
		}
	}
}

func (w *worker) rename(c *keyState, base string) {
	w.unknown++
	*c = keyState{name: base + "." + strconv.Itoa(c.renamed+1), renamed: c.renamed + 1}
}

func (w *worker) settle(c *keyState, a *answer, f *failure) *failure {
	if f != nil {
		if f.unknown {
			w.unknown++
		}
		return f
	}
	w.acked++
	c.acked = c.attempt
	if a.context == "" {
		return &failure{
			reason: "ack_without_context",
			err:    errors.New("an acknowledgement must carry Quorate-Context, and ETag in a strong bucket"),
		}
	}
	c.context = a.context
	return nil
}

func (w *worker) fault(f Fault) {
	if len(w.faults) < listMax {
		w.faults = append(w.faults, f)
	}
	w.b.faults.Add(1)
}
