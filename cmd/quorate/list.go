package main

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
)

// listPageSize is the number of keys fetched per request.
const listPageSize = 1000

type listPage struct {
	Keys []json.RawMessage `json:"keys"`
	rest.ListStatus
}

type listRow struct {
	Key      string    `json:"key"`
	Key64    string    `json:"key64"`
	ETag     string    `json:"etag"`
	Siblings int       `json:"siblings"`
	Value    []byte    `json:"value"`
	Values   []sibling `json:"values"` // instead of Value, if there are several
}

// listing iterates over a bucket page by page.
type listing struct {
	a               *app
	bucket, prefix  string
	start, end      string
	limit           int // 0 means no limit
	values, reverse bool
	incomplete      bool
	more            bool
}

func newList(a *app) *cobra.Command {
	l := listing{a: a}
	c := &cobra.Command{Use: "list", Short: "List keys in order", Args: cobra.NoArgs,
		Long: `List the keys of a bucket in order, reading one replica of each partition. Raw output has
one key per line. Keys that are not UTF-8 appear as key64:BASE64URL. If a partition cannot
be read, the command reports that the list is incomplete and exits with code 5.`,
		Example: "  quorate list --start 2026-03 --end 2026-04\n  quorate list --prefix log/ --reverse --limit 10",
		RunE: func(c *cobra.Command, _ []string) error {
			if l.limit < 0 {
				return usagef("--limit: %d is negative", l.limit)
			}
			return l.run(c.Context())
		}}
	f := c.Flags()
	f.StringVarP(&l.bucket, "bucket", "b", "default", "bucket")
	f.StringVar(&l.prefix, "prefix", "", "list only keys with this prefix")
	f.StringVar(&l.start, "start", "", "list only keys from this one upwards")
	f.StringVar(&l.end, "end", "", "list only keys below this one")
	f.BoolVar(&l.reverse, "reverse", false, "list the same keys in descending order")
	f.IntVar(&l.limit, "limit", listPageSize, "maximum number of keys; 0 means no limit")
	f.BoolVar(&l.values, "values", false, "include the values")
	a.clientFlags(c, asTable)
	return c
}

func (l *listing) run(ctx context.Context) error {
	a := l.a
	var rows []json.RawMessage
	g := grid{head: []string{"key", "etag"}}
	if l.values {
		g.head = append(g.head, "value")
	}
	err := l.pages(ctx, func(page []json.RawMessage) error {
		switch a.output {
		case asNDJSON:
			return a.lines(items(page))
		case asRaw:
			return rawKeys(a.stdout, page)
		case asJSON:
			rows = append(rows, page...)
			return nil
		}
		return l.fill(&g, page)
	})
	if err != nil {
		return err
	}
	if a.output == asTable || a.output == asJSON {
		doc := map[string]any{"keys": items(rows), "complete": !l.incomplete && !l.more, "partial": l.incomplete, "more": l.more}
		if err := a.show(view{doc: doc, table: g.String}); err != nil {
			return err
		}
	}
	if l.more {
		fmt.Fprintf(a.stderr, "more keys follow; --limit 0 lists all\n")
	}
	if l.incomplete {
		return &coded{exitUnavailable, errors.New("the list is incomplete: at least one partition could not be read")}
	}
	return nil
}

func (l *listing) pages(ctx context.Context, each func([]json.RawMessage) error) error {
	cursor := ""
	for left := l.limit; ; {
		page, err := l.page(ctx, cursor, left)
		if err != nil {
			return err
		}
		l.incomplete = l.incomplete || page.Incomplete()
		if err := each(page.Keys); err != nil {
			return err
		}
		left -= len(page.Keys)
		if page.Cursor == "" || page.Cursor == cursor {
			return nil
		}
		if l.limit > 0 && left <= 0 {
			l.more = true
			return nil
		}
		cursor = page.Cursor
	}
}

func (l *listing) page(ctx context.Context, cursor string, left int) (*listPage, error) {
	size := listPageSize
	if l.limit > 0 {
		size = min(size, left)
	}
	q := url.Values{"limit": {strconv.Itoa(size)}}
	set := func(name, v string) {
		if v != "" {
			q.Set(name, v)
		}
	}
	set("prefix", l.prefix)
	set("cursor", cursor)
	set("start", l.start)
	set("end", l.end)
	if l.reverse {
		q.Set("reverse", "true")
	}
	if l.values {
		q.Set("values", "true")
	}
	var page listPage
	_, err := l.a.read(ctx, rest.Request{Method: http.MethodGet, Path: "/v1/kv/" + url.PathEscape(l.bucket), Query: q,
		Header: http.Header{"Accept": {"application/json"}}}, &page)
	return &page, err
}

func (l *listing) fill(g *grid, page []json.RawMessage) error {
	for _, raw := range page {
		row, err := readRow(raw)
		if err != nil {
			return err
		}
		etag := row.ETag
		if row.Siblings > 1 {
			etag += fmt.Sprintf(" (%d siblings)", row.Siblings)
		}
		if !l.values {
			g.add(row.name(), etag)
			continue
		}
		if len(row.Values) == 0 {
			g.add(row.name(), etag, valueText(row.Value))
		}
		for _, s := range row.Values {
			g.add(row.name(), etag, valueText(s.Value))
		}
	}
	return nil
}

func readRow(raw json.RawMessage) (*listRow, error) {
	var row listRow
	_, err := decode(raw, &row)
	return &row, err
}

func (r *listRow) name() string {
	if r.Key64 != "" {
		return "key64:" + r.Key64
	}
	return r.Key
}

// rawKeys prints one key per line. Keys with control characters are also printed as base64url.
func rawKeys(w io.Writer, page []json.RawMessage) error {
	for _, raw := range page {
		row, err := readRow(raw)
		if err != nil {
			return err
		}
		name := row.name()
		if printable(name) != name {
			name = "key64:" + base64.RawURLEncoding.EncodeToString([]byte(row.Key))
		}
		if _, err := fmt.Fprintln(w, name); err != nil {
			return err
		}
	}
	return nil
}
