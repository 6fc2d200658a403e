package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/quoratedb/quorate/cmd/quorate/internal/dump"
	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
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
	Client  *rest.Client
	Buckets []string // none means all
	Prefix  string
	// Progress is called after each page with the number of keys so far.
	Progress func(keys int64)

	// Deleted is set by Run to the buckets that were deleted while it ran. A bucket that Buckets names is a gap instead.
	Deleted []string

	keys    int64
	outages outages
}

type page struct {
	Keys []row `json:"keys"`
	rest.ListStatus
	NowMS int64 `json:"now_ms"`
}

type row struct {
	dump.Name
	dump.Value
	Values  []dump.Value `json:"values"`
	Counter bool         `json:"counter"`
	Stripes uint8        `json:"stripes"`
	ETag    string       `json:"etag"`
	Context string       `json:"context"`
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
		case hasCode(missing, "bucket_not_found") && len(e.Buckets) == 0:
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

func (e *Export) buckets(ctx context.Context) ([]*bucket, error) {
	var list struct{ Buckets []*bucket }
	if len(e.Buckets) == 0 {
		_, err := call(ctx, e.Client, rest.Request{Method: http.MethodGet, Path: "/v1/buckets"}, &list)
		return list.Buckets, err
	}
	for _, name := range e.Buckets {
		b, err := getBucket(ctx, e.Client, name)
		if err != nil {
			return nil, err
		}
		list.Buckets = append(list.Buckets, b)
	}
	return list.Buckets, nil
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
			rec, unfit := p.Keys[i].record(b.Name)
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
func (e *Export) page(ctx context.Context, b *bucket, at *position) (p page, err error) {
	err = e.outages.retry(ctx, e.Client, b.Name, func() (err error) {
		p, err = e.fetch(ctx, b, at)
		for errors.Is(err, rest.ErrTooLong) && at.limit > 1 {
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

func (e *Export) fetch(ctx context.Context, b *bucket, at *position) (p page, err error) {
	q := url.Values{"values": {"true"}, "limit": {strconv.Itoa(at.limit)}}
	if e.Prefix != "" {
		q.Set("prefix", e.Prefix)
	}
	if at.cursor != "" {
		q.Set("cursor", at.cursor)
	}
	reply, err := call(ctx, e.Client, rest.Request{Method: http.MethodGet, Path: b.path(), Query: q}, &p)
	switch {
	case err != nil:
		return p, err
	case p.Incomplete():
		return p, errPartialPage
	case p.NowMS == 0:
		return p, fmt.Errorf("%s is too old to list expiry times and counters; export through an upgraded node", reply.Node)
	case p.Cursor == at.cursor && p.Cursor != "", p.Cursor == "" && p.Complete == nil:
		return p, fmt.Errorf("%s sent a page that neither ends the listing nor continues it", reply.Node)
	}
	return p, nil
}

// record converts a row, unless an export cannot hold it.
func (r *row) record(bucket string) (dump.Record, error) {
	key, err := r.Decode()
	if err != nil {
		return dump.Record{}, err
	}
	rec := dump.Record{Bucket: bucket, Key: key, Values: r.Values, ETag: r.ETag, Context: r.Context}
	if r.Counter {
		n, err := strconv.ParseInt(string(r.Data), 10, 64)
		if err != nil {
			return rec, fmt.Errorf("the counter %q exceeds 64 bits; bring it back into range or delete it", key)
		}
		rec.Counter = &dump.Counter{Value: n, Stripes: r.Stripes, ExpiresMS: r.ExpiresMS}
	} else if r.Values == nil {
		rec.Values = []dump.Value{r.Value}
	}
	return rec, nil
}
