package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/cmd/quorate/internal/dump"
	"github.com/quoratedb/quorate/protocol"
)

// A batch is sent once it has this many values or bytes. Each client has at most three batches in memory.
const batchValues, batchBytes = 256, 2 << 20

var (
	// ErrSeveralBuckets means that Rules.Bucket would merge buckets.
	ErrSeveralBuckets = errors.New("--bucket needs an input with one bucket; choose one with --from")
	// ErrSomeFailed means that an import has reached the end of its input, but the cluster failed some keys.
	// The error also wraps the first cause.
	ErrSomeFailed = errors.New("some keys failed; the others were imported, and the import can safely be run again")
	// ErrPartialInput means that all of an export was imported, but it says that it lacks keys.
	ErrPartialInput = errors.New("the export lacks keys")
)

// Import writes the keys of a file to a cluster.
//
// It keeps no record of its progress. It reads each key before it writes it, and writes only what is
// missing, so retrying a step and repeating a whole import are safe for the same reason.
type Import struct {
	Rules
	Clients []*client.Client // each sends one request at a time
	Timeout time.Duration    // of one request of theirs; patience with a failing step is a multiple of it
	DryRun  bool
	// Checked is called for each key while a file is checked, before anything is written.
	Checked func()
	// Done is called for each selected key, by one goroutine at a time. An error stops the import.
	Done func(bucket, key string, fate Fate) error
	// Created is called for each bucket that is created, or would be.
	Created func(bucket string)
	// Noted is called with what the user should know although it is no error.
	Noted func(note string)

	buckets map[string]*target // by their names in the input
	deleted map[string]bool    // buckets of the input that were deleted while they were exported
	gaps    []string           // what the input says that it lacks
	size    clusterSize        // zero until it is needed
	outages outages

	mu        sync.Mutex // for Done and firstFail
	firstFail error
}

// target is a bucket to write to.
type target struct {
	bucket
	missing bool  // it has yet to be created
	failed  error // why it cannot be used
}

// batch holds different keys of one bucket.
type batch struct {
	to            *target
	records       []dump.Record
	values, bytes int
}

// Run imports in. If in is a regular file, Run first reads all of it, and changes nothing if it is damaged or
// a bucket is missing. A pipe is imported as it arrives.
func (m *Import) Run(ctx context.Context, in io.Reader) error {
	m.buckets = map[string]*target{}
	m.deleted = map[string]bool{}
	file, section := regular(in)
	if file != nil {
		if err := m.check(ctx, section(), file); err != nil {
			return fmt.Errorf("%w; nothing was written", err)
		}
		in = section()
	}
	// If reading fails, the writers still finish their requests, so that no outcome is left unknown.
	writers, writing := errgroup.WithContext(ctx)
	queues := make([]chan *batch, len(m.Clients))
	for i, c := range m.Clients {
		queues[i] = make(chan *batch, 1)
		writers.Go(func() error { return (&writer{Import: m, client: c}).run(writing, queues[i]) })
	}
	err := m.distribute(writing, in, file, queues)
	for _, q := range queues {
		close(q)
	}
	if err = cmp.Or(writers.Wait(), err); err != nil {
		return err
	}
	return m.shortfall()
}

// shortfall returns what is wrong with an import that has reached the end of its input.
func (m *Import) shortfall() error {
	errs := []error{m.checkFrom()}
	if m.firstFail != nil {
		errs = append(errs, fmt.Errorf("%w: %w", ErrSomeFailed, m.firstFail))
	}
	if len(m.gaps) > 0 {
		errs = append(errs, fmt.Errorf("%w: %s", ErrPartialInput, strings.Join(m.gaps, "; ")))
	}
	return errors.Join(errs...)
}

// failure returns the fate of a key that was given up because of err.
func (m *Import) failure(err error) Fate {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.firstFail = cmp.Or(m.firstFail, err)
	if code := connect.Code(err); code != "" {
		return Fate("failed: " + code)
	}
	return "failed"
}

// regular returns in if it is a regular file, and a function that reads it anew from its current position.
func regular(in io.Reader) (*os.File, func() io.Reader) {
	f, ok := in.(*os.File)
	if !ok {
		return nil, nil
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return nil, nil
	}
	start, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil, nil
	}
	return f, func() io.Reader { return io.NewSectionReader(f, start, info.Size()-start) }
}

func (m *Import) check(ctx context.Context, in io.Reader, file *os.File) error {
	err := m.read(ctx, in, file, func(rec dump.Record, _ *target) error {
		if rec.IsKey() {
			m.Checked()
		}
		if rec.Gap != nil && rec.Gap.Deleted && !slices.Contains(m.From, rec.Bucket) {
			m.deleted[rec.Bucket] = true
			m.Noted(fmt.Sprintf("bucket %q is skipped: it was deleted during the export, which has only some of its keys", rec.Bucket))
		}
		return nil
	})
	return cmp.Or(err, m.checkFrom())
}

// checkFrom catches a misspelled --from, which would otherwise import nothing and succeed.
func (m *Import) checkFrom() error {
	for _, name := range m.From {
		if m.buckets[name] == nil {
			return fmt.Errorf("--from: the input has nothing to import from %q", name)
		}
	}
	return nil
}

// read calls each for the selected records. Notes and gaps have no target.
func (m *Import) read(ctx context.Context, in io.Reader, file *os.File, each func(dump.Record, *target) error) error {
	return dump.Read(in, file, func(rec dump.Record) error {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case rec.Note != "":
			return each(rec, nil)
		case !m.selects(&rec) || m.deleted[rec.Bucket]:
			return nil
		case rec.Gap != nil:
			return each(rec, nil)
		}
		to, err := m.target(ctx, &rec)
		if err != nil {
			return err
		}
		return each(rec, to)
	})
}

// target returns the bucket for a record. It may be missing only if the input describes it.
func (m *Import) target(ctx context.Context, rec *dump.Record) (*target, error) {
	if t := m.buckets[rec.Bucket]; t != nil {
		return t, nil
	}
	if m.Bucket != "" && len(m.buckets) > 0 {
		return nil, fmt.Errorf("found a second bucket, %q: %w", rec.Bucket, ErrSeveralBuckets)
	}
	name := cmp.Or(m.Bucket, rec.Bucket)
	switch b, err := getBucket(ctx, m.Clients[0], name); {
	case err == nil:
		m.buckets[rec.Bucket] = &target{bucket: *b}
	case hasCode(err, protocol.PermissionDenied):
		m.buckets[rec.Bucket] = &target{bucket: bucket{Name: name}, failed: err}
	case !hasCode(err, protocol.BucketNotFound):
		return nil, err
	case rec.Properties == nil:
		return nil, fmt.Errorf("%w; create it, or choose other buckets with --from and --bucket", err)
	default:
		m.buckets[rec.Bucket] = &target{bucket: bucket{name, *rec.Properties}, missing: true}
	}
	return m.buckets[rec.Bucket], nil
}

// distribute sorts the input into batches. A key always goes to the same writer, and never twice into one
// batch, so a key that the input repeats is written in order.
func (m *Import) distribute(ctx context.Context, in io.Reader, file *os.File, queues []chan *batch) error {
	open, seed := make([]batch, len(queues)), maphash.MakeSeed()
	send := func(i int) {
		if b := open[i]; len(b.records) > 0 {
			select {
			case queues[i] <- &b:
			case <-ctx.Done():
			}
		}
		open[i] = batch{}
	}
	err := m.read(ctx, in, file, func(rec dump.Record, to *target) error {
		if !rec.IsKey() {
			return m.heed(ctx, &rec, to)
		}
		if to.failed != nil {
			return m.done(to, rec.Key, m.failure(to.failed))
		}
		if fate := m.adapt(&rec, &to.bucket, time.Now().UnixMilli()); fate != undecided {
			return m.done(to, rec.Key, fate)
		}
		i := int(maphash.String(seed, rec.Key) % uint64(len(queues)))
		if !open[i].takes(to, rec.Key) {
			send(i)
		}
		open[i].add(to, rec)
		return nil
	})
	if err != nil {
		return err
	}
	for i := range open {
		send(i)
	}
	return ctx.Err()
}

// heed acts on a record that is not a key.
func (m *Import) heed(ctx context.Context, rec *dump.Record, to *target) error {
	switch {
	case rec.Note != "":
		m.Noted(rec.Note)
		return nil
	case rec.Gap != nil:
		m.gaps = append(m.gaps, fmt.Sprintf("bucket %q: %s", rec.Bucket, rec.Gap.Reason))
		return nil
	case to.missing && to.failed == nil:
		if err := m.create(ctx, to); err != nil {
			return err
		}
	}
	if to.failed != nil {
		m.failure(to.failed) // even if the bucket has no keys
	}
	return nil
}

func (b *batch) takes(to *target, key string) bool {
	return b.to == to && b.values < batchValues && b.bytes < batchBytes &&
		!slices.ContainsFunc(b.records, func(r dump.Record) bool { return r.Key == key })
}

func (b *batch) add(to *target, rec dump.Record) {
	b.to = to
	b.records = append(b.records, rec)
	b.values += max(1, len(rec.Values))
	for _, v := range rec.Values {
		b.bytes += len(v.Data)
	}
}

func (m *Import) done(to *target, key string, fate Fate) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.Done(to.Name, key, fate)
}
