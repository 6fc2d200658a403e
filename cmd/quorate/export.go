package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/transfer"
	"github.com/quoratedb/quorate/internal/atomicfile"
)

func newExport(a *app) *cobra.Command {
	var e transfer.Export
	c := &cobra.Command{Use: "export [FILE]", Short: "Write buckets as NDJSON", Args: cobra.MaximumNArgs(1),
		Long: `Write buckets to FILE or standard output, one JSON object per key, with content types,
expiry times, siblings and counters. "quorate import" reads the result:

  quorate export --addrs old:7400 | quorate import --addrs new:7400

An export reads one replica of each partition and is not a snapshot. If a partition cannot
be read, the command exits with code 5 and does not create FILE. Standard output then lacks
its last line, which an import notices.`,
		RunE: func(c *cobra.Command, args []string) error {
			if a.output != asNDJSON {
				return usagef("--output: an export is always ndjson")
			}
			return a.export(c.Context(), &e, fileArgument(args))
		}}
	c.Flags().StringSliceVarP(&e.Buckets, "bucket", "b", nil, "buckets to export (default all)")
	c.Flags().StringVar(&e.Prefix, "prefix", "", "export only keys with this prefix")
	a.clientFlags(c, asNDJSON)
	return c
}

// fileArgument returns the optional FILE, or "-" for a standard stream.
func fileArgument(args []string) string {
	if len(args) == 0 {
		return "-"
	}
	return args[0]
}

func (a *app) export(ctx context.Context, e *transfer.Export, file string) (err error) {
	if e.Client, err = a.client(); err != nil {
		return err
	}
	ctx, cancel := interruptible(ctx)
	defer cancel()
	meter := a.newKeyMeter("exported", 0)
	e.Progress = meter.show
	var keys int64
	run := func(w io.Writer) (err error) {
		keys, err = e.Run(ctx, w)
		return err
	}
	if file == "-" {
		err = run(a.stdout)
	} else {
		err = writeWhole(file, run)
	}
	meter.clear()
	if errors.Is(err, transfer.ErrIncomplete) {
		return &coded{exitUnavailable, err}
	}
	if err == nil {
		fmt.Fprintf(a.stderr, "exported %d keys\n", keys)
	}
	return err
}

// writeWhole creates or replaces a file with mode 0600, but only if write succeeds.
func writeWhole(name string, write func(io.Writer) error) error {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return usagef("%s is not a regular file; redirect standard output instead", name)
	}
	return atomicfile.WriteFunc(name, write)
}
