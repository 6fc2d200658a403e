package main

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
)

// watching prints the events of a watch.
type watching struct {
	a       *app
	bucket  string
	options client.WatchOptions

	// What was last said about the watch's health.
	unavailable  int
	disconnected bool
}

// watchLine is an event as JSON.
type watchLine struct {
	Event       client.EventKind `json:"event"`
	Key         string           `json:"key,omitempty"`
	Key64       string           `json:"key64,omitempty"`
	ETag        client.ETag      `json:"etag,omitempty"`
	ContentType string           `json:"content_type,omitempty"`
	ExpiresMS   int64            `json:"expires_ms,omitempty"`
	Value       []byte           `json:"value,omitzero"`
	Values      [][]byte         `json:"values,omitempty"` // siblings
	Cursor      string           `json:"cursor,omitempty"`
	Unavailable int              `json:"unavailable,omitempty"`
}

func newWatch(a *app) *cobra.Command {
	w := watching{a: a}
	c := &cobra.Command{
		Use:   "watch",
		Short: "Print changes as they happen",
		Args:  cobra.NoArgs,
		Long: `Print the changes of a bucket's keys until interrupted, one per line. The command continues at
another node if one fails or is cut off, and waits if none can serve it. It says on standard error
when changes are held up. "reset" means that changes were missed. JSON output has one object per
line, and includes the cursors from which --cursor continues.`,
		RunE: func(c *cobra.Command, _ []string) error {
			ctx, cancel := interruptible(c.Context())
			defer cancel()
			return w.run(ctx)
		},
	}
	f := c.Flags()
	f.StringVarP(&w.bucket, "bucket", "b", "default", "bucket")
	f.StringVar(&w.options.Prefix, "prefix", "", "watch only keys with this prefix")
	f.BoolVar(&w.options.Initial, "initial", false, "first print the keys that exist")
	f.BoolVar(&w.options.KeysOnly, "keys-only", false, "omit the values")
	f.StringVar(&w.options.Cursor, "cursor", "", "continue an earlier watch")
	a.clientFlags(c, asTable)
	return c
}

func (w *watching) run(ctx context.Context) error {
	nodes, err := w.a.nodes()
	if err != nil {
		return err
	}
	// A watch has its own rules for choosing and leaving a node.
	cfg := nodes.Config()
	cfg.Failover = nil
	cfg.Describe = nil
	cfg.NoOwnerRouting = true
	c, err := w.a.open(cfg)
	if err != nil {
		return err
	}
	for e, err := range c.Bucket(w.bucket).Watch(ctx, w.options) {
		if err == nil {
			err = w.print(&e)
		}
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// printHealth says on standard error if an event changes the watch's health, and reports whether it does.
func (w *watching) printHealth(e *client.Event) bool {
	disconnected := e.Disconnected != nil
	tellsHealth := e.Kind == client.EventProgress || e.Kind == client.EventSynced
	if !tellsHealth || e.Unavailable == w.unavailable && disconnected == w.disconnected {
		return false
	}
	w.unavailable = e.Unavailable
	w.disconnected = disconnected
	switch {
	case disconnected:
		fmt.Fprintf(w.a.stderr, "not connected, trying again: %s\n", printable(e.Disconnected.Error()))
	case e.Unavailable > 0:
		fmt.Fprintf(w.a.stderr, "%d partitions are unavailable\n", e.Unavailable)
	default:
		fmt.Fprintln(w.a.stderr, "all partitions are available again")
	}
	return true
}

func (w *watching) print(e *client.Event) error {
	a, line := w.a, w.line(e)
	healthChanged := w.printHealth(e)
	if e.Kind == client.EventProgress && line.Cursor == "" && !healthChanged {
		return nil
	}
	if a.output == asJSON || a.output == asNDJSON {
		return json.NewEncoder(a.stdout).Encode(line)
	}
	text := string(e.Kind)
	key := printable(keyText(line.Key, line.Key64))
	switch {
	case e.Kind == client.EventProgress:
		return nil
	case e.Key == "":
	case e.Siblings > 1:
		text = fmt.Sprintf("%-6s  %s  (%d siblings)", text, key, e.Siblings)
	case e.Data != nil:
		text = fmt.Sprintf("%-6s  %s  %s", text, key, printable(valueText(e.Data)))
	default:
		text = fmt.Sprintf("%-6s  %s", text, key)
	}
	_, err := fmt.Fprintln(a.stdout, text)
	return err
}

// line converts an event. It has a cursor only if that is new.
func (w *watching) line(e *client.Event) watchLine {
	line := watchLine{Event: e.Kind, Key: e.Key, ETag: e.ETag, ContentType: e.ContentType, Value: e.Data, Unavailable: e.Unavailable}
	if !utf8.ValidString(e.Key) {
		line.Key, line.Key64 = "", base64.RawURLEncoding.EncodeToString([]byte(e.Key))
	}
	if !e.Expires.IsZero() {
		line.ExpiresMS = e.Expires.UnixMilli()
	}
	if e.Conflict != nil {
		line.Value = nil
		for _, s := range e.Conflict.Siblings {
			line.Values = append(line.Values, s.Data)
		}
	}
	if e.Cursor != w.options.Cursor {
		w.options.Cursor, line.Cursor = e.Cursor, e.Cursor
	}
	return line
}
