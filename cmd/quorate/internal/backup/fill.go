package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/snapshot"
	"github.com/quoratedb/quorate/protocol"
)

// fill writes the parts that are left, and records its progress in the bucket. The progress stops at the first part
// that fails, so the next attempt begins there.
func (j *Job) fill(ctx context.Context, b *snapshot.Bucket, from *Bucket, state hashring.Restore, wanted filter) (Gaps, error) {
	n := len(from.Parts)
	first := n - int(state.Left)
	f := &filling{Job: j, bucket: b, state: state, saver: j.newSaver(), done: make([]bool, n), reached: make([]uint64, n)}
	copy(f.reached[first:], state.Reached[:])
	skip := slices.Clone(f.reached)
	gaps, err := j.everyPart(ctx, b.Name, first, n, func(ctx context.Context, p int) error {
		progress := partProgress{skip: skip[p], reach: func(records uint64) error { return f.reach(ctx, p, records) }}
		if err := j.restorePart(ctx, b, from.Parts[p], state.Incarnation, wanted, progress); err != nil {
			return err
		}
		return f.finish(ctx, p)
	})
	if err != nil {
		return gaps, err
	}
	return gaps, f.save(ctx)
}

// filling is the progress of one run of fill.
type filling struct {
	*Job
	bucket *snapshot.Bucket

	mu      sync.Mutex // guards the following while parts are being restored
	state   hashring.Restore
	saver   *saver
	done    []bool   // by part
	reached []uint64 // by part: how many of its first records are restored
}

func (f *filling) reach(ctx context.Context, part int, records uint64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reached[part] = max(f.reached[part], records)
	return f.saver.maybe(func() error { return f.save(ctx) })
}

func (f *filling) finish(ctx context.Context, part int) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.done[part] = true
	for f.state.Left > 0 && f.done[len(f.done)-int(f.state.Left)] {
		f.state.Left--
	}
	if f.state.Left == 0 {
		return nil
	}
	return f.saver.maybe(func() error { return f.save(ctx) })
}

func (f *filling) save(ctx context.Context) error {
	// The request names the bucket, and must not mark another one that has taken the name.
	if _, err := f.bucketOf(ctx, f.bucket.Name, f.state); err != nil {
		return err
	}
	clear(f.state.Reached[:])
	copy(f.state.Reached[:], f.reached[len(f.reached)-int(f.state.Left):])
	return f.updateBucket(ctx, f.bucket.Name, protocol.BucketSettings{Restore: restoreDocument(f.state)})
}

// partProgress lets the restore of a part go on where an earlier one has stopped.
type partProgress struct {
	skip  uint64                     // the number of its first records that are restored already
	reach func(records uint64) error // is told that number whenever it has grown
}

var fromTheStart = partProgress{reach: func(uint64) error { return nil }}

// restorePart restores all wanted records of a part that can be read and sent. part may be nil.
func (j *Job) restorePart(
	ctx context.Context,
	b *snapshot.Bucket,
	part *Part,
	incarnation uint64,
	wanted filter,
	progress partProgress,
) error {
	if part == nil {
		return errNotCopied
	}
	w := &recordWriter{job: j, bucket: b, incarnation: incarnation, count: batchRecords}
	reader := readPart(j.Store, part, dataSuffix)
	reader.skipDamage = true
	var read uint64
	flush := func() error {
		err := w.flush(ctx)
		if err != nil || len(reader.damage)+len(w.tooLarge) > 0 { // the next attempt must return to what was left out
			return err
		}
		return progress.reach(read)
	}
	err := reader.each(ctx, func(r snapshot.Record) error {
		read++
		if read <= progress.skip && len(reader.damage) == 0 { // with damage, the count is not that of the earlier attempt
			return nil
		}
		if ok, err := wanted(ctx, r); !ok {
			return err
		}
		if w.add(r) {
			return flush()
		}
		return nil
	})
	if err == nil || errors.Is(err, ErrDamaged) { // what was read before the damage is intact
		err = cmp.Or(flush(), err)
	}
	return slices.Concat(faults{err}, reader.damage, w.tooLarge).orNil()
}

// tooLargeShown limits the keys of one part that are named as too large.
const tooLargeShown = 100

// recordWriter restores records in batches.
type recordWriter struct {
	job         *Job
	bucket      *snapshot.Bucket
	incarnation uint64

	pending  []snapshot.Record
	bytes    int    // of pending
	count    int    // the most records in the next call; it follows the cluster's pace
	tooLarge faults // the records that were refused even on their own
}

// add takes a record, and reports whether it is time to flush.
func (w *recordWriter) add(r snapshot.Record) bool {
	w.pending = append(w.pending, r)
	w.bytes += r.Size()
	return len(w.pending) >= batchRecords || w.bytes >= batchBytes
}

func (w *recordWriter) flush(ctx context.Context) error {
	for rest := w.pending; len(rest) > 0; {
		m := snapshot.Message{Bucket: w.bucket.ID, Incarnation: w.incarnation, Records: rest[:min(len(rest), w.count)]}
		reply, err := w.job.callWithRecords(ctx, w.bucket.Name, snapshot.Restore, m)
		switch {
		case connect.Status(err) == http.StatusRequestEntityTooLarge:
			if len(w.tooLarge) < tooLargeShown {
				w.tooLarge = append(w.tooLarge, fmt.Errorf("key %q needs a request of about %d bytes; raise the proxy's limit, "+
					"or give the address of a node: %w", rest[0].Key, rest[0].Size(), err))
			}
			rest = rest[1:]
		case connect.Status(err) == http.StatusConflict:
			return fmt.Errorf("%w: %w", errSuperseded, err)
		case err != nil:
			return err
		case reply.Restored < 1 || reply.Restored > len(m.Records):
			return snapshot.ErrMalformed
		default:
			w.job.Keys.Add(int64(reply.Restored))
			rest = rest[reply.Restored:]
			if len(rest) > 0 { // the end of a flush says nothing about the pace
				w.count = snapshot.NextCount(len(m.Records), reply.Restored)
			}
		}
	}
	clear(w.pending)
	w.pending = w.pending[:0]
	w.bytes = 0
	return nil
}
