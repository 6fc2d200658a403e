package demo

import (
	"context"
	"slices"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/internal/process"
)

const (
	stopTimeout  = 15 * time.Second // a node drains for up to 10 s
	readyTimeout = 60 * time.Second // bootstrapping takes up to 10 s, longer on a slow machine
	readyPoll    = 100 * time.Millisecond
)

// child is one node of the demo.
type child struct {
	process.Child
	url string
}

// exit reports that a node exited unexpectedly.
type exit struct {
	child *child
	err   error
}

// addChild adds a node without starting it.
func (d *demo) addChild(p nodePlan) {
	c := &child{process.Child{Name: p.name, Command: slices.Concat(d.o.Command, p.args(d.first())), Env: d.o.Env, Log: p.log}, d.url(p.api)}
	c.OnExit = func(err error) {
		select {
		case d.exits <- exit{c, err}:
		default: // NodesMax exits are still unread, and blocking would hold up Stop
		}
	}
	d.children = append(d.children, c)
}

// awaitReady waits until a node says that it is ready.
func (d *demo) awaitReady(ctx context.Context, c *child) error {
	return c.Await(ctx, "ready", readyTimeout, readyPoll, func(ctx context.Context) error {
		_, err := connect.Ask(ctx, d.nodes(quickTimeout, c.url), (*client.Admin).Readiness)
		return err
	})
}
