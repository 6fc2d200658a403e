package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

const consistencyHelp = "one, quorum or all; for reads in strong buckets: leader, lease, quorum, replica or stale"

// kvFlags holds the flags shared by get, put and delete.
type kvFlags struct {
	bucket, context, consistency, sloppy string
	quorum                               int // --r or --w
	owners                               int // --pw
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

// key returns the key that the KEY argument names.
func (f *kvFlags) key(arg string) (string, error) {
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
	return key, nil
}

// quorumOptions returns the options that reads and writes share. The node judges whether they suit the bucket.
func (f *kvFlags) quorumOptions() ([]client.Option, error) {
	if count := min(f.quorum, f.owners); count < 0 {
		return nil, usagef("%d is not a number of replicas", count)
	}
	var options []client.Option
	if f.consistency != "" {
		options = append(options, client.Level(f.consistency))
	}
	switch f.sloppy {
	case "":
	case "true":
		options = append(options, client.Sloppy())
	case "false":
		options = append(options, client.Strict())
	default:
		return nil, usagef("--sloppy: %q is neither true nor false", f.sloppy)
	}
	return options, nil
}

func (f *kvFlags) readOptions() ([]client.GetOption, error) {
	shared, err := f.quorumOptions()
	options := []client.GetOption{client.R(f.quorum), client.ReadAfter(client.Context(f.context))}
	for _, o := range shared {
		options = append(options, o)
	}
	return options, err
}

func (f *kvFlags) writeOptions(cond *conditions) ([]client.WriteOption, error) {
	shared, err := f.quorumOptions()
	if err != nil {
		return nil, err
	}
	options, err := cond.options()
	if err != nil {
		return nil, err
	}
	options = append(options, client.W(f.quorum), client.PW(f.owners))
	if f.context != "" {
		options = append(options, client.With(client.Context(f.context)))
	}
	for _, o := range shared {
		options = append(options, o)
	}
	return options, nil
}

// keyRead and keyWrite are the bodies of commands for one key, which get the flags as options.
type (
	keyRead  func(ctx context.Context, b *client.Bucket, key string, options []client.GetOption) error
	keyWrite func(ctx context.Context, b *client.Bucket, key string, options []client.WriteOption) error
)

// readKey calls read for the key that the KEY argument names.
func (a *app) readKey(ctx context.Context, f *kvFlags, arg string, read keyRead) error {
	key, err := f.key(arg)
	if err != nil {
		return err
	}
	options, err := f.readOptions()
	if err != nil {
		return err
	}
	return a.withClient(ctx, func(ctx context.Context, c *client.Client) error {
		return read(ctx, c.Bucket(f.bucket), key, options)
	})
}

// writeKey calls write for the key that the KEY argument names.
func (a *app) writeKey(ctx context.Context, f *kvFlags, cond *conditions, arg string, write keyWrite) error {
	key, err := f.key(arg)
	if err != nil {
		return err
	}
	options, err := f.writeOptions(cond)
	if err != nil {
		return err
	}
	return a.withClient(ctx, func(ctx context.Context, c *client.Client) error {
		return write(ctx, c.Bucket(f.bucket), key, options)
	})
}

func newGet(a *app) *cobra.Command {
	var f kvFlags
	var newest bool
	c := &cobra.Command{
		Use:   "get KEY",
		Short: "Read a key",
		Args:  cobra.ExactArgs(1),
		Long: `Read a key and write its value, unchanged, to standard output. The exit code is 3 if the key
does not exist.

-o table and -o json also show the version, the causal context and the receipt, even for a
missing key. Pass that context to put or delete to replace only the values you have read.

If the key has siblings, raw output fails with exit code 4. Use -o table or -o json to see
all siblings, or --newest to pick one.`,
		RunE: func(c *cobra.Command, args []string) error {
			get := func(ctx context.Context, b *client.Bucket, key string, options []client.GetOption) error {
				if newest {
					options = append(options, client.Newest())
				}
				value, err := b.Get(ctx, key, options...)
				return a.showRead(args[0], value, err)
			}
			return a.readKey(c.Context(), &f, args[0], get)
		},
	}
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
	c := &cobra.Command{
		Use:   "put KEY [VALUE]",
		Short: "Write a key",
		Args:  cobra.RangeArgs(1, 2),
		Long: `Write a key. The value comes from VALUE, --file or standard input.

With --context, the write replaces exactly the values that the context covers. In a strong
bucket, --if-match writes only if the key has the given version, and --if-none-match '*'
only if the key does not exist. If the condition fails, the exit code is 4.

If the reply is lost, the request is retried on the next address in --addrs with the same
idempotency key.`,
		RunE: func(c *cobra.Command, args []string) error {
			value, err := a.valueOf(args, file)
			if err != nil {
				return err
			}
			put := func(ctx context.Context, b *client.Bucket, key string, options []client.WriteOption) error {
				all := []client.PutOption{client.ContentType(contentType)}
				if c.Flags().Changed("ttl") {
					all = append(all, client.TTL(ttl))
				}
				for _, o := range options {
					all = append(all, o)
				}
				result, err := b.Put(ctx, key, value, all...)
				if err != nil {
					return err
				}
				return a.showWrite(args[0], result)
			}
			return a.writeKey(c.Context(), &f, &cond, args[0], put)
		},
	}
	f.add(c, "w")
	cond.add(c)
	c.Flags().StringVar(&f.context, "context", "", "causal context of the values to overwrite")
	c.Flags().IntVar(&f.owners, "pw", 0, "acknowledgements that must come from owners")
	c.Flags().DurationVar(&ttl, "ttl", 0, "time until the value expires; 0 means never (default: the bucket's ttl)")
	c.Flags().StringVarP(&file, "file", "f", "", "read the value from this file; - is standard input")
	c.Flags().StringVar(&contentType, "content-type", "application/octet-stream", "content type to store with the value")
	a.clientFlags(c, asTable)
	return c
}

func newDelete(a *app) *cobra.Command {
	var f kvFlags
	var cond conditions
	c := &cobra.Command{
		Use:   "delete KEY",
		Short: "Delete a key",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			remove := func(ctx context.Context, b *client.Bucket, key string, options []client.WriteOption) error {
				var all []client.DeleteOption
				for _, o := range options {
					all = append(all, o)
				}
				result, err := b.Delete(ctx, key, all...)
				if err != nil {
					return err
				}
				return a.showWrite(args[0], result)
			}
			return a.writeKey(c.Context(), &f, &cond, args[0], remove)
		},
	}
	f.add(c, "w")
	cond.add(c)
	c.Flags().StringVar(&f.context, "context", "", "causal context of the values to delete")
	a.clientFlags(c, asTable)
	return c
}

func newExpire(a *app) *cobra.Command {
	var f kvFlags
	var cond conditions
	c := &cobra.Command{
		Use:   "expire KEY TTL",
		Short: "Change when a key in a strong bucket expires",
		Args:  cobra.ExactArgs(2),
		Long: `Make a key expire TTL from now, such as 30s, or never if TTL is 0. The key keeps its value
and gets a new ETag. The exit code is 3 if the key does not exist.

With --if-match, this renews a lock. The exit code is 4 if the lock was lost.`,
		Example: `  etag=$(quorate put -b locks job me --if-none-match '*' --ttl 30s -o raw)
  etag=$(quorate expire -b locks job 30s --if-match "$etag" -o raw)
  quorate delete -b locks job --if-match "$etag"`,
		RunE: func(c *cobra.Command, args []string) error {
			ttl, err := time.ParseDuration(args[1])
			if err != nil {
				return usagef("TTL: %q is not a time such as 30s or 12h", args[1])
			}
			expire := func(ctx context.Context, b *client.Bucket, key string, options []client.WriteOption) error {
				result, err := b.Expire(ctx, key, ttl, options...)
				if err != nil {
					return err
				}
				return a.showWrite(args[0], result)
			}
			return a.writeKey(c.Context(), &f, &cond, args[0], expire)
		},
	}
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
	b, err := io.ReadAll(io.LimitReader(r, protocol.MaxValue+1))
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", name, err)
	}
	if len(b) > protocol.MaxValue {
		return nil, usagef("%s is longer than %d bytes", name, protocol.MaxValue)
	}
	return b, nil
}

// showWrite prints the receipt of a write.
func (a *app) showWrite(key string, r *client.Result) error {
	res := writeResult{
		Key:     key,
		ETag:    string(r.ETag),
		Receipt: receiptText(r.Receipt),
		Node:    r.Node,
		Context: string(r.Context),
	}
	g := grid{head: []string{"key", "etag", "receipt", "node"}}
	g.add(res.Key, res.ETag, res.Receipt, res.Node)
	return a.show(view{doc: res, table: g.String, raw: rawLine(cmp.Or(res.Context, res.ETag))})
}

func receiptText(r client.Receipt) string {
	if r.N == 0 {
		return ""
	}
	return r.String()
}

type writeResult struct {
	Key     string `json:"key"`
	ETag    string `json:"etag"`
	Receipt string `json:"receipt"`
	Node    string `json:"node"`
	Context string `json:"context"`
}
