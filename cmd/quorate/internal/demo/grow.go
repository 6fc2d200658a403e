package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
	"github.com/quoratedb/quorate/internal/process"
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
	if _, err := d.ask(ctx, d.children, rest.Request{Method: http.MethodPost, Path: "/v1/nodes/" + name + ":" + string(a), Write: true, Repeat: true}); err != nil {
		d.console.line("%s %s: %v", a, name, err)
		return
	}
	d.console.line("%s %s: done; the status line shows the remaining moves", a, name)
}

// ask tries the running nodes until one answers.
func (d *demo) ask(ctx context.Context, nodes []*child, r rest.Request) (*rest.Reply, error) {
	c := rest.Client{HTTP: d.http, Timeout: time.Second}
	for _, n := range nodes {
		if n.State() == process.Running {
			c.Addrs = append(c.Addrs, n.url)
		}
	}
	if len(c.Addrs) == 0 {
		return nil, errors.New("no node is running")
	}
	return c.Do(ctx, r)
}

// watchMoves polls the number of pending moves for the status line until ctx is done.
func (d *demo) watchMoves(ctx context.Context, nodes []*child, every time.Duration) {
	for {
		var now struct {
			Operations []struct {
				Kind string
				Left int
			}
		}
		text := ""
		if r, err := d.ask(ctx, nodes, rest.Request{Method: http.MethodGet, Path: "/v1/operations"}); err == nil && json.Unmarshal(r.Body, &now) == nil {
			for _, o := range now.Operations {
				if o.Kind == "moves" && o.Left > 0 {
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
