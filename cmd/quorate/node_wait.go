package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

// waitPoll is the pause between two looks at the cluster. Each makes a node probe all others.
const waitPoll = 250 * time.Millisecond

// nodeWait waits for nodes to reach a state.
type nodeWait struct {
	names []string // none: all nodes
	state string   // "up" or "down"
	limit time.Duration
}

func newNodeWait(a *app) *cobra.Command {
	var w nodeWait
	c := &cobra.Command{
		Use:   "wait [NODE...]",
		Short: "Wait until nodes are up, or down",
		Long: `Wait until the named nodes are up: they serve, none of their partitions is
still being filled, and they have caught up with the writes that they missed.
A draining node counts as up. Without names, wait until the cluster has formed
and all its nodes are up.

The nodes need not have started or joined yet. The exit code is 0 once they are
up, and 5 if --timeout passes first.`,
		Example: "  systemctl restart quorate && quorate node wait n2\n  quorate node wait n2 --for down --addrs 10.0.0.1:7400",
		RunE: func(c *cobra.Command, names []string) error {
			w.names = names
			switch {
			case w.state != "up" && w.state != "down":
				return usagef("--for: %q is neither up nor down", w.state)
			case w.state == "down" && len(names) == 0:
				return usagef("--for down needs the name of a node")
			case w.limit < 0:
				return usagef("--timeout: %v is negative", w.limit)
			}
			a.timeout = defaultTimeout // of one look; this command's --timeout limits the whole wait
			return a.withClient(c.Context(), func(ctx context.Context, c *client.Client) error {
				return w.run(ctx, a, c.Admin())
			})
		},
	}
	f := c.Flags()
	f.StringSliceVar(&a.addrs, "addrs", a.defaultAddrs(),
		"API addresses of nodes, tried in this order, failed ones last (env QUORATE_ADDRS)")
	f.StringVar(&w.state, "for", "up", "up, or down (which includes stopped)")
	f.DurationVar(&w.limit, "timeout", 5*time.Minute, "how long to wait; 0 means no limit")
	return c
}

func (w *nodeWait) run(ctx context.Context, a *app, admin *client.Admin) error {
	if w.limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, w.limit)
		defer cancel()
	}
	said := ""
	for ctx.Err() == nil {
		why, err := w.look(ctx, admin)
		switch {
		case err == nil && why == "":
			return nil
		case ctx.Err() != nil:
			continue
		case exitCode(err) == exitUnavailable:
			why = err.Error()
		case err != nil:
			return err
		}
		if why != said {
			said = why
			fmt.Fprintln(a.stderr, "waiting: "+printable(why))
		}
		select {
		case <-ctx.Done():
		case <-time.After(waitPoll):
		}
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return &coded{exitUnavailable, fmt.Errorf("gave up after %v: %s", w.limit, printable(cmp.Or(said, "no node answered")))}
	}
	return errors.New("interrupted")
}

// look returns what is left to wait for, or "" if nothing is.
func (w *nodeWait) look(ctx context.Context, admin *client.Admin) (why string, err error) {
	doc, err := admin.Status(ctx)
	if err != nil {
		return "", err
	}
	d := &doc.Body
	if d.Waiting != "" || d.Partitions.Total == 0 {
		return strings.TrimSuffix("the cluster has no ring yet: "+d.Waiting, ": "), nil
	}
	nodes := d.Nodes
	advice := ""
	if w.state == "up" {
		advice = downAdvice(nodes)
	}
	nodes = slices.DeleteFunc(nodes, func(n protocol.NodeStatus) bool {
		return n.State == protocol.NodeRetired || len(w.names) > 0 && !slices.Contains(w.names, n.Name)
	})
	var left []string
	for _, name := range w.names {
		if !slices.ContainsFunc(nodes, func(n protocol.NodeStatus) bool { return n.Name == name }) {
			left = append(left, name+" is not in the cluster")
		}
	}
	reached := map[protocol.NodeState]string{
		protocol.NodeUp:       "up",
		protocol.NodeDraining: "up",
		protocol.NodeDown:     "down",
		protocol.NodeStopped:  "down",
	}
	for _, n := range nodes {
		switch {
		case reached[n.State] != w.state:
			left = append(left, n.Name+" is "+string(n.State))
		case w.state == "up" && n.Version == "": // a frozen node stays up until gossip gives up on it
			left = append(left, n.Name+" is not answering")
		case w.state == "up" && n.Behind > 0:
			left = append(left, n.Name+" is catching up")
		}
	}
	if len(left) == 0 {
		return "", nil
	}
	return strings.Join(left, ", ") + advice, nil
}

// downAdvice says how to stop waiting for the nodes that are down. Others may need them to fill or to catch up.
func downAdvice(nodes []protocol.NodeStatus) (advice string) {
	down, members := 0, 0
	for _, n := range nodes {
		if n.State != protocol.NodeRetired {
			members++
		}
		if n.State == protocol.NodeDown || n.State == protocol.NodeStopped {
			down++
			advice += "; " + startOrRemove(n.Name)
		}
	}
	if 2*down > members { // they may all be healthy, and must not be given up on one node's word
		return "; the node that answered reaches too few others and may be cut off: ask another with --addrs, or start those that are down"
	}
	return advice
}

// startOrRemove names the two ways to end a wait for a node that is down.
func startOrRemove(node string) string {
	return fmt.Sprintf(`start %s, or give it up with "quorate node remove %s --yes"`, node, node)
}
