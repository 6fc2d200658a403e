package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/dump"
	"github.com/quoratedb/quorate/cmd/quorate/internal/transfer"
)

// importParallelMax bounds --parallel, and with it the memory of an import.
const importParallelMax = 64

// importing is one run of quorate import.
type importing struct {
	transfer.Import
	a        *app
	parallel int
	leftOut  string // a file name
	report   importReport
}

type importReport struct {
	DryRun   bool         `json:"dry_run"`
	Complete bool         `json:"complete"` // the input was whole, all of it was read, and no key failed
	Notes    []string     `json:"notes,omitempty"`
	Created  []string     `json:"created_buckets,omitempty"`
	Keys     []importFate `json:"keys"`
}

// importFate counts the keys that had one fate.
type importFate struct {
	Result  transfer.Fate `json:"result"`
	Count   int64         `json:"count"`
	LeftOut bool          `json:"left_out"`
	Example string        `json:"example,omitempty"` // bucket and key
}

func newImport(a *app) *cobra.Command {
	m := &importing{a: a}
	c := &cobra.Command{
		Use:   "import [FILE]",
		Short: "Load an export, or a dump of Redis, Valkey, etcd or Consul",
		Args:  cobra.MaximumNArgs(1),
		Long: `Load keys from FILE or standard input: NDJSON from "quorate export", an RDB file of Redis or
Valkey, an etcd snapshot, or the output of "consul kv export". The format is detected.

Keys go to the bucket that the input names, or else to "default". Redis databases other than
0 are named db1, db2 and so on. Only an export creates missing buckets.

A file is checked completely before anything is written. Keys that exist are kept. It is
safe to run an interrupted import again. If keys are left out, such as Redis hashes, the
command imports the others, reports why, and exits with code 4. If the cluster fails some
keys, it imports the others too, and exits with the code of the first failure.`,
		RunE: func(c *cobra.Command, args []string) error { return m.run(c.Context(), fileArgument(args)) },
	}
	f := c.Flags()
	f.StringVarP(&m.Bucket, "bucket", "b", "", "write to this bucket instead of the one that the input names")
	f.StringSliceVar(&m.From, "from", nil, "import only these buckets of the input")
	f.StringVar(&m.Prefix, "prefix", "", "import only keys with this prefix")
	f.StringArrayVar(&m.Counters, "counters", nil, "turn integers under this key prefix into counters (repeatable)")
	f.BoolVar(&m.Replace, "replace", false, "overwrite keys that exist")
	f.BoolVar(&m.Newest, "newest", false, "import only the newest of a key's siblings")
	f.BoolVar(&m.DropExpiry, "drop-expiry", false, "import keys that have not expired yet without their expiry")
	f.BoolVar(&m.DryRun, "dry-run", false, "report what would happen, and write nothing")
	f.StringVar(&m.leftOut, "left-out", "", "list the keys that were left out in this new file, as NDJSON")
	f.IntVar(&m.parallel, "parallel", 4, "number of concurrent requests")
	a.clientFlags(c, asTable)
	return c
}

func (m *importing) run(ctx context.Context, file string) error {
	if err := m.connect(); err != nil {
		return err
	}
	in := m.a.stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return err
		}
		defer f.Close()
		in = f
	} else if m.a.inTTY {
		return usagef("name a FILE, or pipe one to standard input")
	}
	list := io.Discard
	if m.leftOut != "" {
		f, err := os.OpenFile(m.leftOut, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		defer f.Close()
		list = f
	}
	ctx, cancel := interruptible(ctx)
	defer cancel()
	context.AfterFunc(ctx, cancel) // a second signal ends a read from a silent pipe
	meter := m.a.newKeyMeter("checked", 0)
	m.observe(meter, json.NewEncoder(list))
	err := m.Run(ctx, in)
	meter.clear()
	return m.finish(err)
}

// connect makes the clients. Each prefers another node.
func (m *importing) connect() error {
	if m.parallel < 1 || m.parallel > importParallelMax {
		return usagef("--parallel: %d is outside 1 to %d", m.parallel, importParallelMax)
	}
	nodes, err := m.a.nodes()
	if err != nil {
		return err
	}
	m.Timeout = nodes.Timeout
	for i := range m.parallel {
		first := i % len(nodes.Addrs)
		rotated := slices.Concat(nodes.Addrs[first:], nodes.Addrs[:first])
		c, err := m.a.open(nodes.At(rotated...).Config())
		if err != nil {
			return err
		}
		m.Clients = append(m.Clients, c)
	}
	return nil
}

func (m *importing) observe(meter *keyMeter, list *json.Encoder) {
	var checked, done int64
	m.Checked = func() {
		checked++
		meter.show(checked)
	}
	m.Created = func(bucket string) { m.report.Created = append(m.report.Created, bucket) }
	m.Noted = func(note string) { m.report.Notes = append(m.report.Notes, note) }
	m.Done = func(bucket, key string, fate transfer.Fate) error {
		done++
		if done == 1 {
			meter = m.a.newKeyMeter("handled", checked)
		}
		meter.show(done)
		m.report.count(bucket, key, fate)
		if !fate.LeftOut() {
			return nil
		}
		return list.Encode(struct {
			Bucket string `json:"bucket"`
			dump.Name
			Reason transfer.Fate `json:"reason"`
		}{bucket, dump.NameOf(key), fate})
	}
}

func (r *importReport) count(bucket, key string, fate transfer.Fate) {
	i := slices.IndexFunc(r.Keys, func(f importFate) bool { return f.Result == fate })
	if i < 0 {
		i, r.Keys = len(r.Keys), append(r.Keys, importFate{Result: fate, LeftOut: fate.LeftOut()})
		if fate.LeftOut() {
			r.Keys[i].Example = fmt.Sprintf("%s %.60q", bucket, key)
		}
	}
	r.Keys[i].Count++
}

// finish prints the report and returns the command's error.
func (m *importing) finish(err error) error {
	if errors.Is(err, transfer.ErrSeveralBuckets) {
		err = &usageError{err}
	}
	r := &m.report
	finished := err == nil || errors.Is(err, transfer.ErrSomeFailed) || errors.Is(err, transfer.ErrPartialInput)
	if !finished && len(r.Keys) == 0 && len(r.Created) == 0 {
		return err
	}
	if err == nil && len(r.Keys) == 0 {
		r.Notes = append(r.Notes, "the input has no keys, or none that the flags select")
	}
	r.DryRun = m.DryRun
	r.Complete = err == nil
	r.Keys = append([]importFate{}, r.Keys...)
	slices.SortFunc(r.Keys, func(a, b importFate) int { return cmp.Compare(a.text(), b.text()) })
	g, left := grid{head: []string{"keys", "result", "example"}, nums: []int{1}}, int64(0)
	for _, f := range r.Keys {
		g.add(f.Count, f.text(), f.Example)
		if f.LeftOut {
			left += f.Count
		}
	}
	for _, name := range r.Created {
		fmt.Fprintf(m.a.stderr, "new bucket: %s\n", name)
	}
	for _, note := range r.Notes {
		fmt.Fprintf(m.a.stderr, "note: %s\n", note)
	}
	if m.DryRun {
		fmt.Fprintln(m.a.stderr, "dry run: nothing was written")
	}
	switch shown := m.a.show(view{doc: r, table: g.String, raw: g.raw}); {
	case !finished:
		return fmt.Errorf("the import stopped, and can safely be run again: %w", err)
	case errors.Is(err, transfer.ErrSomeFailed):
		return err
	case err != nil:
		return &coded{exitConflict, err}
	case left > 0:
		return &coded{exitConflict, fmt.Errorf("keys left out: %d", left)}
	default:
		return shown
	}
}

func (f importFate) text() string {
	if f.LeftOut {
		return "left out: " + string(f.Result)
	}
	return string(f.Result)
}
