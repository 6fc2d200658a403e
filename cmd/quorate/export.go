package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/transfer"
	"github.com/quoratedb/quorate/internal/atomicfile"
)

func newExport(a *app) *cobra.Command {
	var e transfer.Export
	c := &cobra.Command{
		Use:   "export [FILE]",
		Short: "Write buckets as NDJSON",
		Args:  cobra.MaximumNArgs(1),
		Long: `Write buckets to FILE or standard output, one JSON object per key, with content types,
expiry times, siblings and counters. "quorate import" reads the result:

  quorate export --addrs old:7400 | quorate import --addrs new:7400

An export reads one replica of each partition and is not a snapshot. If a partition or a bucket
cannot be read, the command exports the rest, names what is missing, and exits with code 5 (7 if
it lacks the right). It then writes FILE.incomplete instead of FILE. An import loads such an
export, and reports what it lacks.`,
		RunE: func(c *cobra.Command, args []string) error {
			if a.output != asNDJSON {
				return usagef("--output: an export is always ndjson")
			}
			return a.export(c.Context(), &e, fileArgument(args))
		},
	}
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
	e.Timeout = a.timeout
	e.Client, err = a.client()
	if err != nil {
		return err
	}
	ctx, cancel := interruptible(ctx)
	defer cancel()
	meter := a.newKeyMeter("exported", 0)
	e.Progress = meter.show
	var keys int64
	if file == "-" {
		keys, err = e.Run(ctx, a.stdout)
	} else {
		keys, err = exportToFile(ctx, e, file)
	}
	meter.clear()
	for _, name := range e.Deleted {
		fmt.Fprintf(a.stderr, "bucket %q was deleted during the export; an import of the file skips it\n", name)
	}
	incomplete := errors.Is(err, transfer.ErrIncomplete)
	if err == nil || incomplete {
		fmt.Fprintf(a.stderr, "exported %d keys\n", keys)
	}
	code := exitCode(err)
	if incomplete && code != exitAuth && code != exitNotFound {
		return &coded{exitUnavailable, err}
	}
	return err
}

// exportToFile creates or replaces a file with mode 0600. An incomplete export gets another name, so that it
// neither passes for a complete one nor replaces one.
func exportToFile(ctx context.Context, e *transfer.Export, name string) (keys int64, err error) {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return 0, usagef("%s is not a regular file; redirect standard output instead", name)
	}
	var incomplete error
	kept := name + ".incomplete"
	err = atomicfile.WriteFunc(kept, func(w io.Writer) (err error) {
		keys, err = e.Run(ctx, w)
		if errors.Is(err, transfer.ErrIncomplete) {
			incomplete = err
			return nil
		}
		return err
	})
	if err != nil {
		return keys, err
	}
	if incomplete != nil {
		return keys, fmt.Errorf("%w\nwhat could be read is in %s", incomplete, kept)
	}
	if err := os.Rename(kept, name); err != nil {
		return keys, err
	}
	return keys, atomicfile.SyncDir(filepath.Dir(name))
}
