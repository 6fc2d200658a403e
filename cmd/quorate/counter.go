package main

import (
	"context"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
)

func newCounter(a *app) *cobra.Command {
	return group("counter", "Read and change counters", newCounterGet(a), newCounterAdd(a))
}

func newCounterGet(a *app) *cobra.Command {
	var f kvFlags
	c := &cobra.Command{
		Use:   "get KEY",
		Short: "Read a counter",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			get := func(ctx context.Context, b *client.Bucket, key string, options []client.GetOption) error {
				counter, err := b.Counter(ctx, key, options...)
				if err != nil {
					return err
				}
				return a.showCounter(args[0], counter)
			}
			return a.readKey(c.Context(), &f, args[0], get)
		},
	}
	f.addKey(c)
	c.Flags().StringVar(&f.consistency, "consistency", "", "one, quorum or all; in a strong bucket leader, lease, quorum, replica or stale")
	a.clientFlags(c, asRaw)
	return c
}

func newCounterAdd(a *app) *cobra.Command {
	var f kvFlags
	var cond conditions
	var stripes int
	var ttl time.Duration
	c := &cobra.Command{
		Use:   "add KEY [DELTA]",
		Short: "Add to a counter and print the new value",
		Args:  cobra.RangeArgs(1, 2),
		Long: `Add DELTA (default 1) to a counter and print the new value. A missing key
counts as 0. Put "--" before a negative DELTA:

  quorate counter add -b BUCKET KEY -- -5

If the reply is lost, the request is retried on the next address in --addrs with the same
idempotency key, so DELTA is added at most once.`,
		RunE: func(c *cobra.Command, args []string) error {
			delta, err := deltaOf(args)
			if err != nil {
				return err
			}
			if stripes < 1 {
				return usagef("--stripes: %d is not positive", stripes)
			}
			add := func(ctx context.Context, b *client.Bucket, key string, options []client.WriteOption) error {
				options = append(options, client.Stripes(stripes))
				if c.Flags().Changed("ttl") {
					options = append(options, client.TTL(ttl))
				}
				counter, err := b.Increment(ctx, key, delta, options...)
				if err != nil {
					return err
				}
				return a.showCounter(args[0], counter)
			}
			return a.writeKey(c.Context(), &f, &cond, args[0], add)
		},
	}
	f.addKey(c)
	c.Flags().IntVar(&stripes, "stripes", 1, "add to one of this many stripes, and print only that stripe's value")
	c.Flags().DurationVar(&ttl, "ttl", 0, "in a strong bucket, time until a new counter expires; 0 means never (default: the bucket's ttl)")
	cond.add(c)
	a.clientFlags(c, asRaw)
	return c
}

// deltaOf returns the optional DELTA argument.
func deltaOf(args []string) (int64, error) {
	if len(args) < 2 {
		return 1, nil
	}
	delta, err := strconv.ParseInt(args[1], 10, 64)
	if err != nil {
		return 0, usagef("DELTA: %q is not a 64-bit integer", args[1])
	}
	return delta, nil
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

func (a *app) showCounter(key string, c *client.Counter) error {
	res := counterResult{
		Key:         key,
		Value:       c.Value,
		ETag:        string(c.ETag),
		Consistency: c.Level,
		Stale:       staleText(c.Stale, c.Applied),
		Receipt:     receiptText(c.Receipt),
		Node:        c.Node,
	}
	g := grid{head: []string{"key", "value", "etag", "receipt", "node"}, nums: []int{2}}
	g.add(res.Key, res.Value, res.ETag, res.Receipt, res.Node)
	return a.show(view{doc: res, table: g.String, raw: rawLine(res.Value)})
}
