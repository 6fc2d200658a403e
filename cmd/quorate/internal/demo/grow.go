package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/internal/process"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/sim/live"
)

// addableMax limits how many nodes can be added to a demo.
const addableMax = 5

// addable returns how many nodes can be added. If node numbers start out as single digits, they stay that
// way, so one keystroke selects a node.
func (o *Options) addable() int {
	most := NodesMax
	if o.Nodes <= 9 {
		most = 9
	}
	if o.isolates() {
		most = min(most, live.LinksMax)
	}
	return min(addableMax, max(0, most-o.Nodes))
}

// add starts the next node. The cluster then rebalances automatically.
func (d *demo) add(ctx context.Context) {
	i := len(d.children)
	if i == len(d.plans) {
		d.console.line("add: this demo is limited to %d nodes", i)
		return
	}
	if err := portsFree(ctx, d.plans[i:i+1]); err != nil {
		d.console.line("add: %v", err)
		return
	}
	d.addChild(d.plans[i])
	d.act(ctx, Start, i)
}

// drain starts or cancels the drain of a node.
func (d *demo) drain(ctx context.Context, a Action, node int) {
	name := d.plans[node].name
	change := func(admin *client.Admin, ctx context.Context) (*client.Document[protocol.NodeChange], error) {
		if a == Drain {
			return admin.DrainNode(ctx, name, protocol.NodeChangeRequest{})
		}
		return admin.UndrainNode(ctx, name)
	}
	if _, err := askRunning(ctx, d, d.children, change); err != nil {
		d.console.line("%s %s: %v", a, name, err)
		return
	}
	d.console.line("%s %s: done; the status line shows the remaining moves", a, name)
}

// askRunning tries the running ones of the nodes until one answers.
func askRunning[T any](ctx context.Context, d *demo, nodes []*child, call func(*client.Admin, context.Context) (*T, error)) (*T, error) {
	var urls []string
	for _, n := range nodes {
		if n.State() == process.Running {
			urls = append(urls, n.url)
		}
	}
	if len(urls) == 0 {
		return nil, errors.New("no node is running")
	}
	return connect.Ask(ctx, d.nodes(quickTimeout, urls...), call)
}

// watchMoves polls the number of pending moves for the status line until ctx is done.
func (d *demo) watchMoves(ctx context.Context, nodes []*child, every time.Duration) {
	for {
		text := ""
		if doc, err := askRunning(ctx, d, nodes, (*client.Admin).Operations); err == nil {
			for _, o := range doc.Body.Operations {
				if o.Kind == protocol.OperationMoves && o.Left > 0 {
					text = fmt.Sprintf("  %d to move", o.Left)
				}
			}
		}
		d.moving.Store(&text)
		select {
		case <-ctx.Done():
			return
		case <-time.After(every):
		}
	}
}
