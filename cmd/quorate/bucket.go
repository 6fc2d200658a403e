package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

func newBucket(a *app) *cobra.Command {
	return group("bucket", "List, create and change buckets",
		newBucketList(a), newBucketCreate(a), newBucketShow(a), newBucketSet(a), newBucketDelete(a))
}

func newBucketList(a *app) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List the buckets", Args: cobra.NoArgs}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		doc, err := admin.Buckets(ctx)
		if err != nil {
			return err
		}
		g := a.bucketGrid(doc.Body.Buckets...)
		return a.show(view{doc: doc.JSON, rows: rowsAt(doc.JSON, "buckets"), table: g.String, raw: g.raw})
	})
	a.clientFlags(c, asTable)
	return c
}

// bucketGrid returns a row for each bucket, and notes unfinished changes on standard error.
func (a *app) bucketGrid(list ...protocol.Bucket) *grid {
	g := &grid{head: []string{"name", "mode", "conflict", "n", "r", "w", "sloppy", "ttl", "cache"}, nums: []int{4}}
	for _, b := range list {
		if b.Mode == protocol.ModeStrong { // strong buckets have no conflicts
			b.Conflict = "-"
		}
		if b.Tags {
			b.Mode += "+tags"
		}
		if b.Resizing > 0 {
			fmt.Fprintf(a.stderr, "bucket %s is changing to n=%d, %d partitions are left; \"quorate ring moves --wait\" waits for them\n",
				printable(b.Name), b.N, b.Resizing)
		}
		if r := b.Restore; r.Left > 0 {
			fmt.Fprintf(a.stderr, "bucket %s is only partly restored from %s, %d parts are left; \"quorate backup restore\" continues\n",
				printable(b.Name), printable(r.Source), r.Left)
		}
		g.add(b.Name, b.Mode, b.Conflict, b.N, orMajority(b.R), orMajority(b.W), yes(b.Sloppy), msOrNone(b.TTLMS), msOrNone(b.CacheMS))
	}
	return g
}

func msOrNone(ms int64) string {
	if ms == 0 {
		return "-"
	}
	return (time.Duration(ms) * time.Millisecond).String()
}

func orMajority(n int) string {
	if n == 0 {
		return "majority"
	}
	return strconv.Itoa(n)
}

func newBucketShow(a *app) *cobra.Command {
	c := &cobra.Command{Use: "show NAME", Short: "Show a bucket", Args: cobra.ExactArgs(1)}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		doc, err := admin.Bucket(ctx, args[0])
		if err != nil {
			return err
		}
		return a.showBucket(doc)
	})
	a.clientFlags(c, asTable)
	return c
}

func (a *app) showBucket(doc *client.Document[protocol.Bucket]) error {
	g := a.bucketGrid(doc.Body)
	return a.show(view{doc: doc.JSON, table: g.String, raw: g.raw})
}

// bucketFlags adds a flag for each bucket property. Only flags that the user sets are sent, so the other
// properties keep their default or current values.
func bucketFlags(fs *pflag.FlagSet, mutableOnly bool) {
	if !mutableOnly {
		fs.String("mode", "", "eventual or strong (linearizable; compare-and-set, counters; no r or w)")
		fs.String("conflict", "", "siblings or lww (last write wins; concurrent writes may be lost)")
		fs.Bool("tags", false, "place keys by their part in {braces}, so that atomic batches can span them; needs --mode strong")
	}
	fs.Int("n", 0, "number of replicas of each key")
	fs.Int("r", 0, "replicas that must answer a read; 0 means a majority")
	fs.Int("w", 0, "replicas that must acknowledge a write; 0 means a majority")
	fs.Bool("sloppy", true, "count fallback nodes toward the quorum while owners are unreachable")
	fs.Duration("ttl", 0, "time until values expire; 0 means never")
	fs.Duration("cache", 0, "age up to which reads of a hot key with r=1 may be answered from memory; 0 means never")
}

// bucketSettings returns the properties that the user has set with the flags of bucketFlags.
func bucketSettings(fs *pflag.FlagSet) protocol.BucketSettings {
	settings := protocol.BucketSettings{
		Mode:     ifSet(fs, "mode", fs.GetString),
		Conflict: ifSet(fs, "conflict", fs.GetString),
		N:        ifSet(fs, "n", fs.GetInt),
		R:        ifSet(fs, "r", fs.GetInt),
		W:        ifSet(fs, "w", fs.GetInt),
		Sloppy:   ifSet(fs, "sloppy", fs.GetBool),
		Tags:     ifSet(fs, "tags", fs.GetBool),
	}
	if ttl := ifSet(fs, "ttl", fs.GetDuration); ttl != nil {
		settings.TTLMS = new(cmp.Or(ttl.Milliseconds(), int64(cmp.Compare(*ttl, 0)))) // do not round to 0, which means never
	}
	if cache := ifSet(fs, "cache", fs.GetDuration); cache != nil {
		settings.CacheMS = new(cache.Milliseconds())
	}
	return settings
}

// ifSet returns the value of a flag, or nil unless the user has set it.
func ifSet[T any](fs *pflag.FlagSet, name string, get func(name string) (T, error)) *T {
	if !fs.Changed(name) {
		return nil
	}
	value, _ := get(name) // fails only for a flag of another type
	return &value
}

func newBucketCreate(a *app) *cobra.Command {
	c := &cobra.Command{Use: "create NAME", Short: "Create a bucket", Args: cobra.ExactArgs(1)}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		settings := bucketSettings(c.Flags())
		settings.Name = &args[0]
		doc, err := admin.CreateBucket(ctx, settings)
		if err != nil {
			return err
		}
		return a.showBucket(doc)
	})
	bucketFlags(c.Flags(), false)
	a.clientFlags(c, asTable)
	return c
}

func newBucketSet(a *app) *cobra.Command {
	c := &cobra.Command{Use: "set NAME", Short: "Change a bucket's defaults or its number of replicas", Args: cobra.ExactArgs(1)}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		if !slices.ContainsFunc([]string{"n", "r", "w", "sloppy", "ttl", "cache"}, c.Flags().Changed) {
			return usagef("nothing to set; use --n, --r, --w, --sloppy, --ttl or --cache")
		}
		doc, err := admin.UpdateBucket(ctx, args[0], bucketSettings(c.Flags()))
		if err != nil {
			return err
		}
		err = a.showBucket(doc)
		if err == nil && c.Flags().Changed("n") {
			a.sayWait(ctx, admin, protocol.OperationMoves)
		}
		return err
	})
	bucketFlags(c.Flags(), true)
	a.clientFlags(c, asTable)
	return c
}

func newBucketDelete(a *app) *cobra.Command {
	var sure bool
	c := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a bucket and everything in it",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if !sure && !a.confirm(args[0]) {
				return usagef("deleting a bucket deletes all its keys; confirm with --yes")
			}
			err := a.withClient(c.Context(), func(ctx context.Context, c *client.Client) error {
				return c.Admin().DeleteBucket(ctx, args[0])
			})
			if err == nil {
				fmt.Fprintf(a.stderr, "bucket %s deleted\n", printable(args[0]))
			}
			return err
		},
	}
	c.Flags().BoolVar(&sure, "yes", false, "do not ask for confirmation")
	a.clientFlags(c, asTable)
	return c
}

// confirm asks the user to retype the name. It returns false if there is no terminal.
func (a *app) confirm(name string) bool {
	if !a.inTTY || !a.errTTY {
		return false
	}
	fmt.Fprintf(a.stderr, "This deletes all keys of bucket %s. Type its name to confirm: ", printable(name))
	line, err := bufio.NewReader(a.stdin).ReadString('\n')
	return err == nil && strings.TrimSpace(line) == name
}
