package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"iter"
	"net/url"
	"strconv"

	"github.com/quoratedb/quorate/protocol"
)

// ListOptions selects the keys that List returns. The zero value selects the whole bucket.
type ListOptions struct {
	Prefix string // only keys with this prefix
	Start  string // only keys from this one upwards
	End    string // only keys below this one; empty means no limit
	// Reverse returns the same keys in descending order.
	Reverse bool
	Values  bool // include values
	// Limit is the maximum number of keys; 0 means no limit.
	Limit int
	// PageSize is the number of keys per request, at most 1,000. The default is 1,000, or 100 with Values.
	PageSize int
}

// Item is one key of a listing.
type Item struct {
	Key         string
	ETag        ETag
	ContentType string // of the newest sibling
	Siblings    int    // number of values, usually 1
	// Stripes is above 0 for a striped counter, if values were asked for. A watch then has no Data, because
	// the sum is spread over other keys: read it with Counter.
	Stripes int

	// The remaining fields are set only if values were asked for.
	Data    []byte  // the value; of several siblings, the newest
	Context Context // in an eventual bucket, the context to write with; empty if there is a Conflict
	// Conflict holds the siblings and their context if there are several, and is nil otherwise.
	Conflict *SiblingsError
}

// listMax bounds a page. It fits 16 values of the maximum size in base64; a page has more values only if
// they are small.
const listMax = 128 << 20

// List iterates over a bucket's keys in byte order. It reads one replica of each partition, so it may miss
// a recent write. If a partition could not be read, keys are missing and List ends with ErrIncomplete.
//
// With Values, a key that has siblings is yielded together with a *SiblingsError, and the caller may go on.
// Every other error ends the iteration.
func (b *Bucket) List(ctx context.Context, o ListOptions) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		left := o.Limit
		cursor := ""
		complete := true
		for {
			page, f := b.page(ctx, &o, left, cursor)
			if f != nil {
				yield(Item{}, f)
				return
			}
			endsIncomplete := page.Complete != nil && !*page.Complete
			if page.Partial || endsIncomplete {
				complete = false
			}
			for i := range page.Keys {
				item, err := itemOf(&page.Keys[i])
				if err != nil {
					yield(Item{}, err)
					return
				}
				if item.Conflict != nil {
					item.Conflict.cause.Bucket = b.name
					err = item.Conflict
				}
				if !yield(item, err) {
					return
				}
			}
			left -= len(page.Keys)
			cursor = page.Cursor
			if cursor == "" || o.Limit > 0 && left <= 0 {
				break
			}
		}
		if !complete {
			yield(Item{}, ErrIncomplete)
		}
	}
}

// pagePath returns the path and query of a page. left is what remains of o.Limit.
func (b *Bucket) pagePath(o *ListOptions, left int, cursor string) string {
	size := o.PageSize
	if size <= 0 || size > chunkMax {
		size = chunkMax
		if o.Values {
			size = 100
		}
	}
	if o.Limit > 0 {
		size = min(size, left)
	}
	q := url.Values{"limit": {strconv.Itoa(size)}}
	set := func(name, v string) {
		if v != "" {
			q.Set(name, v)
		}
	}
	set("prefix", o.Prefix)
	set("start", o.Start)
	set("end", o.End)
	set("cursor", cursor)
	if o.Reverse {
		q.Set("reverse", "true")
	}
	if o.Values {
		q.Set("values", "true")
	}
	return "/v1/kv/" + escape(b.name) + "?" + q.Encode()
}

func (b *Bucket) page(ctx context.Context, o *ListOptions, left int, cursor string) (*protocol.ListPage, *Error) {
	var page *protocol.ListPage
	k := &call{req: protocol.Request{Op: protocol.OpRead, Bucket: b.name}}
	path := b.pagePath(o, left, cursor)
	k.exchange = b.c.web.exchange(&webRequest{method: "GET", path: path, limit: listMax}, func(body []byte) error {
		page = new(protocol.ListPage)
		if err := json.Unmarshal(body, page); err != nil {
			return err
		}
		if page.Cursor == "" && page.Complete == nil {
			return errors.New("a page has neither a cursor nor the mark of the last page")
		}
		return nil
	})
	if f := b.c.run(ctx, k); f != nil {
		return nil, f
	}
	return page, nil
}

func itemOf(row *protocol.ListEntry) (Item, error) {
	item := Item{
		ETag:        ETag(row.ETag),
		ContentType: row.ContentType,
		Siblings:    max(row.Siblings, 1),
		Data:        row.Value,
		Context:     Context(row.Context),
		Stripes:     int(row.Stripes),
	}
	if len(row.Values) > 0 {
		item.Conflict = newSiblingsError(protocol.OpRead, "", len(row.Values))
		item.Conflict.Siblings = siblingList(row.Values)
		item.Conflict.Context = item.Context
		item.Conflict.ETag = item.ETag
		item.Data = item.Conflict.Siblings[0].Data
		item.Context = ""
	}
	if row.Key != nil {
		item.Key = *row.Key
		return item, nil
	}
	key, err := base64.RawURLEncoding.DecodeString(row.Key64)
	if err != nil || len(key) == 0 {
		return Item{}, badAnswer("listing entry without a key")
	}
	item.Key = string(key)
	return item, nil
}
