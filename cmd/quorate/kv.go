package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
)

// valueMax is the API's hard limit. Larger values are rejected before they are sent.
const valueMax = 4 << 20

const consistencyHelp = "one, quorum or all; for reads in strong buckets: leader, lease, quorum, replica or stale"

// kvFlags holds the flags shared by get, put and delete.
type kvFlags struct {
	bucket, context, consistency, sloppy string
	quorum                               int
	key64                                bool
}

// addKey adds the flags that identify a key.
func (f *kvFlags) addKey(c *cobra.Command) {
	c.Flags().StringVarP(&f.bucket, "bucket", "b", "default", "bucket")
	c.Flags().BoolVar(&f.key64, "key64", false, "KEY is base64url-encoded (for binary keys)")
}

func (f *kvFlags) add(c *cobra.Command, quorum string) {
	f.addKey(c)
	fl := c.Flags()
	fl.IntVar(&f.quorum, quorum, 0, "replicas that must answer; 0 uses the bucket's default")
	fl.StringVar(&f.consistency, "consistency", "", consistencyHelp)
	fl.StringVar(&f.sloppy, "sloppy", "", "whether fallback nodes count toward the quorum: true or false (default: the bucket's setting)")
}

// path returns the URL path for the KEY argument.
func (f *kvFlags) path(prefix, arg string) (string, error) {
	key := arg
	if f.key64 {
		raw, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(arg, "="))
		if err != nil {
			return "", usagef("KEY is not valid base64url: %v", err)
		}
		key = string(raw)
	}
	if key == "" {
		return "", usagef("KEY is empty")
	}
	return rest.KeyPath(prefix, url.PathEscape(f.bucket), key), nil
}

func (f *kvFlags) query(quorum string) url.Values {
	q := url.Values{}
	if f.quorum != 0 {
		q.Set(quorum, strconv.Itoa(f.quorum))
	}
	for k, v := range map[string]string{"consistency": f.consistency, "sloppy": f.sloppy} {
		if v != "" {
			q.Set(k, v)
		}
	}
	return q
}

func newGet(a *app) *cobra.Command {
	var f kvFlags
	var newest bool
	c := &cobra.Command{Use: "get KEY", Short: "Read a key", Args: cobra.ExactArgs(1),
		Long: `Read a key and write its value, unchanged, to standard output. The exit code is 3 if the key
does not exist.

-o table and -o json also show the version, the causal context and the receipt, even for a
missing key. Pass that context to put or delete to replace only the values you have read.

If the key has siblings, raw output fails with exit code 4. Use -o table or -o json to see
all siblings, or --newest to pick one.`,
		RunE: func(c *cobra.Command, args []string) error {
			path, err := f.path("/v1/kv/", args[0])
			if err != nil {
				return err
			}
			q, h := f.query("r"), http.Header{}
			if newest {
				q.Set("resolve", "newest")
			}
			if f.context != "" {
				h.Set("Quorate-Read-After", f.context)
			}
			r, err := a.ask(c.Context(), rest.Request{Method: http.MethodGet, Path: path, Query: q, Header: h})
			var none *rest.Problem
			if errors.As(err, &none) && none.Code == "key_not_found" {
				return a.showAbsent(args[0], none)
			}
			if err != nil {
				return err
			}
			return a.showValue(args[0], r)
		}}
	f.add(c, "r")
	c.Flags().StringVar(&f.context, "read-after", "", "return a result at least as recent as this context")
	c.Flags().BoolVar(&newest, "newest", false, "if the key has siblings, return the newest")
	a.clientFlags(c, asRaw)
	return c
}

func newPut(a *app) *cobra.Command {
	var f kvFlags
	var cond conditions
	var file, contentType string
	var ttl time.Duration
	var pw int
	c := &cobra.Command{Use: "put KEY [VALUE]", Short: "Write a key", Args: cobra.RangeArgs(1, 2),
		Long: `Write a key. The value comes from VALUE, --file or standard input.

With --context, the write replaces exactly the values that the context covers. In a strong
bucket, --if-match writes only if the key has the given version, and --if-none-match '*'
only if the key does not exist. If the condition fails, the exit code is 4.

If the reply is lost, the request is retried on the next address in --addrs with the same
idempotency key.`,
		RunE: func(c *cobra.Command, args []string) error {
			path, err := f.path("/v1/kv/", args[0])
			if err != nil {
				return err
			}
			body, err := a.valueOf(args, file)
			if err != nil {
				return err
			}
			q := f.query("w")
			if pw != 0 {
				q.Set("pw", strconv.Itoa(pw))
			}
			if c.Flags().Changed("ttl") {
				q.Set("ttl", ttl.String())
			}
			h, err := cond.header()
			if err != nil {
				return err
			}
			h.Set("Content-Type", contentType)
			return a.write(c.Context(), args[0], rest.Request{Method: http.MethodPut, Path: path, Query: q, Body: body, Header: h}, f.context)
		}}
	f.add(c, "w")
	cond.add(c)
	c.Flags().StringVar(&f.context, "context", "", "causal context of the values to overwrite")
	c.Flags().IntVar(&pw, "pw", 0, "acknowledgements that must come from owners")
	c.Flags().DurationVar(&ttl, "ttl", 0, "time until the value expires; 0 means never (default: the bucket's ttl)")
	c.Flags().StringVarP(&file, "file", "f", "", "read the value from this file; - is standard input")
	c.Flags().StringVar(&contentType, "content-type", "application/octet-stream", "content type to store with the value")
	a.clientFlags(c, asTable)
	return c
}

func newDelete(a *app) *cobra.Command {
	var f kvFlags
	var cond conditions
	c := &cobra.Command{Use: "delete KEY", Short: "Delete a key", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			path, err := f.path("/v1/kv/", args[0])
			if err != nil {
				return err
			}
			h, err := cond.header()
			if err != nil {
				return err
			}
			return a.write(c.Context(), args[0], rest.Request{Method: http.MethodDelete, Path: path, Query: f.query("w"), Header: h}, f.context)
		}}
	f.add(c, "w")
	cond.add(c)
	c.Flags().StringVar(&f.context, "context", "", "causal context of the values to delete")
	a.clientFlags(c, asTable)
	return c
}

func newExpire(a *app) *cobra.Command {
	var f kvFlags
	var cond conditions
	c := &cobra.Command{Use: "expire KEY TTL", Short: "Change when a key in a strong bucket expires", Args: cobra.ExactArgs(2),
		Long: `Make a key expire TTL from now, such as 30s, or never if TTL is 0. The key keeps its value
and gets a new ETag. The exit code is 3 if the key does not exist.

With --if-match, this renews a lock. The exit code is 4 if the lock was lost.`,
		Example: `  etag=$(quorate put -b locks job me --if-none-match '*' --ttl 30s -o raw)
  etag=$(quorate expire -b locks job 30s --if-match "$etag" -o raw)
  quorate delete -b locks job --if-match "$etag"`,
		RunE: func(c *cobra.Command, args []string) error {
			path, err := f.path("/v1/expire/", args[0])
			if err != nil {
				return err
			}
			ttl, err := time.ParseDuration(args[1])
			if err != nil {
				return usagef("TTL: %q is not a time such as 30s or 12h", args[1])
			}
			h, err := cond.header()
			if err != nil {
				return err
			}
			return a.write(c.Context(), args[0], rest.Request{Method: http.MethodPost, Path: path, Query: url.Values{"ttl": {ttl.String()}}, Header: h}, "")
		}}
	f.addKey(c)
	cond.add(c)
	a.clientFlags(c, asTable)
	return c
}

// valueOf returns the value for put, which must come from exactly one source.
func (a *app) valueOf(args []string, file string) ([]byte, error) {
	switch {
	case len(args) == 2 && file != "":
		return nil, usagef("VALUE and --file cannot be used together")
	case len(args) == 2:
		return []byte(args[1]), nil
	case file == "" || file == "-":
		if a.inTTY && file == "" {
			return nil, usagef("no VALUE; pass it as an argument, with --file, or on standard input")
		}
		return readValue(a.stdin, "standard input")
	}
	in, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return readValue(in, file)
}

func readValue(r io.Reader, name string) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, valueMax+1))
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", name, err)
	}
	if len(b) > valueMax {
		return nil, usagef("%s is longer than %d bytes", name, valueMax)
	}
	return b, nil
}

// write sends a write with retries and prints its receipt.
func (a *app) write(ctx context.Context, key string, r rest.Request, causal string) error {
	if causal != "" {
		r.Header.Set("Quorate-Context", causal)
	}
	r.Write, r.Repeat = true, true
	reply, err := a.ask(ctx, r)
	if err != nil {
		return err
	}
	h := reply.Header
	res := writeResult{Key: key, ETag: h.Get("ETag"), Receipt: h.Get("Quorate-Receipt"), Node: h.Get("Quorate-Served-By"), Context: h.Get("Quorate-Context")}
	return a.show(view{doc: res,
		table: func() string {
			g := grid{head: []string{"key", "etag", "receipt", "node"}}
			g.add(res.Key, res.ETag, res.Receipt, res.Node)
			return g.String()
		},
		raw: func(w io.Writer) error { _, err := fmt.Fprintln(w, cmp.Or(res.Context, res.ETag)); return err }})
}

type writeResult struct {
	Key     string `json:"key"`
	ETag    string `json:"etag"`
	Receipt string `json:"receipt"`
	Node    string `json:"node"`
	Context string `json:"context"`
}
