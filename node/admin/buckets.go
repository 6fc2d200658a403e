package admin

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// Buckets lists, creates, changes and deletes buckets.
type Buckets struct {
	ring *ringAccess
}

// List returns the buckets whose names are visible to the caller.
func (b *Buckets) List(visible func(name string) bool) (*protocol.BucketList, error) {
	ring, err := b.ring.known()
	if err != nil {
		return nil, err
	}
	list := &protocol.BucketList{Buckets: []protocol.Bucket{}}
	for _, bucket := range ring.Buckets {
		if visible(bucket.Name) {
			list.Buckets = append(list.Buckets, *describeWithProgress(ring.State, &bucket))
		}
	}
	slices.SortFunc(list.Buckets, func(x, y protocol.Bucket) int { return strings.Compare(x.Name, y.Name) })
	return list, nil
}

// Get describes one bucket, as this node's copy of the ring has it.
func (b *Buckets) Get(name string) (*protocol.Bucket, error) {
	bucket, ring, err := b.find(name)
	if err != nil {
		return nil, err
	}
	return describeWithProgress(ring.State, bucket), nil
}

// Create creates a bucket. If one with the same name and settings exists, it succeeds with created false.
func (b *Buckets) Create(
	ctx context.Context, timeout time.Duration, settings *protocol.BucketSettings,
) (doc *protocol.Bucket, created bool, err error) {
	ring, err := b.ring.known()
	if err != nil {
		return nil, false, err
	}
	bucket, err := newBucket(settings, ring.Replicas)
	if err != nil {
		return nil, false, err
	}
	state, err := b.ring.edit(timeout).commit(ctx, hashring.Command{Kind: hashring.KindCreateBucket, CreateBucket: bucket})
	switch {
	case errors.Is(err, hashring.ErrSame):
		return describeBucket(bucket), false, nil
	case err != nil:
		return nil, false, commandError(err)
	}
	return describeBucket(new(state.Buckets[bucket.Name])), true, nil
}

// Update changes the settings that are given. A change of n goes on in the background; see protocol.Bucket.Resizing.
func (b *Buckets) Update(
	ctx context.Context, timeout time.Duration, name string, settings *protocol.BucketSettings,
) (*protocol.Bucket, error) {
	bucket, ring, err := b.find(name)
	if err != nil {
		return nil, err
	}
	update, err := newUpdate(settings, bucket, ring)
	if err != nil {
		return nil, err
	}
	state, err := b.ring.edit(timeout).commit(ctx, hashring.Command{Kind: hashring.KindUpdateBucket, UpdateBucket: update})
	switch {
	case errors.Is(err, hashring.ErrSame):
		return b.Get(name)
	case errors.Is(err, hashring.ErrUnsettled):
		return nil, conflictError(err)
	case err != nil:
		return nil, commandError(err)
	}
	return describeWithProgress(state, new(state.Buckets[name])), nil
}

// Delete removes a bucket. The nodes drop its keys in the background.
func (b *Buckets) Delete(ctx context.Context, timeout time.Duration, name string) error {
	cmd := hashring.Command{Kind: hashring.KindDeleteBucket, DeleteBucket: &hashring.DeleteBucket{Name: name}}
	if _, err := b.ring.edit(timeout).commit(ctx, cmd); err != nil {
		return commandError(err)
	}
	return nil
}

func (b *Buckets) find(name string) (*hashring.Bucket, *hashring.Ring, error) {
	ring, err := b.ring.known()
	if err != nil {
		return nil, nil, err
	}
	bucket, ok := ring.Bucket(name)
	if !ok {
		return nil, nil, refuse(protocol.BucketNotFound, "there is no bucket %s", name)
	}
	return bucket, ring, nil
}

// describeWithProgress is describeBucket plus the progress of a change of n.
func describeWithProgress(state *hashring.State, bucket *hashring.Bucket) *protocol.Bucket {
	doc := describeBucket(bucket)
	if state.Resizing == bucket.ID {
		doc.Resizing = state.ResizeLeft()
	}
	return doc
}

func describeBucket(bucket *hashring.Bucket) *protocol.Bucket {
	conflict := bucket.Conflict
	if bucket.Mode == hashring.Strong { // it has no concurrent writes to merge, so it shows the default
		conflict = hashring.Siblings
	}
	return &protocol.Bucket{
		Name:     bucket.Name,
		Mode:     string(bucket.Mode),
		Conflict: string(conflict),
		N:        bucket.N,
		R:        bucket.R,
		W:        bucket.W,
		Sloppy:   bucket.Sloppy,
		TTLMS:    bucket.TTL.Milliseconds(),
		CacheMS:  bucket.Cache.Milliseconds(),
		Tags:     bucket.Tags,
		Restore:  protocol.BucketRestore(bucket.Restore),
	}
}
