package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/snapshot"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// incarnationGap is the range, in microseconds, from which a restore draws its incarnation if the clock is behind.
const incarnationGap = 1_000_000

// Target is a bucket of a backup, and the name under which it is restored.
type Target struct {
	From *Bucket
	Name string
}

// Restore restores buckets of a backup, or continues to. It changes nothing unless all of them may be restored,
// and otherwise returns ErrConflict. A merge adds every key that a bucket lacks, even one that was deleted.
// Otherwise a bucket must be absent, or else be empty and not the one that was backed up (R4).
//
// It goes on after a part or a bucket has failed, and then returns Gaps. Such a bucket stays marked as partly
// restored. A bucket that was restored from this backup before is compared with it, and is a gap if it differs.
func (j *Job) Restore(ctx context.Context, m *Manifest, targets []Target, merge bool) error {
	src, err := j.source(ctx)
	if err != nil {
		return err
	}
	states := make([]hashring.Restore, len(targets))
	for i, t := range targets {
		states[i], err = j.plan(ctx, src, m, t, merge)
		if err != nil {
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
	var gaps Gaps
	for i, t := range targets {
		more, err := j.restoreBucket(ctx, t, states[i], merge)
		gaps = append(gaps, more...)
		if bucketIsGone(err) || errors.Is(err, errSuperseded) {
			gaps = append(gaps, Gap{t.Name, wholeBucket, errSuperseded})
		} else if err != nil {
			return err
		}
	}
	for i, t := range targets { // last, because it reads all of a bucket
		if states[i].Left > 0 {
			continue
		}
		if err := j.compareRestored(ctx, t); err != nil {
			gaps = append(gaps, Gap{t.Name, wholeBucket, err})
		}
	}
	return cmp.Or(ctx.Err(), gaps.orNil())
}

var errSuperseded = errors.New("it was deleted during the restore, or another restore into it has begun")

// restoreBucket restores the parts that state has left.
func (j *Job) restoreBucket(ctx context.Context, t Target, state hashring.Restore, merge bool) (Gaps, error) {
	if state.Left == 0 {
		return nil, nil
	}
	b, err := j.bucketOf(ctx, t.Name, state)
	if err != nil {
		return nil, err
	}
	if !merge {
		return j.fill(ctx, b, t.From, state, func(context.Context, snapshot.Record) (bool, error) { return true, nil })
	}
	gaps, err := j.mergeStripes(ctx, b, t.From, state.Incarnation)
	if err != nil {
		return gaps, err
	}
	if len(gaps) == 0 {
		return j.fill(ctx, b, t.From, state, func(_ context.Context, r snapshot.Record) (bool, error) { return !step.IsStripe(r.Key), nil })
	}
	// A counter that lacks a stripe would keep its wrong sum for good. So striped counters wait for the next attempt,
	// and no part counts as done.
	unstriped := func(_ context.Context, r snapshot.Record) (bool, error) {
		striped := slices.ContainsFunc(r.Values, func(v snapshot.Value) bool { return v.Stripes != 0 })
		return !step.IsStripe(r.Key) && !striped, nil
	}
	more, err := j.everyPart(ctx, b.Name, 0, len(t.From.Parts), func(ctx context.Context, p int) error {
		return j.restorePart(ctx, b, t.From.Parts[p], state.Incarnation, unstriped, fromTheStart)
	})
	if len(more) > 0 { // the same files were read again
		gaps = more
	}
	return append(gaps, Gap{b.Name, wholeBucket, errors.New("its striped counters were left out, because stripes may be missing")}), err
}

// bucketOf returns the bucket in which a restore has begun. It waits for a node that is behind.
func (j *Job) bucketOf(ctx context.Context, name string, state hashring.Restore) (*snapshot.Bucket, error) {
	for pause := pauseMin; pause < 2*pauseMax; pause *= 2 {
		src, err := j.source(ctx)
		if err != nil {
			return nil, err
		}
		if b := findBucket(src, name); b != nil && b.Restore.Incarnation == state.Incarnation {
			return b, nil
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, errSuperseded
}

// compareRestored returns an error unless a bucket that was restored before still holds what the backup does.
func (j *Job) compareRestored(ctx context.Context, t Target) error {
	j.Note("bucket %s has already been restored from this backup; comparing them", t.Name)
	j.Parts.Add(int64(len(t.From.Parts)))
	stored, live, err := j.bothContents(ctx, t)
	if err != nil || stored == live {
		return err
	}
	return fmt.Errorf("it was restored before and now %w, with %d values instead of %d; it was left as it is. "+
		"--undelete adds the keys that it lacks; to roll it back, delete it first", ErrDiffers, live.Values, stored.Values)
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
		return state, fmt.Errorf("bucket %s %s; %w. Restore it under another name with --bucket %s=NAME, or delete it first",
			t.Name, why, ErrConflict, t.From.Name)
	}
	const orMerge = " (--undelete adds the keys that it lacks, including those deleted since the backup)"
	old := b.Restore
	begun := old.Source == state.Source && old.Left <= state.Left
	lacksTags := t.From.Tags && !b.Tags
	switch {
	case b.Mode != t.From.Mode || b.Conflict != t.From.Conflict || lacksTags:
		return refuse("has another mode, conflict or tags setting than the backup")
	case merge && (!begun || old.Left == 0):
		return state, nil
	case !merge && src.Cluster == m.Cluster && b.ID == t.From.ID:
		return refuse("is the one that was backed up" + orMerge)
	}
	walked, err := j.eachRecord(ctx, src, b, func(snapshot.Record) error { return errNotEmpty })
	switch {
	case !errors.Is(err, errNotEmpty):
		// Whatever an earlier attempt has restored is gone, so this one begins anew. The tombstones of an emptied bucket
		// must not keep keys out. A strong bucket does not report its own.
		state.Merge = merge || walked || b.Mode == hashring.Strong
		return state, err
	case begun:
		if old.Left > 0 {
			j.Note("bucket %s: continuing with %d of %d parts left", t.Name, old.Left, state.Left)
		}
		return old, nil
	case old.Left > 0:
		return refuse("is partly restored from " + old.Source + " (to continue, name that backup with --id and repeat the other flags)")
	}
	return refuse("is not empty" + orMerge)
}

var errNotEmpty = errors.New("not empty")

// newIncarnation returns a restore's incarnation, in microseconds. It is above the clock, the backup's versions, and
// earlier restores of the backup or into the bucket (R5).
func newIncarnation(from *Bucket, own uint64, now time.Time) uint64 {
	highest := max(own, from.Restore.Incarnation)
	for _, p := range from.Parts {
		if p != nil {
			highest = max(highest, p.Cut.Incarnation/uint64(time.Microsecond))
		}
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
	change := protocol.BucketSettings{Restore: restoreDocument(state)}
	switch {
	case old == nil:
		b.N = min(b.N, src.Replicas)
		if b.Mode == hashring.Strong {
			b.N = src.Replicas
		}
		b.Name = t.Name
		j.fit(&b, t.From, src)
		change = withDefaultsOf(&b, change)
		change.Name = &b.Name
		change.Mode = new(string(b.Mode))
		if b.Conflict != "" {
			change.Conflict = new(string(b.Conflict))
		}
		change.N = &b.N
		change.Tags = &b.Tags
		return j.createBucket(ctx, change)
	case old.Restore == state:
		return nil
	case t.Name == hashring.DefaultBucket && !merge:
		b.Name, b.N = t.Name, old.N
		j.fit(&b, t.From, src)
		change = withDefaultsOf(&b, change)
	}
	return j.updateBucket(ctx, t.Name, change)
}

// withDefaultsOf returns settings with those properties of b that a bucket's owner can change at will.
func withDefaultsOf(b *snapshot.Bucket, settings protocol.BucketSettings) protocol.BucketSettings {
	settings.R = &b.R
	settings.W = &b.W
	settings.Sloppy = &b.Sloppy
	settings.TTLMS = &b.TTLMS
	settings.CacheMS = &b.CacheMS
	return settings
}

func restoreDocument(state hashring.Restore) *protocol.BucketRestore {
	return new(protocol.BucketRestore(state))
}

// fit replaces an r or w that the cluster is too small for by a majority.
func (j *Job) fit(b *snapshot.Bucket, from *Bucket, src *snapshot.Source) {
	for _, quorum := range []*int{&b.R, &b.W} {
		if *quorum > min(b.N, src.Owners) {
			*quorum = 0
		}
	}
	if b.N != from.N || b.R != from.R || b.W != from.W {
		j.Note("bucket %s gets n=%d r=%d w=%d in this cluster instead of n=%d r=%d w=%d (0 is a majority)",
			b.Name, b.N, b.R, b.W, from.N, from.R, from.W)
	}
}

// filter reports whether a record is to be restored.
type filter func(ctx context.Context, r snapshot.Record) (bool, error)

// mergeStripes restores the stripes of the counters that the bucket lacks. An old stripe would change the sum
// of one that it has. It runs before the counters' own keys are restored, so it can be repeated.
func (j *Job) mergeStripes(ctx context.Context, b *snapshot.Bucket, from *Bucket, incarnation uint64) (Gaps, error) {
	j.Parts.Add(int64(len(from.Parts)))
	lacked := func(ctx context.Context, r snapshot.Record) (bool, error) {
		counter, _, stripe := step.SplitStripeKey(r.Key)
		if !stripe {
			return false, nil
		}
		m, err := j.caller(ctx, b.Name)(snapshot.Read, &snapshot.Message{Bucket: b.ID, Records: []snapshot.Record{{Key: counter}}})
		if err == nil && len(m.Records) != 1 {
			err = snapshot.ErrMalformed
		}
		return err == nil && len(m.Records[0].Values) == 0, err
	}
	return j.everyPart(ctx, b.Name, 0, len(from.Parts), func(ctx context.Context, p int) error {
		return j.restorePart(ctx, b, from.Parts[p], incarnation, lacked, fromTheStart)
	})
}
