package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/dump"
	"github.com/quoratedb/quorate/protocol"
)

var (
	// ErrIncomplete means that an export lacks keys. It has its last line, which says so, and can be imported.
	// The error names the buckets and wraps the causes.
	ErrIncomplete = errors.New("the export is incomplete")

	errPartialPage = errors.New("at least one partition could not be read")
)

// Export writes buckets as NDJSON. It holds one page of a listing at a time.
type Export struct {
	Client  *client.Client
	Timeout time.Duration // of one request of Client; patience with a failing step is a multiple of it
	Buckets []string      // none means all
	Prefix  string
	// Progress is called after each page with the number of keys so far.
	Progress func(keys int64)

	// Deleted is set by Run to the buckets that were deleted while it ran. A bucket that Buckets names is a gap instead.
	Deleted []string

	keys    int64
	outages outages
}

// Run writes the export and returns the number of keys. It goes on after a bucket or a partition has failed,
// and then returns ErrIncomplete. After any other error, the output is unusable.
func (e *Export) Run(ctx context.Context, out io.Writer) (keys int64, err error) {
	buckets, err := e.buckets(ctx)
	if err != nil {
		return 0, err
	}
	w := dump.NewWriter(out)
	var gaps []dump.Gap
	var causes []error
	var hopeless error // once set, the remaining buckets are not tried
	for _, b := range buckets {
		missing := hopeless
		if missing == nil {
			missing, err = e.bucket(ctx, w, b)
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return e.keys, err
		}
		switch {
		case missing == nil:
		case hasCode(missing, protocol.BucketNotFound) && len(e.Buckets) == 0:
			e.Deleted = append(e.Deleted, b.Name)
			gaps = append(gaps, dump.Gap{Bucket: b.Name, Reason: "it was deleted during the export", Deleted: true})
		default:
			gaps = append(gaps, dump.Gap{Bucket: b.Name, Reason: missing.Error()})
			causes = append(causes, fmt.Errorf("bucket %q: %w", b.Name, missing))
		}
		if endsAll(ctx, missing) {
			hopeless = missing
		}
	}
	if err := w.End(gaps...); err != nil || len(causes) == 0 {
		return e.keys, err
	}
	return e.keys, fmt.Errorf("%w: %w", ErrIncomplete, errors.Join(causes...))
}

func (e *Export) buckets(ctx context.Context) (buckets []*bucket, err error) {
	if len(e.Buckets) == 0 {
		list, err := e.Client.Admin().Buckets(ctx)
		if err != nil {
			return nil, err
		}
		for i := range list.Body.Buckets {
			buckets = append(buckets, bucketOf(&list.Body.Buckets[i]))
		}
	}
	for _, name := range e.Buckets {
		b, err := getBucket(ctx, e.Client, name)
		if err != nil {
			return nil, err
		}
		buckets = append(buckets, b)
	}
	return buckets, nil
}

// bucket writes what it can read of a bucket. missing says why that is not everything, and err is the
// output's error.
func (e *Export) bucket(ctx context.Context, w *dump.Writer, b *bucket) (missing, err error) {
	properties := b.Properties
	if b.strong() { // the others follow from the cluster
		properties = dump.Properties{Mode: b.Mode, Tags: b.Tags, TTLMS: b.TTLMS}
	}
	if err := w.Write(dump.Record{Bucket: b.Name, Properties: &properties}); err != nil {
		return nil, err
	}
	at := position{limit: protocol.MaxListLimit}
	for {
		p, failed := e.page(ctx, b, &at)
		if failed != nil && !errors.Is(failed, errPartialPage) {
			return failed, nil
		}
		missing = cmp.Or(missing, failed)
		for i := range p.Keys {
			rec, unfit := recordOf(b.Name, &p.Keys[i])
			if unfit != nil {
				missing = cmp.Or(missing, unfit)
				continue
			}
			if err := w.Write(rec); err != nil {
				return nil, err
			}
			e.keys++
		}
		e.Progress(e.keys)
		if p.Cursor == "" || p.Cursor == at.cursor {
			return missing, nil
		}
		at.cursor = p.Cursor
		at.limit = min(at.limit+at.limit/4+1, protocol.MaxListLimit)
	}
}

// position is the next page of a listing.
type position struct {
	cursor string
	limit  int // keys
}

// page returns the page at a position, and lowers at.limit if pages of that size do not get through. With
// errPartialPage, it returns the keys of the partitions that could be read.
func (e *Export) page(ctx context.Context, b *bucket, at *position) (p protocol.ListPage, err error) {
	err = e.outages.retry(ctx, e.Timeout, b.Name, func() (err error) {
		p, err = e.fetch(ctx, b, at)
		for errors.Is(err, client.ErrTooLong) && at.limit > 1 {
			at.limit = max(1, min(at.limit/4, 4))
			p, err = e.fetch(ctx, b, at)
		}
		if unanswered(err) { // a proxy's limit or a slow link may have cut the reply off
			at.limit = max(1, at.limit/4)
		}
		return err
	})
	return p, err
}

func (e *Export) fetch(ctx context.Context, b *bucket, at *position) (protocol.ListPage, error) {
	options := client.ListOptions{Prefix: e.Prefix, Values: true, PageSize: at.limit}
	doc, err := e.Client.Bucket(b.Name).ListPage(ctx, options, at.cursor)
	if err != nil {
		return protocol.ListPage{}, err
	}
	p := doc.Body
	switch {
	case p.Incomplete():
		return p, errPartialPage
	case p.Cursor == at.cursor && p.Cursor != "", p.Cursor == "" && p.Complete == nil:
		return p, fmt.Errorf("%s sent a page that neither ends the listing nor continues it", doc.Node)
	}
	return p, nil
}

// recordOf converts a key of a listing, unless an export cannot hold it.
func recordOf(bucket string, r *protocol.ListEntry) (dump.Record, error) {
	name := dump.Name{Key64: r.Key64}
	if r.Key != nil {
		name.Key = *r.Key
	}
	key, err := name.Decode()
	if err != nil {
		return dump.Record{}, err
	}
	rec := dump.Record{Bucket: bucket, Key: key, Values: valuesOf(r.Values), ETag: r.ETag, Context: r.Context}
	if r.Counter {
		n, err := strconv.ParseInt(string(r.Value), 10, 64)
		if err != nil {
			return rec, fmt.Errorf("the counter %q exceeds 64 bits; bring it back into range or delete it", key)
		}
		rec.Counter = &dump.Counter{Value: n, Stripes: r.Stripes, ExpiresMS: r.ExpiresMS}
	} else if r.Values == nil {
		rec.Values = []dump.Value{{Data: r.Value, ContentType: r.ContentType, ExpiresMS: r.ExpiresMS}}
	}
	return rec, nil
}
