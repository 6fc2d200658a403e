package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
)

type operationRow struct {
	ID        string `json:"id"`
	State     string `json:"state"`
	Left      int    `json:"left"`
	Moving    int    `json:"moving"`
	BytesLeft int64  `json:"bytes_left"`
	RateBytes int64  `json:"rate_bytes"`
	ETAMS     *int64 `json:"eta_ms"`
	Note      string `json:"note"`
}

type operationsDoc struct {
	Paused     bool              `json:"paused"`
	Operations []operationRow    `json:"operations"`
	Moves      []json.RawMessage `json:"moves"`
}

func (d *operationsDoc) grid() *grid {
	g := &grid{head: []string{"operation", "state", "replicas left", "on their way", "bytes left", "rate", "time left", "note"}, nums: []int{3, 4, 5, 6, 7}}
	for _, o := range d.Operations {
		g.add(o.ID, o.State, o.Left, o.Moving, bytesText(o.BytesLeft), bytesText(o.RateBytes)+"/s", leftText(o.ETAMS), o.Note)
	}
	return g
}

func leftText(ms *int64) string {
	if ms == nil {
		return "-"
	}
	return (time.Duration(*ms) * time.Millisecond).Round(time.Second).String()
}

func (a *app) showOperations(r *rest.Reply) error {
	var d operationsDoc
	doc, err := decode(r.Body, &d)
	if err != nil {
		return err
	}
	g := d.grid()
	return a.show(view{doc: doc, table: g.String, raw: g.raw})
}

func newMoves(a *app) *cobra.Command {
	var wait bool
	c := &cobra.Command{Use: "moves", Short: "Show which replicas move between nodes, and how far it is", Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error {
		if wait {
			_, err := a.await(c.Context(), "moves")
			return err
		}
		r, err := a.ask(c.Context(), rest.Request{Method: http.MethodGet, Path: "/v1/operations"})
		if err != nil {
			return err
		}
		return a.showOperations(r)
	}}
	c.Flags().BoolVar(&wait, "wait", false, "show the progress until nothing is left; Ctrl-C leaves it to go on")
	a.clientFlags(c, asTable)
	return c
}

// newMovesAction is one of pause, resume and abort.
func newMovesAction(a *app, use, action, short string) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error {
		r, err := a.ask(c.Context(), rest.Request{Method: http.MethodPost, Path: "/v1/operations/moves:" + action, Write: true, Repeat: true})
		if err != nil {
			return err
		}
		return a.showOperations(r)
	}}
	a.clientFlags(c, asTable)
	return c
}

type planDoc struct {
	ID          string            `json:"id"`
	RingVersion uint64            `json:"ring_version"`
	Moves       []json.RawMessage `json:"moves"`
	Bytes       int64             `json:"bytes"`
	TakesMS     *int64            `json:"takes_ms"`
	FewerZones  int               `json:"fewer_zones"`
	Exposed     int               `json:"exposed"`
	Refused     string            `json:"refused"`
	Nodes       []struct {
		Name        string `json:"name"`
		Zone        string `json:"zone"`
		Places      int    `json:"places"`
		PlacesThen  int    `json:"places_then"`
		Receives    int64  `json:"receives_bytes"`
		Sends       int64  `json:"sends_bytes"`
		RoomAtWorst *int64 `json:"room_worst_bytes"`
	} `json:"nodes"`
}

func newPlan(a *app) *cobra.Command {
	var drain []string
	var fewerZones bool
	c := &cobra.Command{Use: "plan", Short: "Show what would move between nodes, and what it would cost", Args: cobra.NoArgs,
		Long: `Show what would move so that every node has its share, how long it takes at the present pace, and
the disk space left on each node at the worst moment. Nothing is changed. "ring apply" carries the
plan out; without --rebalance manual the cluster does so by itself, but for what --drain adds.`,
		RunE: func(c *cobra.Command, _ []string) error {
			body := map[string]any{"fewer_zones": fewerZones}
			if len(drain) > 0 {
				body["drain"] = drain
			}
			req, err := jsonRequest(http.MethodPost, "/v1/cluster/plans", body)
			if err != nil {
				return err
			}
			req.Write, req.Repeat = false, true
			var d planDoc
			doc, err := a.read(c.Context(), req, &d)
			if err != nil {
				return err
			}
			g := d.grid()
			return a.show(view{doc: doc, rows: items(d.Moves), raw: g.raw, table: func() string { return d.head() + "\n" + g.String() + d.tail() }})
		}}
	c.Flags().StringSliceVar(&drain, "drain", nil, "as if these nodes were to be emptied, comma separated; only a plan for one can be applied")
	c.Flags().BoolVar(&fewerZones, "fewer-zones", false, "partitions may end in fewer zones than now")
	a.clientFlags(c, asTable)
	return c
}

func (d *planDoc) head() string {
	g := grid{}
	g.add("ring version", d.RingVersion)
	g.add("replicas that move", len(d.Moves))
	g.add("bytes", bytesText(d.Bytes))
	g.add("time at the present pace", leftText(d.TakesMS))
	g.add("partitions in fewer zones", d.FewerZones)
	g.add("without a quorum if a node is lost then", d.Exposed)
	return g.String()
}

func (d *planDoc) grid() *grid {
	g := &grid{head: []string{"node", "zone", "replicas", "then", "receives", "sends", "least room"}, nums: []int{3, 4, 5, 6, 7}}
	for _, n := range d.Nodes {
		g.add(n.Name, dash(n.Zone), n.Places, n.PlacesThen, bytesText(n.Receives), bytesText(n.Sends), roomText(n.RoomAtWorst))
	}
	return g
}

func (d *planDoc) tail() string {
	switch {
	case d.Refused != "":
		return "\nit cannot be carried out: " + d.Refused + "\n"
	case len(d.Moves) == 0:
		return "\nnothing has to move\n"
	}
	return "\nquorate ring apply " + d.ID + "\n"
}

func newApply(a *app) *cobra.Command {
	c := &cobra.Command{Use: "apply PLAN", Short: "Carry out a plan of \"ring plan\"", Args: cobra.ExactArgs(1), RunE: func(c *cobra.Command, args []string) error {
		version, _, ok := strings.Cut(args[0], ".")
		if !ok {
			return usagef("%q is no plan; \"ring plan\" ends with one", args[0])
		}
		r, err := a.ask(c.Context(), rest.Request{Method: http.MethodPost, Path: "/v1/cluster/plans/" + url.PathEscape(args[0]) + ":apply",
			Header: http.Header{"If-Match": {`"` + version + `"`}}, Write: true})
		if err != nil {
			return err
		}
		return a.showOperations(r)
	}}
	a.clientFlags(c, asTable)
	return c
}

const (
	awaitPoll  = 500 * time.Millisecond
	awaitLines = 10 * time.Second // between two lines where no terminal shows a bar
	barWidth   = 30
)

// await shows how an operation goes until it is done; false: the user has left it to go on.
func (a *app) await(ctx context.Context, id string) (done bool, err error) {
	ctx, cancel := interruptible(ctx)
	defer cancel()
	most, began := 0, time.Now()
	var said time.Time
	for {
		r, err := a.ask(ctx, rest.Request{Method: http.MethodGet, Path: "/v1/operations/" + url.PathEscape(id)})
		if ctx.Err() != nil {
			a.endBar()
			fmt.Fprintln(a.stderr, "it goes on without this command; \"quorate ring moves\" shows it")
			return false, nil
		}
		if err != nil {
			a.endBar()
			return false, err
		}
		var o operationRow
		if _, err := decode(r.Body, &o); err != nil {
			return false, err
		}
		most = max(most, o.Left)
		if o.State == "running" {
			o.slowTo(most-o.Left, time.Since(began))
		}
		if now := time.Now(); a.errTTY || o.State == "done" || now.Sub(said) >= awaitLines {
			said = now
			a.bar(&o, most)
		}
		if o.State == "done" {
			a.endBar()
			return true, nil
		}
		select {
		case <-ctx.Done():
		case <-time.After(awaitPoll):
		}
	}
}

// slowTo raises the time left to what the pace seen so far implies. The node counts only bytes,
// but a small replica takes its time for ring changes.
func (o *operationRow) slowTo(moved int, took time.Duration) {
	if moved == 0 {
		return
	}
	if ms := took.Milliseconds() * int64(o.Left) / int64(moved); o.ETAMS == nil || ms > *o.ETAMS {
		o.ETAMS = &ms
	}
}

func (a *app) bar(o *operationRow, most int) {
	moved := most - o.Left
	text := fmt.Sprintf("%s: %d of %d replicas moved, %s/s, %s left", o.State, moved, most, bytesText(o.RateBytes), leftText(o.ETAMS))
	if o.State == "done" {
		text = fmt.Sprintf("done: %d replicas moved", most)
	}
	if o.State == "paused" && o.Note != "" {
		text += "; " + o.Note
	}
	if !a.errTTY {
		fmt.Fprintln(a.stderr, text)
		return
	}
	full := barWidth * moved / max(1, most)
	if most == 0 {
		full = barWidth
	}
	fmt.Fprintf(a.stderr, "\r\x1b[K[%s%s] %s", strings.Repeat("#", full), strings.Repeat("-", barWidth-full), text)
}

func (a *app) endBar() {
	if a.errTTY {
		fmt.Fprintln(a.stderr)
	}
}
