package load

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/quoratedb/quorate/internal/workload"
)

// A Ledger records acknowledged writes so that they can be read back after the load. Each key has one
// writer, which puts a sequence number into each value.
//
// A write that failed without being shed may take effect at any later time. Finding it in place of an
// acknowledged write does not count as a loss.
type Ledger struct{ logs []*workerLog }

// workerLog is one worker's part of a Ledger. A nil workerLog records nothing.
type workerLog struct {
	id, workers, keys int
	seq               uint64 // of the last write, over all keys
	acked             map[int]uint64
	unknown           map[int][]uint64
}

const (
	seqLen        = 16 // hex digits after the key
	verifyWorkers = 64
	verifyTries   = 5 // reads of one key before it counts as unread
)

// workerLog returns the log of worker id, or nil if l is nil.
func (l *Ledger) workerLog(id int) *workerLog {
	if l == nil {
		return nil
	}
	return l.logs[id]
}

// open resets the ledger for a new run.
func (l *Ledger) open(p Phase, keys int) error {
	if l == nil {
		return nil
	}
	if p.reads > 0 || p.Mode == "load" || p.swaps() || p.Workers > keys || p.Value < keyLen+seqLen {
		return fmt.Errorf("phase %s: a ledger needs writes only, a key for each of its workers and values of %d bytes or more",
			p, keyLen+seqLen)
	}
	workers := p.Workers
	l.logs = nil
	for id := range workers {
		l.logs = append(l.logs, &workerLog{id: id, workers: workers, keys: keys, acked: map[int]uint64{}, unknown: map[int][]uint64{}})
	}
	return nil
}

// own maps a key number to a nearby one that only this worker writes.
func (p *workerLog) own(n int) int {
	if p == nil {
		return n
	}
	n += p.id - n%p.workers
	if n >= p.keys {
		n -= p.workers
	}
	return n
}

// stamp writes the next sequence number into val, after the key.
func (p *workerLog) stamp(val []byte) {
	if p == nil {
		return
	}
	p.seq++
	copy(val[keyLen:], fmt.Appendf(nil, "%0*x", seqLen, p.seq))
}

// settle records the outcome of the last stamped write.
func (p *workerLog) settle(n int, err error) {
	switch {
	case p == nil || errors.Is(err, ErrShed):
	case err != nil:
		p.unknown[n] = append(p.unknown[n], p.seq)
	default:
		p.acked[n] = p.seq
	}
}

// lost reports whether val is older than the last acknowledged write of key n.
func (p *workerLog) lost(n int, val []byte) bool {
	if len(val) < keyLen+seqLen {
		return true
	}
	seq, err := strconv.ParseUint(string(val[keyLen:keyLen+seqLen]), 16, 64)
	return err != nil || seq < p.acked[n] && !slices.Contains(p.unknown[n], seq)
}

// verify reads back every acknowledged write, using new workers, and stores the counts in r.
func (l *Ledger) verify(ctx context.Context, d Driver, ks *Keyspace, valueBytes int, r *Result) error {
	type entry struct {
		p *workerLog
		n int
	}
	var all []entry
	for _, p := range l.logs {
		for n := range p.acked {
			all = append(all, entry{p, n})
		}
	}
	var next, lost, unread atomic.Int64
	var wg sync.WaitGroup
	for id := range verifyWorkers {
		w, err := d.Worker(ctx, id)
		if err != nil {
			wg.Wait()
			return fmt.Errorf("read back: %w", err)
		}
		wg.Go(func() {
			defer w.Close()
			for i := next.Add(1) - 1; i < int64(len(all)) && ctx.Err() == nil; i = next.Add(1) - 1 {
				e := all[i]
				key := ks.Key(e.n, valueBytes)
				val, err := readBack(ctx, w, key)
				switch {
				case err != nil:
					unread.Add(1)
				case !bytes.HasPrefix(val, key) || e.p.lost(e.n, val):
					lost.Add(1)
				}
			}
		})
	}
	wg.Wait()
	r.Acked = len(all)
	r.Lost = int(lost.Load())
	r.Unread = int(unread.Load())
	return ctx.Err()
}

func readBack(ctx context.Context, w Worker, key []byte) (val []byte, err error) {
	for range verifyTries {
		val, err = w.Get(key, false)
		if err == nil {
			return val, nil
		}
		if stopped := workload.Sleep(ctx, retryPause); stopped != nil {
			return nil, stopped
		}
	}
	return nil, err
}
