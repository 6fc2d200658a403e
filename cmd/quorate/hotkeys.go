package main

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
)

const hotKeysHelp = `Show the busiest keys, clients and buckets of the cluster, and what relieves each hot key.

Rates are per second, averaged over the last few seconds. They are lower bounds: ERROR is
how many more requests a key may have. A key is hot from --hot-key-rate reads or writes a
second at one node, until that rate has halved. It then shows as cooled for 30 seconds.

On a terminal the table is redrawn every second until you press Ctrl-C. With --once, with
another output format or into a pipe, it is printed once.`

// hotKeysEvery is how often the live table is redrawn. Nodes update their rates as often.
const hotKeysEvery = time.Second

// clearScreen moves the cursor to the top left corner and erases the screen from there.
const clearScreen = "\x1b[H\x1b[J"

func newHotKeys(a *app) *cobra.Command {
	var once bool
	var top int
	c := &cobra.Command{Use: "hotkeys", Short: "Show the busiest keys and what relieves them", Long: hotKeysHelp, Args: cobra.NoArgs}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		if top < 1 {
			return usagef("--top: %d is not positive", top)
		}
		v, err := hotKeysView(ctx, admin, top)
		if err != nil {
			return err
		}
		if once || !a.outTTY || a.output != asTable {
			return a.show(v)
		}
		return a.watchHotKeys(ctx, admin, top, v.table())
	})
	c.Flags().BoolVar(&once, "once", false, "print the table once")
	c.Flags().IntVar(&top, "top", 8, "number of keys in the table")
	a.clientFlags(c, asTable)
	return c
}

func hotKeysView(ctx context.Context, admin *client.Admin, top int) (view, error) {
	doc, err := admin.HotKeys(ctx)
	if err != nil {
		return view{}, err
	}
	return view{
		doc:   doc.JSON,
		rows:  rowsAt(doc.JSON, "keys"),
		table: func() string { return hotKeysTable(&doc.Body, top) },
		raw:   hotKeysGrid(doc.Body.Keys).raw,
	}, nil
}

// watchHotKeys redraws the table until the user interrupts it. It outlasts errors, since an overloaded
// cluster is the usual reason to run it.
func (a *app) watchHotKeys(ctx context.Context, admin *client.Admin, top int, screen string) error {
	tick := time.NewTicker(hotKeysEvery)
	defer tick.Stop()
	for ctx.Err() == nil {
		if _, err := io.WriteString(a.stdout, clearScreen+screen); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if v, err := hotKeysView(ctx, admin, top); err != nil {
			screen = wrapped("", "no answer, trying again: "+err.Error())
		} else {
			screen = v.table()
		}
	}
	return nil
}
