package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/quoratedb/quorate/cmd/quorate/internal/dump"
	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
	"github.com/quoratedb/quorate/node/core"
)

// ErrIncomplete means that an export stopped because keys would have been missing.
var ErrIncomplete = errors.New("at least one partition could not be read, so the export is incomplete")

// Export writes buckets as NDJSON. It holds one page of a listing at a time.
type Export struct {
	Client  *rest.Client
	Buckets []string // none means all
	Prefix  string
	// Progress is called after each page with the number of keys so far.
	Progress func(keys int64)

	keys int64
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

// Run writes the export and returns the number of keys. After an error, the output lacks its last line.
func (e *Export) Run(ctx context.Context, out io.Writer) (keys int64, err error) {
	buckets, err := e.buckets(ctx)
	if err != nil {
		return 0, err
	}
	w := dump.NewWriter(out)
	for _, b := range buckets {
		if err := e.bucket(ctx, w, b); err != nil {
			return e.keys, fmt.Errorf("bucket %q: %w", b.Name, err)
		}
	}
	return e.keys, w.End()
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

func (e *Export) bucket(ctx context.Context, w *dump.Writer, b *bucket) error {
	properties := b.Properties
	if b.strong() { // the others follow from the cluster
		properties = dump.Properties{Mode: b.Mode, Tags: b.Tags}
	}
	if err := w.Write(dump.Record{Bucket: b.Name, Properties: &properties}); err != nil {
		return err
	}
	for cursor, limit := "", core.MaxListLimit; ; {
		p, err := e.page(ctx, b, cursor, limit)
		if errors.Is(err, rest.ErrTooLong) && limit > 1 {
			limit = max(1, min(limit/4, 4))
			continue
		}
		if err != nil {
			return err
		}
		if err := e.write(w, b, p.Keys); err != nil || p.Cursor == "" {
			return err
		}
		cursor, limit = p.Cursor, min(2*limit, core.MaxListLimit)
	}
}

// page returns a complete page.
func (e *Export) page(ctx context.Context, b *bucket, cursor string, limit int) (p page, err error) {
	q := url.Values{"values": {"true"}, "limit": {strconv.Itoa(limit)}}
	if e.Prefix != "" {
		q.Set("prefix", e.Prefix)
	}
	if cursor != "" {
		q.Set("cursor", cursor)
	}
	err = retry(ctx, e.Client, func() error {
		p = page{}
		reply, err := call(ctx, e.Client, rest.Request{Method: http.MethodGet, Path: b.path(), Query: q}, &p)
		switch {
		case err != nil:
			return err
		case p.Incomplete():
			return ErrIncomplete
		case p.NowMS == 0:
			return fmt.Errorf("%s is too old to list expiry times and counters; export through an upgraded node", reply.Node)
		}
		return nil
	})
	return p, err
}

func (e *Export) write(w *dump.Writer, b *bucket, rows []row) error {
	for _, r := range rows {
		key, err := r.Decode()
		if err != nil {
			return err
		}
		rec := dump.Record{Bucket: b.Name, Key: key, Values: r.Values, ETag: r.ETag, Context: r.Context}
		if r.Counter {
			n, err := strconv.ParseInt(string(r.Data), 10, 64)
			if err != nil {
				return fmt.Errorf("the counter %q exceeds 64 bits; bring it back into range or delete it", key)
			}
			rec.Counter = &dump.Counter{Value: n, Stripes: r.Stripes, ExpiresMS: r.ExpiresMS}
		} else if r.Values == nil {
			rec.Values = []dump.Value{r.Value}
		}
		if err := w.Write(rec); err != nil {
			return err
		}
		e.keys++
	}
	e.Progress(e.keys)
	return nil
}
