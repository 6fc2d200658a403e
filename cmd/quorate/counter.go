package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
)

func newCounter(a *app) *cobra.Command {
	return group("counter", "Read and change counters", newCounterGet(a), newCounterAdd(a))
}

func newCounterGet(a *app) *cobra.Command {
	var f kvFlags
	c := &cobra.Command{Use: "get KEY", Short: "Read a counter", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			path, err := f.path("/v1/counter/", args[0])
			if err != nil {
				return err
			}
			q := url.Values{}
			if f.consistency != "" {
				q.Set("consistency", f.consistency)
			}
			return a.counter(c.Context(), args[0], rest.Request{Method: http.MethodGet, Path: path, Query: q})
		}}
	f.addKey(c)
	c.Flags().StringVar(&f.consistency, "consistency", "", "one, quorum or all; in a strong bucket leader, lease, quorum, replica or stale")
	a.clientFlags(c, asRaw)
	return c
}

func newCounterAdd(a *app) *cobra.Command {
	var f kvFlags
	var cond conditions
	var stripes int64
	var ttl time.Duration
	c := &cobra.Command{Use: "add KEY [DELTA]", Short: "Add to a counter and print the new value", Args: cobra.RangeArgs(1, 2),
		Long: `Add DELTA (default 1) to a counter and print the new value. A missing key
counts as 0. Put "--" before a negative DELTA:

  quorate counter add -b BUCKET KEY -- -5

If the reply is lost, the request is retried on the next address in --addrs with the same
idempotency key, so DELTA is added at most once.`,
		RunE: func(c *cobra.Command, args []string) error {
			path, err := f.path("/v1/counter/", args[0])
			if err != nil {
				return err
			}
			delta := int64(1)
			if len(args) == 2 {
				if delta, err = strconv.ParseInt(args[1], 10, 64); err != nil {
					return usagef("DELTA: %q is not a 64-bit integer", args[1])
				}
			}
			body := map[string]int64{"delta": delta}
			if stripes != 1 {
				body["stripes"] = stripes
			}
			r, err := jsonRequest(http.MethodPost, path, body)
			if err != nil {
				return err
			}
			h, err := cond.header()
			if err != nil {
				return err
			}
			h.Set("Content-Type", "application/json")
			r.Header, r.Repeat = h, true
			if c.Flags().Changed("ttl") {
				r.Query = url.Values{"ttl": {ttl.String()}}
			}
			return a.counter(c.Context(), args[0], r)
		}}
	f.addKey(c)
	c.Flags().Int64Var(&stripes, "stripes", 1, "add to one of this many stripes, and print only that stripe's value")
	c.Flags().DurationVar(&ttl, "ttl", 0, "in a strong bucket, time until a new counter expires; 0 means never (default: the bucket's ttl)")
	cond.add(c)
	a.clientFlags(c, asRaw)
	return c
}

type counterResult struct {
	Key         string `json:"key"`
	Value       int64  `json:"value"`
	ETag        string `json:"etag"`
	Consistency string `json:"consistency,omitempty"`
	Stale       string `json:"stale,omitempty"`
	Receipt     string `json:"receipt"`
	Node        string `json:"node"`
}

// counter sends a request and prints the counter that it returns.
func (a *app) counter(ctx context.Context, key string, r rest.Request) error {
	reply, err := a.ask(ctx, r)
	if err != nil {
		return err
	}
	var body struct {
		Value json.Number `json:"value"`
	}
	if _, err := decode(reply.Body, &body); err != nil {
		return err
	}
	n, err := body.Value.Int64()
	if err != nil {
		return fmt.Errorf("the reply is not a counter: %w", err)
	}
	h := reply.Header
	res := counterResult{Key: key, Value: n, ETag: h.Get("ETag"), Consistency: h.Get("Quorate-Consistency"), Stale: h.Get("Quorate-Stale"),
		Receipt: h.Get("Quorate-Receipt"), Node: h.Get("Quorate-Served-By")}
	return a.show(view{doc: res,
		table: func() string {
			g := grid{head: []string{"key", "value", "etag", "receipt", "node"}, nums: []int{2}}
			g.add(res.Key, res.Value, res.ETag, res.Receipt, res.Node)
			return g.String()
		},
		raw: func(w io.Writer) error { _, err := fmt.Fprintln(w, res.Value); return err }})
}
