package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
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

// lossDoc is the reply, with one raw row per partition.
type lossDoc struct {
	Applied    bool              `json:"applied"`
	Partitions []json.RawMessage `json:"partitions"`
	Refused    []struct {
		Partition int    `json:"partition"`
		Reason    string `json:"reason"`
	} `json:"refused"`
	Cluster *refoundDoc `json:"cluster"`
}

// send requests the plan and, with --yes, applies it.
func (l *lastResort) send(c *cobra.Command, a *app, path string, body map[string]any) (doc any, d lossDoc, err error) {
	if len(l.partitions) > 0 {
		body["partitions"] = l.partitions
	}
	body["apply"] = l.yes
	r, err := jsonRequest(http.MethodPost, path, body)
	if err != nil {
		return nil, d, err
	}
	r.Write, r.Repeat = l.yes, !l.yes
	doc, err = a.read(c.Context(), r, &d)
	return doc, d, err
}

// show prints the rows and says whether the plan was applied.
func (l *lastResort) show(a *app, doc any, d *lossDoc, g *grid, none, done string) error {
	for _, r := range d.Refused {
		fmt.Fprintf(a.stderr, "partition %d is skipped: %s\n", r.Partition, r.Reason)
	}
	switch {
	case len(d.Partitions) == 0 && len(d.Refused) == 0:
		fmt.Fprintln(a.stderr, none)
	case d.Applied:
		fmt.Fprintf(a.stderr, "%d partitions: %s; \"quorate cluster\" shows them under possible loss from now on\n", len(d.Partitions), done)
	case len(d.Partitions) > 0:
		fmt.Fprintln(a.stderr, "nothing was changed; --yes applies this plan, which cannot be undone")
	}
	return a.show(view{doc: doc, rows: items(d.Partitions), raw: g.raw, table: g.String})
}

type lossOwner struct {
	Node    string `json:"node"`
	State   string `json:"state"`
	Answers bool   `json:"answers"`
}

// String returns the node's name and the reason why its replica is unusable.
func (o lossOwner) String() string {
	if o.Answers || o.State == "suspect" {
		return o.Node + " (" + o.State + ")"
	}
	return o.Node + " (" + o.State + ", silent)"
}

func newRepairForceFull(a *app) *cobra.Command {
	var l lastResort
	c := &cobra.Command{Use: "force-full", Short: "Accept data loss in partitions with no full replica left (last resort)", Args: cobra.NoArgs,
		Long: `Recover partitions of eventual buckets in which every full replica is damaged or permanently
lost. The replicas that were still being filled are declared full, with whatever data they
have. If there are none, the partition starts empty. Acknowledged writes may be lost and
deleted keys may reappear. The possible loss is recorded permanently.

First try everything that could bring a full replica back: this command is safe only if the
replicas are really lost. Without --yes nothing is changed.`,
		RunE: func(c *cobra.Command, _ []string) error {
			doc, d, err := l.send(c, a, "/v1/repair", map[string]any{"force_full": true})
			if err != nil {
				return err
			}
			g := grid{head: []string{"partition", "n", "gives up", "becomes full"}, nums: []int{1, 2}}
			for _, raw := range d.Partitions {
				var p struct {
					Partition int         `json:"partition"`
					N         int         `json:"n"`
					GivesUp   []lossOwner `json:"gives_up"`
					Full      []string    `json:"full"`
				}
				if _, err := decode(raw, &p); err != nil {
					return err
				}
				full := strings.Join(p.Full, " ")
				if full == "" {
					full = "the first new store, empty"
				}
				g.add(p.Partition, p.N, owners(p.GivesUp), full)
			}
			return l.show(a, doc, &d, &g, "every partition has a reachable full owner or is waiting for new stores: there is nothing to give up",
				"their lost owners were given up, and the replicas are being filled from the remaining data")
		}}
	l.flags(c)
	a.clientFlags(c, asTable)
	return c
}

func owners(list []lossOwner) string {
	var out []string
	for _, o := range list {
		out = append(out, o.String())
	}
	return strings.Join(out, " ")
}

func newRecover(a *app) *cobra.Command {
	var l lastResort
	var from []string
	c := &cobra.Command{Use: "recover", Short: "Recover strong partitions that have lost their majority (last resort)", Args: cobra.NoArgs,
		Long: `Recover partitions of strong buckets that have permanently lost a majority of their members.
Each partition restarts, as a new incarnation, from the logs of one or two reachable
members. Acknowledged writes may be lost, and earlier ETags never match again. The possible
loss is recorded permanently. The command is refused while a majority is reachable.

The excluded members must really be gone. If they are only cut off, they may keep serving,
and the writes they acknowledge are lost. They can rejoin only with an empty data directory.
Without --yes nothing is changed.`,
		RunE: func(c *cobra.Command, _ []string) error {
			body := map[string]any{}
			if len(from) > 0 {
				body["from"] = from
			}
			doc, d, err := l.send(c, a, "/v1/cluster/recover", body)
			if err != nil {
				return err
			}
			if d.Cluster != nil {
				return a.showRefound(doc, &d)
			}
			g := grid{head: []string{"partition", "epoch", "members", "recovers from", "gives up"}, nums: []int{1, 2}}
			for _, raw := range d.Partitions {
				var p recoverRow
				if _, err := decode(raw, &p); err != nil {
					return err
				}
				g.add(p.Partition, p.Epoch, p.members(), p.sources(), dash(strings.Join(p.GivesUp, " ")))
			}
			return l.show(a, doc, &d, &g, "every partition has a majority of its members: there is nothing to recover",
				"they continue from the surviving logs, as a new incarnation")
		}}
	l.flags(c)
	c.Flags().StringSliceVar(&from, "from", nil, "recover from the logs of these nodes, at most two (default: the most up-to-date reachable ones)")
	a.clientFlags(c, asTable)
	return c
}

type recoverRow struct {
	Partition int    `json:"partition"`
	Epoch     uint64 `json:"epoch"`
	Members   []struct {
		lossOwner
		Log *struct {
			Epoch uint64 `json:"epoch"`
			Index uint64 `json:"index"`
			Full  bool   `json:"full"`
		} `json:"log"`
	} `json:"members"`
	From    []string `json:"from"`
	GivesUp []string `json:"gives_up"`
	Empty   bool     `json:"empty"`
}

// members lists each member with the last position in its log.
func (p *recoverRow) members() string {
	var out []string
	for _, m := range p.Members {
		text := m.String()
		if m.Log != nil {
			text = m.Node + " " + strconv.FormatUint(m.Log.Epoch, 10) + "." + strconv.FormatUint(m.Log.Index, 10)
			if !m.Log.Full {
				text += " (damaged)"
			}
		}
		out = append(out, text)
	}
	return strings.Join(out, ", ")
}

func (p *recoverRow) sources() string {
	if p.Empty {
		return strings.Join(p.From, " ") + ", without keys"
	}
	return strings.Join(p.From, " ")
}
