package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/term"
	"github.com/quoratedb/quorate/protocol"
)

// operationState returns an operation's state, or for whom it waits.
func operationState(o *protocol.Operation) string {
	if o.State == protocol.OperationRunning && len(o.WaitingFor) > 0 {
		return "waiting for " + strings.Join(o.WaitingFor, ", ")
	}
	return o.State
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

type operationsDoc = client.Document[protocol.OperationList]

func (a *app) showOperations(doc *operationsDoc) error {
	g := grid{
		head: []string{"operation", "state", "replicas left", "in progress", "bytes left", "rate", "time left", "note"},
		nums: []int{3, 4, 5, 6, 7},
	}
	for _, o := range doc.Body.Operations {
		g.add(o.ID, operationState(&o), o.Left, o.Moving, bytesText(o.BytesLeft), bytesText(o.RateBytes)+"/s", leftText(o.ETAMS), o.Note)
	}
	return a.show(view{doc: doc.JSON, table: g.String, raw: g.raw})
}

func newMoves(a *app) *cobra.Command {
	var wait bool
	c := &cobra.Command{Use: "moves", Short: "Show the progress of replica moves between nodes", Args: cobra.NoArgs}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		if wait {
			_, err := a.await(ctx, admin, protocol.OperationMoves)
			return err
		}
		doc, err := admin.Operations(ctx)
		if err != nil {
			return err
		}
		return a.showOperations(doc)
	})
	c.Flags().BoolVar(&wait, "wait", false, "show progress until all moves finish; Ctrl-C stops waiting, but the moves continue")
	a.clientFlags(c, asTable)
	return c
}

// newMovesAction returns the pause, resume or abort command.
func newMovesAction(a *app, use string, action func(*client.Admin, context.Context) (*operationsDoc, error), short string) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Args: cobra.NoArgs}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		doc, err := action(admin, ctx)
		if err != nil {
			return err
		}
		return a.showOperations(doc)
	})
	a.clientFlags(c, asTable)
	return c
}

func newPlan(a *app) *cobra.Command {
	var request protocol.PlanRequest
	c := &cobra.Command{
		Use:   "plan",
		Short: "Show the moves needed to rebalance, and their cost",
		Args:  cobra.NoArgs,
		Long: `Show the moves needed to balance the nodes, how long they would take at the current rate,
and the minimum free disk space on each node during the moves. This command changes nothing.

"ring apply" executes the plan. Unless the nodes run with --rebalance manual, the cluster
makes these moves automatically, except for those that --drain adds.`,
	}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		doc, err := admin.Plan(ctx, request)
		if err != nil {
			return err
		}
		g := planGrid(&doc.Body)
		table := func() string { return planSummary(&doc.Body) + "\n" + g.String() + planAdvice(&doc.Body) }
		return a.show(view{doc: doc.JSON, rows: rowsAt(doc.JSON, "moves"), table: table, raw: g.raw})
	})
	c.Flags().StringSliceVar(&request.Drain, "drain", nil,
		"plan as if these comma-separated nodes were drained; a plan that drains several nodes cannot be applied")
	c.Flags().BoolVar(&request.FewerZones, "fewer-zones", false, "allow partitions to span fewer zones than they do now")
	a.clientFlags(c, asTable)
	return c
}

func planSummary(d *protocol.Plan) string {
	g := grid{}
	g.add("ring version", d.RingVersion)
	g.add("replicas that move", len(d.Moves))
	g.add("bytes", bytesText(d.Bytes))
	g.add("time at the current rate", leftText(d.TakesMS))
	g.add("partitions in fewer zones", d.FewerZones)
	g.add("partitions left one failure from losing quorum", d.Exposed)
	return g.String()
}

func planGrid(d *protocol.Plan) *grid {
	g := &grid{head: []string{"node", "zone", "replicas", "after", "receives", "sends", "min free"}, nums: []int{3, 4, 5, 6, 7}}
	for _, n := range d.Nodes {
		g.add(n.Name, dash(n.Zone), n.Places, n.PlacesThen, bytesText(n.ReceivesBytes), bytesText(n.SendsBytes), freeText(n.RoomWorstBytes))
	}
	return g
}

func planAdvice(d *protocol.Plan) string {
	switch {
	case d.Refused != nil:
		return "\nthe plan cannot be applied: " + *d.Refused + "\n"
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
	c := &cobra.Command{Use: "apply PLAN", Short: "Apply a plan from \"ring plan\"", Args: cobra.ExactArgs(1)}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		if !strings.Contains(args[0], ".") {
			return usagef("%q is not a plan ID; \"ring plan\" prints one on its last line", args[0])
		}
		doc, err := admin.ApplyPlan(ctx, args[0])
		if err != nil {
			return err
		}
		return a.showOperations(doc)
	})
	a.clientFlags(c, asTable)
	return c
}

const (
	awaitPoll  = 500 * time.Millisecond
	awaitLines = 10 * time.Second // interval between progress lines when there is no terminal
	barWidth   = 30
)

// await shows an operation's progress until it finishes. done is false if the user stopped waiting.
func (a *app) await(ctx context.Context, admin *client.Admin, id string) (done bool, err error) {
	most, began := 0, time.Now()
	var said time.Time
	note := ""
	for {
		doc, err := admin.Operation(ctx, id)
		if ctx.Err() != nil {
			a.endBar()
			fmt.Fprintln(a.stderr, "the operation continues in the background; \"quorate ring moves\" shows its progress")
			return false, nil
		}
		if err != nil {
			a.endBar()
			return false, err
		}
		o := &doc.Body
		most = max(most, o.Left)
		if o.State == protocol.OperationRunning && len(o.WaitingFor) == 0 {
			slowTo(o, most-o.Left, time.Since(began))
		}
		if o.Note != note && o.State != protocol.OperationDone {
			note = o.Note
			a.sayNote(note)
		}
		if now := time.Now(); a.errTTY || o.State == protocol.OperationDone || now.Sub(said) >= awaitLines {
			said = now
			a.bar(o, most)
		}
		if o.State == protocol.OperationDone {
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
func slowTo(o *protocol.Operation, moved int, took time.Duration) {
	if moved == 0 {
		return
	}
	if ms := took.Milliseconds() * int64(o.Left) / int64(moved); o.ETAMS == nil || ms > *o.ETAMS {
		o.ETAMS = &ms
	}
}

// sayWait tells the user if an operation that has just begun waits for a node. The change itself has succeeded,
// so a failure to find that out is not an error.
func (a *app) sayWait(ctx context.Context, admin *client.Admin, id string) {
	doc, err := admin.Operation(ctx, id)
	if err == nil && len(doc.Body.WaitingFor) > 0 {
		a.sayNote(doc.Body.Note)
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

func (a *app) bar(o *protocol.Operation, most int) {
	moved := most - o.Left
	text := fmt.Sprintf("%s: %d of %d replicas moved", printable(operationState(o)), moved, most)
	switch {
	case o.State == protocol.OperationDone:
		text = fmt.Sprintf("done: %d replicas moved", most)
	case o.State == protocol.OperationRunning && o.ETAMS != nil && *o.ETAMS >= time.Second.Milliseconds():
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
