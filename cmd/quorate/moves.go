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
	"github.com/quoratedb/quorate/cmd/quorate/internal/term"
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

	WaitingFor []string `json:"waiting_for"`
}

// state returns the operation's state, or for whom it waits.
func (o *operationRow) state() string {
	if o.State == "running" && len(o.WaitingFor) > 0 {
		return "waiting for " + strings.Join(o.WaitingFor, ", ")
	}
	return o.State
}

type operationsDoc struct {
	Paused     bool              `json:"paused"`
	Operations []operationRow    `json:"operations"`
	Moves      []json.RawMessage `json:"moves"`
}

func (d *operationsDoc) grid() *grid {
	g := &grid{head: []string{"operation", "state", "replicas left", "in progress", "bytes left", "rate", "time left", "note"}, nums: []int{3, 4, 5, 6, 7}}
	for _, o := range d.Operations {
		g.add(o.ID, o.state(), o.Left, o.Moving, bytesText(o.BytesLeft), bytesText(o.RateBytes)+"/s", leftText(o.ETAMS), o.Note)
	}
	return g
}

func leftText(ms *int64) string {
	if ms == nil {
		return "-"
	}
	if *ms < time.Second.Milliseconds() {
		return "<1s"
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
	c := &cobra.Command{Use: "moves", Short: "Show the progress of replica moves between nodes", Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error {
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
	c.Flags().BoolVar(&wait, "wait", false, "show progress until all moves finish; Ctrl-C stops waiting, but the moves continue")
	a.clientFlags(c, asTable)
	return c
}

// newMovesAction returns the pause, resume or abort command.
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
	Note        string            `json:"note"`
	Nodes       []struct {
		Name       string `json:"name"`
		Zone       string `json:"zone"`
		Places     int    `json:"places"`
		PlacesThen int    `json:"places_then"`
		Receives   int64  `json:"receives_bytes"`
		Sends      int64  `json:"sends_bytes"`
		MinFree    *int64 `json:"room_worst_bytes"`
	} `json:"nodes"`
}

func newPlan(a *app) *cobra.Command {
	var drain []string
	var fewerZones bool
	c := &cobra.Command{Use: "plan", Short: "Show the moves needed to rebalance, and their cost", Args: cobra.NoArgs,
		Long: `Show the moves needed to balance the nodes, how long they would take at the current rate,
and the minimum free disk space on each node during the moves. This command changes nothing.

"ring apply" executes the plan. Unless the nodes run with --rebalance manual, the cluster
makes these moves automatically, except for those that --drain adds.`,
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
	c.Flags().StringSliceVar(&drain, "drain", nil, "plan as if these comma-separated nodes were drained; a plan that drains several nodes cannot be applied")
	c.Flags().BoolVar(&fewerZones, "fewer-zones", false, "allow partitions to span fewer zones than they do now")
	a.clientFlags(c, asTable)
	return c
}

func (d *planDoc) head() string {
	g := grid{}
	g.add("ring version", d.RingVersion)
	g.add("replicas that move", len(d.Moves))
	g.add("bytes", bytesText(d.Bytes))
	g.add("time at the current rate", leftText(d.TakesMS))
	g.add("partitions in fewer zones", d.FewerZones)
	g.add("partitions left one failure from losing quorum", d.Exposed)
	return g.String()
}

func (d *planDoc) grid() *grid {
	g := &grid{head: []string{"node", "zone", "replicas", "after", "receives", "sends", "min free"}, nums: []int{3, 4, 5, 6, 7}}
	for _, n := range d.Nodes {
		g.add(n.Name, dash(n.Zone), n.Places, n.PlacesThen, bytesText(n.Receives), bytesText(n.Sends), freeText(n.MinFree))
	}
	return g
}

func (d *planDoc) tail() string {
	switch {
	case d.Refused != "":
		return "\nthe plan cannot be applied: " + d.Refused + "\n"
	case d.Note != "" && len(d.Moves) == 0:
		return "\n" + term.Wrap("nothing can move now; "+printable(d.Note), 2) + "\n"
	case d.Note != "":
		return "\n" + term.Wrap("further moves are "+printable(d.Note), 2) + "\n\nquorate ring apply " + d.ID + "\n"
	case len(d.Moves) == 0:
		return "\nnothing has to move\n"
	}
	return "\nquorate ring apply " + d.ID + "\n"
}

func newApply(a *app) *cobra.Command {
	c := &cobra.Command{Use: "apply PLAN", Short: "Apply a plan from \"ring plan\"", Args: cobra.ExactArgs(1), RunE: func(c *cobra.Command, args []string) error {
		version, _, ok := strings.Cut(args[0], ".")
		if !ok {
			return usagef("%q is not a plan ID; \"ring plan\" prints one on its last line", args[0])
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
	awaitLines = 10 * time.Second // interval between progress lines when there is no terminal
	barWidth   = 30
)

// await shows an operation's progress until it finishes. done is false if the user stopped waiting.
func (a *app) await(ctx context.Context, id string) (done bool, err error) {
	ctx, cancel := interruptible(ctx)
	defer cancel()
	most, began := 0, time.Now()
	var said time.Time
	note := ""
	for {
		r, err := a.ask(ctx, rest.Request{Method: http.MethodGet, Path: "/v1/operations/" + url.PathEscape(id)})
		if ctx.Err() != nil {
			a.endBar()
			fmt.Fprintln(a.stderr, "the operation continues in the background; \"quorate ring moves\" shows its progress")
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
		if o.State == "running" && len(o.WaitingFor) == 0 {
			o.slowTo(most-o.Left, time.Since(began))
		}
		if o.Note != note && o.State != "done" {
			note = o.Note
			a.sayNote(note)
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

// slowTo raises the estimated time left to match the progress observed so far. The node estimates from
// bytes alone, but even a small replica has to wait for ring changes.
func (o *operationRow) slowTo(moved int, took time.Duration) {
	if moved == 0 {
		return
	}
	if ms := took.Milliseconds() * int64(o.Left) / int64(moved); o.ETAMS == nil || ms > *o.ETAMS {
		o.ETAMS = &ms
	}
}

// sayWait tells the user if an operation that has just begun waits for a node. The change itself has succeeded,
// so a failure to find that out is not an error.
func (a *app) sayWait(ctx context.Context, id string) {
	var o operationRow
	_, err := a.read(ctx, rest.Request{Method: http.MethodGet, Path: "/v1/operations/" + url.PathEscape(id)}, &o)
	if err == nil && len(o.WaitingFor) > 0 {
		a.sayNote(o.Note)
	}
}

// sayNote prints an operation's note above the bar, which has no room for it.
func (a *app) sayNote(note string) {
	if note == "" {
		return
	}
	if a.errTTY {
		fmt.Fprint(a.stderr, "\r\x1b[K")
	}
	fmt.Fprintln(a.stderr, printable(note)) // not wrapped, so that its command can be copied
}

func (a *app) bar(o *operationRow, most int) {
	moved := most - o.Left
	text := fmt.Sprintf("%s: %d of %d replicas moved", printable(o.state()), moved, most)
	switch {
	case o.State == "done":
		text = fmt.Sprintf("done: %d replicas moved", most)
	case o.State == "running" && o.ETAMS != nil && *o.ETAMS >= time.Second.Milliseconds():
		text += fmt.Sprintf(", %s/s, %s left", bytesText(o.RateBytes), leftText(o.ETAMS))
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
