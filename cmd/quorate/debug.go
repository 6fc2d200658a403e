package main

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/bundle"
)

func newDebug(a *app) *cobra.Command {
	return group("debug", "Collect information for a bug report", newDebugBundle(a))
}

func newDebugBundle(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "bundle [FILE]",
		Short: "Write the state of all nodes to an archive, without keys or values",
		Args:  cobra.MaximumNArgs(1),
		Long: `Write the state of the cluster to FILE, by default quorate-debug-TIME.tar.gz: the ring,
buckets, moves, repair, hints and load, and each node's metrics, readiness and view of the
cluster. Nodes that run with --profile add their goroutines and a heap profile.

The archive contains no keys, values, token secrets, token rules or private keys. It does
contain the names of nodes, buckets and tokens, and the addresses of nodes and busy clients.
It has no logs or settings: add those yourself.

All nodes in --addrs are asked, and all that they know. What could not be collected is listed
in missing.txt. A token needs metrics; the load and the profiles need admin.`,
		RunE: func(c *cobra.Command, args []string) error {
			now := time.Now()
			file := "quorate-debug-" + now.UTC().Format("20060102T150405Z") + ".tar.gz"
			if len(args) == 1 {
				file = args[0]
			}
			return a.debugBundle(c.Context(), file, now)
		},
	}
	a.clientFlags(c, asTable)
	return c
}

func (a *app) debugBundle(ctx context.Context, file string, now time.Time) error {
	nodes, err := a.nodes()
	if err != nil {
		return err
	}
	ctx, cancel := interruptible(ctx)
	defer cancel()
	b, err := bundle.Collect(ctx, nodes)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(writeArchive(f, b.Files, now), f.Close()); err != nil {
		return errors.Join(err, os.Remove(file))
	}
	for _, line := range b.Missing {
		fmt.Fprintf(a.stderr, "quorate: missing: %s\n", printable(line))
	}
	doc := struct {
		File    string   `json:"file"`
		Nodes   int      `json:"nodes"`
		Missing []string `json:"missing,omitempty"`
	}{file, b.Nodes, b.Missing}
	return a.show(view{
		doc:   doc,
		table: func() string { return fmt.Sprintf("wrote %s; nodes that answered: %d\n", file, b.Nodes) },
		raw:   rawLine(file),
	})
}

// writeArchive writes files as a compressed tar archive with one top directory.
func writeArchive(to io.Writer, files map[string][]byte, now time.Time) error {
	compressed := gzip.NewWriter(to)
	archive := tar.NewWriter(compressed)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		header := tar.Header{Name: "quorate-debug/" + name, Mode: 0o600, Size: int64(len(files[name])), ModTime: now.Truncate(time.Second)}
		if err := archive.WriteHeader(&header); err != nil {
			return err
		}
		if _, err := archive.Write(files[name]); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}
