package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

// listPageSize is the number of keys fetched per request.
const listPageSize = 1000

type listPage = client.Document[protocol.ListPage]

// listing iterates over a bucket page by page.
type listing struct {
	a          *app
	bucket     string
	options    client.ListOptions
	incomplete bool // a partition could not be read
	more       bool // the limit has cut the listing short
}

func newList(a *app) *cobra.Command {
	l := listing{a: a}
	c := &cobra.Command{
		Use:   "list",
		Short: "List keys in order",
		Args:  cobra.NoArgs,
		Long: `List the keys of a bucket in order, reading one replica of each partition. Raw output has
one key per line. Keys that are not UTF-8 appear as key64:BASE64URL. If a partition cannot
be read, the command reports that the list is incomplete and exits with code 5.`,
		Example: "  quorate list --start 2026-03 --end 2026-04\n  quorate list --prefix log/ --reverse --limit 10",
		RunE: func(c *cobra.Command, _ []string) error {
			if l.options.Limit < 0 {
				return usagef("--limit: %d is negative", l.options.Limit)
			}
			return a.withClient(c.Context(), l.run)
		},
	}
	f := c.Flags()
	f.StringVarP(&l.bucket, "bucket", "b", "default", "bucket")
	f.StringVar(&l.options.Prefix, "prefix", "", "list only keys with this prefix")
	f.StringVar(&l.options.Start, "start", "", "list only keys from this one upwards")
	f.StringVar(&l.options.End, "end", "", "list only keys below this one")
	f.BoolVar(&l.options.Reverse, "reverse", false, "list the same keys in descending order")
	f.IntVar(&l.options.Limit, "limit", listPageSize, "maximum number of keys; 0 means no limit")
	f.BoolVar(&l.options.Values, "values", false, "include the values")
	a.clientFlags(c, asTable)
	return c
}

func (l *listing) run(ctx context.Context, c *client.Client) error {
	a := l.a
	rows := []any{}
	g := grid{head: []string{"key", "etag"}}
	if l.options.Values {
		g.head = append(g.head, "value")
	}
	err := l.pages(ctx, c.Bucket(l.bucket), func(page *listPage) error {
		switch a.output {
		case asNDJSON:
			return a.lines(rowsAt(page.JSON, "keys"))
		case asRaw:
			return rawKeys(a.stdout, page.Body.Keys)
		case asJSON:
			rows = append(rows, rowsAt(page.JSON, "keys")...)
			return nil
		}
		l.fill(&g, page.Body.Keys)
		return nil
	})
	if err != nil {
		return err
	}
	if a.output == asTable || a.output == asJSON {
		doc := map[string]any{"keys": rows, "complete": !l.incomplete && !l.more, "partial": l.incomplete, "more": l.more}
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

func (l *listing) pages(ctx context.Context, b *client.Bucket, each func(*listPage) error) error {
	options := l.options
	options.PageSize = listPageSize
	cursor := ""
	for {
		page, err := b.ListPage(ctx, options, cursor)
		if err != nil {
			return err
		}
		l.incomplete = l.incomplete || page.Body.Incomplete()
		if err := each(page); err != nil {
			return err
		}
		if page.Body.Cursor == "" || page.Body.Cursor == cursor {
			return nil
		}
		cursor = page.Body.Cursor
		if options.Limit == 0 {
			continue
		}
		options.Limit -= len(page.Body.Keys)
		if options.Limit <= 0 {
			l.more = true
			return nil
		}
	}
}

func (l *listing) fill(g *grid, entries []protocol.ListEntry) {
	for _, e := range entries {
		name := keyText(orEmpty(e.Key), e.Key64)
		etag := e.ETag
		if e.Siblings > 1 {
			etag += fmt.Sprintf(" (%d siblings)", e.Siblings)
		}
		if !l.options.Values {
			g.add(name, etag)
			continue
		}
		if len(e.Values) == 0 {
			g.add(name, etag, valueText(e.Value))
		}
		for _, s := range e.Values {
			g.add(name, etag, valueText(s.Value))
		}
	}
}

// keyText shows a key that a document gives either as text or in base64url.
func keyText(key, key64 string) string {
	if key64 != "" {
		return "key64:" + key64
	}
	return key
}

// rawKeys prints one key per line. Keys with control characters are also printed as base64url.
func rawKeys(w io.Writer, entries []protocol.ListEntry) error {
	for _, e := range entries {
		name := keyText(orEmpty(e.Key), e.Key64)
		if printable(name) != name {
			name = "key64:" + base64.RawURLEncoding.EncodeToString([]byte(orEmpty(e.Key)))
		}
		if _, err := fmt.Fprintln(w, name); err != nil {
			return err
		}
	}
	return nil
}
