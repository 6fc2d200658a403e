package backup

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/node/snapshot"
)

const (
	// A call restores at most batchRecords records and about batchBytes.
	batchRecords = 500
	batchBytes   = 1 << 20
	// incarnationGap is the range, in microseconds, from which a restore draws its incarnation if the clock is behind.
	incarnationGap = 1_000_000
)

// Target is a bucket of a backup, and the name under which it is restored.
type Target struct {
	From *Bucket
	Name string
}

// Restore restores buckets of a backup, or continues to. It changes nothing unless all of them can be restored,
// and otherwise returns ErrConflict. A merge adds every key that a bucket lacks, even one that was deleted.
// Otherwise a bucket must be absent, or else be empty and not the one that was backed up (R4).
func (j *Job) Restore(ctx context.Context, m *Manifest, targets []Target, merge bool) error {
	src, err := j.source(ctx)
	if err != nil {
		return err
	}
	states := make([]hashring.Restore, len(targets))
	for i, t := range targets {
		if states[i], err = j.plan(ctx, src, m, t, merge); err != nil {
			return err
		}
		j.Parts.Add(int64(states[i].Left))
	}
	for i, t := range targets { // all at once, so that an interrupted restore shows in every bucket
		if t.From.Restore.Left > 0 {
			j.Note("bucket %s was only partly restored when it was backed up", t.From.Name)
		}
		if merge {
			j.Note("bucket %s: adding the keys that it lacks, including those deleted since backup %s", t.Name, m.ID)
		}
		if err := j.begin(ctx, src, t, states[i], merge); err != nil {
			return fmt.Errorf("bucket %s: %w", t.Name, err)
		}
	}
	if src, err = j.source(ctx); err != nil {
		return err
	}
	for i, t := range targets {
		b := findBucket(src, t.Name)
		if b == nil {
			return fmt.Errorf("bucket %s was %w in the cluster after it was created", t.Name, ErrNotFound)
		}
		wanted := func(context.Context, []byte) (bool, error) { return true, nil }
		if merge {
			if err := j.mergeStripes(ctx, b, t.From, states[i].Incarnation); err != nil {
				return err
			}
			wanted = func(_ context.Context, key []byte) (bool, error) {
				_, _, stripe := core.SplitStripeKey(key)
				return !stripe, nil
			}
		}
		if err := j.fill(ctx, b, t.From, states[i], wanted); err != nil {
			return err
		}
	}
	return nil
}

// plan returns the state from which t is to be restored: a new one, or that of an earlier attempt.
func (j *Job) plan(ctx context.Context, src *snapshot.Source, m *Manifest, t Target, merge bool) (hashring.Restore, error) {
	b := findBucket(src, t.Name)
	state := hashring.Restore{Source: restoreSource(m.ID, t.From.Name), Merge: merge, Left: uint32(len(t.From.Parts))}
	if merge { // Merge does not tell them apart: a restore into an emptied bucket has it too
		state.Source += " (merge)"
	}
	if b == nil {
		state.Incarnation = newIncarnation(t.From, 0, time.Now())
		return state, nil
	}
	state.Incarnation = newIncarnation(t.From, b.Restore.Incarnation, time.Now())
	refuse := func(why string) (hashring.Restore, error) {
		return state, fmt.Errorf("bucket %s %s; %w. Restore it under another name with --bucket %s=NAME, or delete it first", t.Name, why, ErrConflict, t.From.Name)
	}
	const orMerge = " (--undelete adds the keys that it lacks, including those deleted since the backup)"
	switch old := b.Restore; {
	case b.Mode != t.From.Mode || b.Conflict != t.From.Conflict || t.From.Tags && !b.Tags:
		return refuse("has another mode, conflict or tags setting than the backup")
	case old.Source == state.Source && old.Left > 0 && old.Left <= state.Left:
		j.Note("bucket %s: continuing with %d of %d parts left", t.Name, old.Left, state.Left)
		return old, nil
	case merge:
		return state, nil
	case old.Source == state.Source:
		j.Note("bucket %s has already been restored from this backup", t.Name)
		return old, nil
	case src.Cluster == m.Cluster && b.ID == t.From.ID:
		return refuse("is the one that was backed up" + orMerge)
	}
	walked, err := j.eachRecord(ctx, src, b, func(snapshot.Record) error { return errNotEmpty })
	switch {
	case !errors.Is(err, errNotEmpty):
		// The tombstones of an emptied bucket must not keep keys out. A strong bucket does not report its own.
		state.Merge = walked || b.Mode == hashring.Strong
		return state, err
	case b.Restore.Left > 0:
		return refuse("is partly restored from " + b.Restore.Source + " (to continue, name that backup with --id and repeat the other flags)")
	}
	return refuse("is not empty" + orMerge)
}

var errNotEmpty = errors.New("not empty")

// newIncarnation returns a restore's incarnation, in microseconds. It is above the clock, the backup's versions, and
// earlier restores of the backup or into the bucket (R5).
func newIncarnation(from *Bucket, own uint64, now time.Time) uint64 {
	highest := max(own, from.Restore.Incarnation)
	for _, p := range from.Parts {
		highest = max(highest, p.Cut.Incarnation/uint64(time.Microsecond))
	}
	if clock := uint64(max(0, now.UnixMicro())); clock > highest+incarnationGap {
		return clock
	}
	return highest + incarnationGap + rand.Uint64N(incarnationGap)
}

// begin records the restore in its bucket, and creates that if necessary. A bucket that exists keeps its
// settings, because somebody has chosen them. That is not true of the default bucket.
func (j *Job) begin(ctx context.Context, src *snapshot.Source, t Target, state hashring.Restore, merge bool) error {
	old, b := findBucket(src, t.Name), t.From.Bucket
	change := map[string]any{"restore": state}
	switch {
	case old == nil:
		if b.N = min(b.N, src.Replicas); b.Mode == hashring.Strong {
			b.N = src.Replicas
		}
		b.ID, b.Name, b.Restore = 0, t.Name, state
		j.fit(&b, t.From, src)
		return j.sendJSON(ctx, http.MethodPost, "/v1/buckets", b)
	case old.Restore == state:
		return nil
	case t.Name == hashring.DefaultBucket && !merge:
		b.Name, b.N = t.Name, old.N
		j.fit(&b, t.From, src)
		change["r"], change["w"], change["sloppy"], change["ttl_ms"], change["cache_ms"] = b.R, b.W, b.Sloppy, b.TTLMS, b.CacheMS
	}
	return j.sendJSON(ctx, http.MethodPatch, "/v1/buckets/"+t.Name, change)
}

// fit replaces an r or w that the cluster is too small for by a majority.
func (j *Job) fit(b *snapshot.Bucket, from *Bucket, src *snapshot.Source) {
	for _, quorum := range []*int{&b.R, &b.W} {
		if *quorum > min(b.N, src.Owners) {
			*quorum = 0
		}
	}
	if b.N != from.N || b.R != from.R || b.W != from.W {
		j.Note("bucket %s gets n=%d r=%d w=%d in this cluster instead of n=%d r=%d w=%d (0 is a majority)", b.Name, b.N, b.R, b.W, from.N, from.R, from.W)
	}
}

// filter reports whether a key is to be restored.
type filter func(ctx context.Context, key []byte) (bool, error)

// mergeStripes restores the stripes of the counters that the bucket lacks. An old stripe would change the sum
// of one that it has. It runs before the counters' own keys are restored, so it can be repeated.
func (j *Job) mergeStripes(ctx context.Context, b *snapshot.Bucket, from *Bucket, incarnation uint64) error {
	lacked := func(ctx context.Context, key []byte) (bool, error) {
		counter, _, stripe := core.SplitStripeKey(key)
		if !stripe {
			return false, nil
		}
		m, err := j.caller(ctx, b.Name)(snapshot.Read, &snapshot.Message{Bucket: b.ID, Records: []snapshot.Record{{Key: counter}}})
		if err == nil && len(m.Records) != 1 {
			err = snapshot.ErrMalformed
		}
		return err == nil && len(m.Records[0].Values) == 0, err
	}
	return eachPart(ctx, b.Name, 0, len(from.Parts), func(ctx context.Context, p int) error {
		return j.restorePart(ctx, b, from.Parts[p], incarnation, lacked)
	})
}

// fill writes the parts that are left, and records its progress in the bucket.
func (j *Job) fill(ctx context.Context, b *snapshot.Bucket, from *Bucket, state hashring.Restore, wanted filter) error {
	n := len(from.Parts)
	var mu sync.Mutex // guards state, done and progress
	done, progress := make([]bool, n), j.newSaver()
	save := func() error {
		return j.sendJSON(ctx, http.MethodPatch, "/v1/buckets/"+b.Name, map[string]any{"restore": state})
	}
	return eachPart(ctx, b.Name, n-int(state.Left), n, func(ctx context.Context, p int) error {
		if err := j.restorePart(ctx, b, from.Parts[p], state.Incarnation, wanted); err != nil {
			return err
		}
		j.Done.Add(1)
		mu.Lock()
		defer mu.Unlock()
		for done[p] = true; state.Left > 0 && done[n-int(state.Left)]; {
			state.Left--
		}
		if state.Left == 0 {
			return save()
		}
		return progress.maybe(save)
	})
}

func (j *Job) restorePart(ctx context.Context, b *snapshot.Bucket, part *Part, incarnation uint64, wanted filter) error {
	call, size := j.caller(ctx, b.Name), 0
	batch := &snapshot.Message{Bucket: b.ID, Incarnation: incarnation}
	send := func() (err error) {
		if len(batch.Records) > 0 {
			_, err = call(snapshot.Restore, batch)
			j.Keys.Add(int64(len(batch.Records)))
		}
		batch.Records, size = slices.Delete(batch.Records, 0, len(batch.Records)), 0
		return err
	}
	err := readPart(j.Store, part, dataSuffix).each(ctx, func(r snapshot.Record) error {
		if ok, err := wanted(ctx, r.Key); !ok {
			return err
		}
		batch.Records, size = append(batch.Records, r), size+r.Size()
		if len(batch.Records) < batchRecords && size < batchBytes {
			return nil
		}
		return send()
	})
	if err != nil {
		return err
	}
	return send()
}
