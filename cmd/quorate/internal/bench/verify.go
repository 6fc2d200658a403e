package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/workload"
	"github.com/quoratedb/quorate/protocol"
)

// recheck is the delay before the final read of an incorrect key is repeated.
const recheck = 250 * time.Millisecond

// rereadTimeout limits one final read, so that a key with unreachable owners does not block the others.
const rereadTimeout = 5 * time.Second

// inspectBucket finds out whether stale reads are forbidden, as they are in a strong bucket and when R+W>N
// without fallbacks. It rejects last-write-wins buckets, which cannot be verified.
func (b *Run) inspectBucket(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, b.o.OpTimeout)
	defer cancel()
	admin := b.nodes.client.Admin()
	doc, err := admin.Bucket(ctx, b.o.Bucket)
	if err != nil {
		return fmt.Errorf("bucket %s: %w", b.o.Bucket, err)
	}
	ring, err := admin.Ring(ctx)
	if err != nil {
		return fmt.Errorf("ring: %w", err)
	}
	bucket := &doc.Body
	if bucket.Conflict == protocol.ConflictLWW {
		return errors.New("verify needs a bucket with conflict=siblings: " +
			"with lww, a retry of an older write may overwrite an acknowledged one")
	}
	if bucket.Mode == protocol.ModeStrong {
		b.versions = true
		b.strict = true
		if b.o.R != 0 || b.o.W != 0 || b.o.Sloppy != "" {
			return fmt.Errorf("bucket %s is strong, so --r, --w and --sloppy do not apply", b.o.Bucket)
		}
		return nil
	}
	n := bucket.N
	if nodes := len(ring.Body.Nodes); nodes > 0 {
		n = min(n, nodes)
	}
	sloppy := bucket.Sloppy
	if b.o.Sloppy != "" {
		sloppy = b.o.Sloppy == "true"
	}
	quorumsOverlap := effective(b.o.R, bucket.R, n)+effective(b.o.W, bucket.W, n) > n
	b.strict = quorumsOverlap && !sloppy
	return nil
}

// effective returns the R or W in effect: the requested one, else the bucket's, else a majority.
func effective(asked, bucket, n int) int {
	switch {
	case asked > 0:
		return asked
	case bucket > 0:
		return min(bucket, n)
	}
	return n/2 + 1
}

// check returns the sequence numbers in a reply, and an error if a value is invalid.
func (b *Run) check(c *keyState, a *answer) ([]uint64, error) {
	read, err := numbers(b.id, c.name, b.o.ValueSize, a)
	if err != nil {
		return read, err
	}
	return read, c.phantom(read)
}

// verify reads every key from all its owners and compares it with the last acknowledged write. It rereads
// incorrect keys until the settle timeout, because fallback nodes may still be handing writes over to the
// owners.
func (b *Run) verify(ctx context.Context) *Verify {
	ctx, cancel := context.WithTimeout(ctx, b.o.SettleTimeout)
	defer cancel()
	if b.o.Progress != nil {
		from := "all replicas"
		if b.versions {
			from = "a majority of their replicas"
		}
		fmt.Fprintf(b.o.Progress, "reading %d keys from %s\n", b.o.Keys, from)
	}
	if b.hot != nil {
		b.workers[0].keys = append(b.workers[0].keys, b.hot.state)
	}
	parts := make([]Verify, len(b.workers))
	var wg sync.WaitGroup
	for i, w := range b.workers {
		wg.Go(func() { w.verifyAll(ctx, &parts[i]) })
	}
	wg.Wait()
	v := &Verify{Run: b.id, Strict: b.strict, Faults: []Fault{}}
	for i := range parts {
		v.add(&parts[i])
	}
	v.Faults = sortFaults(v.Faults)
	return v
}

func (v *Verify) add(p *Verify) {
	v.KeysWritten += p.KeysWritten
	v.Acked += p.Acked
	v.Unknown += p.Unknown
	v.Siblings += p.Siblings
	v.SettledLate += p.SettledLate
	v.Lost += p.Lost
	v.Wrong += p.Wrong
	v.Stale += p.Stale
	v.Unread += p.Unread
	v.Faults = append(v.Faults, p.Faults...)
}

func (w *worker) verifyAll(ctx context.Context, v *Verify) {
	v.Acked = w.acked
	v.Unknown = w.unknown
	v.Stale = w.stale
	for _, f := range w.faults {
		if f.Kind == "wrong" {
			v.Wrong++
		}
	}
	v.Faults = append(v.Faults, w.faults...)
	pending := make([]*finding, 0, len(w.keys))
	for i := range w.keys {
		if c := &w.keys[i]; c.attempt > 0 {
			v.KeysWritten++
			pending = append(pending, &finding{keyState: c, fault: Fault{Key: c.name, Kind: "unread", Expected: c.acked}})
		}
	}
	for round := 0; len(pending) > 0; round++ {
		pending = slices.DeleteFunc(pending, func(f *finding) bool {
			siblings, ok := w.reread(ctx, f)
			if ok {
				v.right(round > 0, siblings)
			}
			return ok
		})
		if len(pending) > 0 && workload.Sleep(ctx, recheck) != nil {
			break
		}
	}
	for _, f := range pending {
		v.wrong(f.fault)
	}
}

// finding is a key that has not yet passed the final read. The last successful read determines the kind of
// fault.
type finding struct {
	keyState *keyState
	fault    Fault
}

// reread reads a key from all its owners, retrying for up to rereadTimeout. ok reports whether the key is
// correct.
func (w *worker) reread(ctx context.Context, f *finding) (siblings int, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, rereadTimeout)
	defer cancel()
	options := []client.GetOption{client.All(), client.Strict()}
	if w.b.versions {
		options = []client.GetOption{client.Consistency(client.Quorum)}
	}
	a, failed := w.b.get(ctx, f.keyState.name, options...)
	if failed != nil {
		if f.fault.Kind == "unread" {
			f.fault.Detail = failed.Error()
		}
		return 0, false
	}
	read, err := w.b.check(f.keyState, a)
	if err == nil && f.keyState.settled(f.keyState.acked, read) {
		return len(read), true
	}
	f.fault.Kind = "lost"
	f.fault.Got = read
	f.fault.Detail = ""
	if err != nil {
		f.fault.Kind, f.fault.Detail = "wrong", err.Error()
	}
	return 0, false
}

func (v *Verify) right(late bool, siblings int) {
	if late {
		v.SettledLate++
	}
	if siblings > 1 {
		v.Siblings++
	}
}

func (v *Verify) wrong(f Fault) {
	v.Faults = append(v.Faults, f)
	switch f.Kind {
	case "lost":
		v.Lost++
	case "wrong":
		v.Wrong++
	default:
		v.Unread++
	}
}
