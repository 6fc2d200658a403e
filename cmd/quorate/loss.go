package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

// These commands are last resorts. Each shows what it would discard and acts only with --yes.

// lastResort holds the flags shared by "repair force-full" and "ring recover".
type lastResort struct {
	partitions []int
	yes        bool
}

func (l *lastResort) flags(c *cobra.Command) {
	c.Flags().IntSliceVar(&l.partitions, "partition", nil, "comma-separated partitions (default: all affected partitions)")
	c.Flags().BoolVar(&l.yes, "yes", false, "apply the plan instead of only showing it")
}

// lossPlan is what the two commands print: a grid with a row for each partition, and the partitions left out.
type lossPlan struct {
	doc     json.RawMessage
	applied bool
	refused []protocol.RefusedPartition
	grid    *grid
	none    string // what to say if no partition needs it
	done    string // what has become of the partitions once it is applied
}

// showLossPlan prints the rows and says whether the plan was applied.
func (a *app) showLossPlan(p lossPlan) error {
	for _, r := range p.refused {
		fmt.Fprintf(a.stderr, "partition %d is skipped: %s\n", r.Partition, r.Reason)
	}
	partitions := len(p.grid.rows)
	switch {
	case partitions == 0 && len(p.refused) == 0:
		fmt.Fprintln(a.stderr, p.none)
	case p.applied:
		fmt.Fprintf(a.stderr, "%d partitions: %s; \"quorate cluster\" shows them under possible loss from now on\n", partitions, p.done)
	case partitions > 0:
		fmt.Fprintln(a.stderr, "nothing was changed; --yes applies this plan, which cannot be undone")
	}
	return a.show(view{doc: p.doc, rows: rowsAt(p.doc, "partitions"), table: p.grid.String, raw: p.grid.raw})
}

// ownerText returns a node's name and the reason why its replica is unusable.
func ownerText(o protocol.OwnerState) string {
	if o.Answers || o.State == "suspect" {
		return o.Node + " (" + o.State + ")"
	}
	return o.Node + " (" + o.State + ", silent)"
}

func newRepairForceFull(a *app) *cobra.Command {
	var l lastResort
	c := &cobra.Command{
		Use:   "force-full",
		Short: "Accept data loss in partitions with no full replica left (last resort)",
		Args:  cobra.NoArgs,
		Long: `Recover partitions of eventual buckets in which every full replica is damaged or permanently
lost. The replicas that were still being filled are declared full, with whatever data they
have. If there are none, the partition starts empty. Acknowledged writes may be lost and
deleted keys may reappear. The possible loss is recorded permanently.

First try everything that could bring a full replica back: this command is safe only if the
replicas are really lost. Without --yes nothing is changed.`,
	}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		doc, err := admin.ForceFull(ctx, l.partitions, l.yes)
		if err != nil {
			return err
		}
		g := &grid{head: []string{"partition", "n", "gives up", "becomes full"}, nums: []int{1, 2}}
		for _, p := range doc.Body.Partitions {
			g.add(p.Partition, p.N, owners(p.GivesUp), cmp.Or(strings.Join(p.Full, " "), "the first new store, empty"))
		}
		return a.showLossPlan(lossPlan{
			doc:     doc.JSON,
			applied: doc.Body.Applied,
			refused: doc.Body.Refused,
			grid:    g,
			none:    "every partition has a reachable full owner or is waiting for new stores: there is nothing to give up",
			done:    "their lost owners were given up, and the replicas are being filled from the remaining data",
		})
	})
	l.flags(c)
	a.clientFlags(c, asTable)
	return c
}

func owners(list []protocol.OwnerState) string {
	var out []string
	for _, o := range list {
		out = append(out, ownerText(o))
	}
	return strings.Join(out, " ")
}

func newRecover(a *app) *cobra.Command {
	var l lastResort
	var from []string
	c := &cobra.Command{
		Use:   "recover",
		Short: "Recover strong partitions that have lost their majority (last resort)",
		Args:  cobra.NoArgs,
		Long: `Recover partitions of strong buckets that have permanently lost a majority of their members.
Each partition restarts, as a new incarnation, from the logs of one or two reachable
members. Acknowledged writes may be lost, and earlier ETags never match again. The possible
loss is recorded permanently. The command is refused while a majority is reachable.

The excluded members must really be gone. If they are only cut off, they may keep serving,
and the writes they acknowledge are lost. They can rejoin only with an empty data directory.
Without --yes nothing is changed.`,
	}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		doc, err := admin.Recover(ctx, protocol.RecoveryRequest{Partitions: l.partitions, From: from, Apply: l.yes})
		if err != nil {
			return err
		}
		if doc.Body.Cluster != nil {
			return a.showRefound(doc)
		}
		g := &grid{head: []string{"partition", "epoch", "members", "recovers from", "gives up"}, nums: []int{1, 2}}
		for _, p := range doc.Body.Partitions {
			g.add(p.Partition, p.Epoch, membersText(&p), sourcesText(&p), dash(strings.Join(p.GivesUp, " ")))
		}
		return a.showLossPlan(lossPlan{
			doc:     doc.JSON,
			applied: doc.Body.Applied,
			refused: doc.Body.Refused,
			grid:    g,
			none:    "every partition has a majority of its members: there is nothing to recover",
			done:    "they continue from the surviving logs, as a new incarnation",
		})
	})
	l.flags(c)
	c.Flags().StringSliceVar(&from, "from", nil,
		"recover from the logs of these nodes, at most two (default: the most up-to-date reachable ones)")
	a.clientFlags(c, asTable)
	return c
}

// membersText lists each member with the last position in its log.
func membersText(p *protocol.RecoveredPartition) string {
	var out []string
	for _, m := range p.Members {
		text := ownerText(m.OwnerState)
		if m.Log != nil {
			text = m.Node + " " + logPosition(m.Log)
			if !m.Log.Intact {
				text += " (damaged)"
			}
		}
		out = append(out, text)
	}
	return strings.Join(out, ", ")
}

func sourcesText(p *protocol.RecoveredPartition) string {
	if p.Empty {
		return strings.Join(p.From, " ") + ", without keys"
	}
	return strings.Join(p.From, " ")
}

func logPosition(end *protocol.LogEnd) string { return fmt.Sprintf("%d.%d", end.Epoch, end.Index) }
