package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/node/snapshot"
	"github.com/quoratedb/quorate/node/step"
)

// Contents summarizes a bucket's values.
type Contents struct {
	Values int64  `json:"values"` // siblings and counters; a counter's stripes are not counted
	Root   string `json:"root"`   // a hash of all keys and values, whatever their order and versions
}

// root sums the hashes of values. Values expire while a cluster is read, so it keeps them apart by how long
// they last: tier i holds those with less than 2^i seconds left at the start, and the last tier all others.
// It is safe for concurrent use.
type root struct {
	start time.Time
	mu    sync.Mutex
	tiers [64]tier
}

type tier struct {
	values int64
	sum    [2]uint64
}

func (r *root) tierOf(expiryMS int64) int {
	if expiryMS == 0 {
		return len(r.tiers) - 1
	}
	return bits.Len64(uint64(max(0, expiryMS-r.start.UnixMilli()) / 1000))
}

func (r *root) add(record snapshot.Record) error {
	for i := range record.Values {
		v := &record.Values[i]
		hash := sha256.Sum256(snapshot.AppendRecord(nil, &snapshot.Record{Key: record.Key, Values: record.Values[i : i+1]}))
		r.mu.Lock()
		t := &r.tiers[r.tierOf(v.ExpiryMS)]
		t.sum[0] += binary.BigEndian.Uint64(hash[:])
		t.sum[1] += binary.BigEndian.Uint64(hash[8:])
		if !step.IsStripe(record.Key) {
			t.values++
		}
		r.mu.Unlock()
	}
	return nil
}

// from returns the contents of the tiers from first on.
func (r *root) from(first int) Contents {
	var all tier
	for _, t := range r.tiers[first:] {
		all = tier{all.values + t.values, [2]uint64{all.sum[0] + t.sum[0], all.sum[1] + t.sum[1]}}
	}
	return Contents{all.values, fmt.Sprintf("%016x%016x", all.sum[0], all.sum[1])}
}

// Check reads every file of a bucket of a backup, and returns its contents, including expired values. If parts are
// missing or damaged, the error is Gaps and names them all.
func (j *Job) Check(ctx context.Context, b *Bucket) (Contents, error) {
	r := &root{start: time.Now()}
	err := j.sumBackup(ctx, b, r)
	return r.from(0), err
}

// sumBackup adds b's values to r.
func (j *Job) sumBackup(ctx context.Context, b *Bucket, r *root) error {
	gaps, err := j.everyPart(ctx, b.Name, 0, len(b.Parts), func(ctx context.Context, p int) error {
		if b.Parts[p] == nil {
			return errNotCopied
		}
		err := j.sumPart(ctx, b.Parts[p], r)
		if errors.Is(err, ErrDamaged) {
			return cmp.Or(j.damagedFiles(ctx, b.Parts[p]), err)
		}
		return err
	})
	return cmp.Or(err, gaps.orNil())
}

// sumPart adds a part's values to r. It also checks that the files of keys match them, because the next backup
// relies on that.
func (j *Job) sumPart(ctx context.Context, part *Part, r *root) error {
	data, keys := readPart(j.Store, part, dataSuffix), readPart(j.Store, part, keysSuffix)
	for {
		record, err := data.next(ctx)
		if err != nil {
			return err
		}
		key, err := keys.next(ctx)
		switch {
		case err != nil, record == nil && key == nil:
			return err
		case record == nil || key == nil || !bytes.Equal(record.Key, key.Key) || record.Fingerprint != key.Fingerprint:
			return fmt.Errorf("%w: its files of keys and of data differ", ErrDamaged)
		}
		j.Keys.Add(1)
		_ = r.add(*record) // it cannot fail
	}
}

// damagedFiles returns the errors of all files of a part that cannot be read.
func (j *Job) damagedFiles(ctx context.Context, part *Part) error {
	var all faults
	for _, c := range slices.Concat(part.Layers...) {
		for _, suffix := range []string{dataSuffix, keysSuffix} {
			_, err := readChunk(ctx, j.Store, c, suffix)
			all = append(all, err)
		}
	}
	return all.orNil()
}

// clockMargin is the difference that Verify tolerates between its clock and the cluster's.
const clockMargin = 10 * time.Second

// Verify returns the contents of a bucket in the backup and in the cluster. It leaves out values that may have
// expired while it ran. The error is Gaps if other buckets can still be compared.
func (j *Job) Verify(ctx context.Context, t Target) (inBackup, inCluster Contents, err error) {
	inBackup, inCluster, err = j.bothContents(ctx, t)
	if _, named := errors.AsType[Gaps](err); named || err == nil {
		return inBackup, inCluster, err
	}
	if bucketIsGone(err) || j.canGoOn(ctx, err) {
		err = Gaps{{t.Name, wholeBucket, err}}
	}
	return inBackup, inCluster, err
}

func (j *Job) bothContents(ctx context.Context, t Target) (inBackup, inCluster Contents, err error) {
	src, err := j.source(ctx)
	if err != nil {
		return inBackup, inCluster, err
	}
	b := findBucket(src, t.Name)
	if b == nil {
		return inBackup, inCluster, fmt.Errorf("bucket %s was %w in the cluster", t.Name, ErrNotFound)
	}
	start := time.Now()
	stored, live := &root{start: start}, &root{start: start}
	if _, err := j.eachRecord(ctx, src, b, live.add); err != nil {
		return inBackup, inCluster, err
	}
	first := live.tierOf(time.Now().Add(clockMargin).UnixMilli()) + 1
	err = j.sumBackup(ctx, t.From, stored)
	return stored.from(first), live.from(first), err
}

// eachRecord calls f, concurrently, with the records of a bucket in the cluster. Writes that a strong bucket
// applies meanwhile may be left out. walked reports whether there was any key, even a deleted or expired one
// in an eventual bucket.
func (j *Job) eachRecord(
	ctx context.Context,
	src *snapshot.Source,
	b *snapshot.Bucket,
	f func(snapshot.Record) error,
) (walked bool, err error) {
	var found atomic.Bool
	err = eachPart(ctx, b.Name, 0, src.Partitions, func(ctx context.Context, p int) error {
		call := j.caller(ctx, b.Name)
		c := snapshot.Copy{
			Bucket:    *b,
			Partition: uint32(p),
			Row:       f,
			Log:       func(snapshot.Record) error { return nil },
			Call: func(kind snapshot.Call, m *snapshot.Message) (*snapshot.Message, error) {
				m.Since = step.Cut{} // without the log, a failover cannot void the copy
				reply, err := call(kind, m)
				if err == nil && reply.Walked > 0 {
					found.Store(true)
				}
				return reply, err
			},
		}
		_, err := c.Walk(nil)
		return err
	})
	return found.Load(), err
}
