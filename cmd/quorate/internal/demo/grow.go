package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
	"github.com/quoratedb/quorate/sim/live"
)

// roomMost is how many nodes a demo may grow by.
const roomMost = 5

// room is how many nodes may be added: not so many that a node's number needs a second key.
func (o *Options) room() int {
	most := NodesMax
	if o.Nodes <= 9 {
		most = 9
	}
	if o.isolates() {
		most = min(most, live.LinksMax)
	}
	return min(roomMost, max(0, most-o.Nodes))
}

// add starts the next node, which takes its share by itself.
func (d *demo) add(ctx context.Context) {
	i := len(d.children)
	if i == len(d.plans) {
		d.say.line("add: %d nodes is the most in this demo", i)
		return
	}
	if err := portsFree(ctx, d.plans[i:i+1]); err != nil {
		d.say.line("add: %v", err)
		return
	}
	d.children = append(d.children, &child{plan: d.plans[i], command: d.o.Command, env: d.o.Env})
	d.act(ctx, Start, i)
}

// drain has a node give all its places to others, or takes that back.
func (d *demo) drain(ctx context.Context, a Action, node int) {
	name := d.plans[node].name
	if _, err := d.ask(ctx, d.children, rest.Request{Method: http.MethodPost, Path: "/v1/nodes/" + name + ":" + string(a), Write: true, Repeat: true}); err != nil {
		d.say.line("%s %s: %v", a, name, err)
		return
	}
	d.say.line("%s %s: done; the status line shows what still moves", a, name)
}

// ask asks those of the nodes that run until one answers.
func (d *demo) ask(ctx context.Context, nodes []*child, r rest.Request) (*rest.Reply, error) {
	c := rest.Client{HTTP: d.http, Timeout: time.Second}
	for _, n := range nodes {
		if n.is() == running {
			c.Addrs = append(c.Addrs, "http://"+n.plan.api)
		}
	}
	if len(c.Addrs) == 0 {
		return nil, errors.New("no node runs")
	}
	return c.Do(ctx, r)
}

// watchMoves keeps what is under way for the status line, until ctx ends. Any of the
// nodes knows.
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
					text = fmt.Sprintf("  moving: %d replicas", o.Left)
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
