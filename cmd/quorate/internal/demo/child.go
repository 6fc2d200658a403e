package demo

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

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

// ready waits until /readyz returns 200.
func (c *child) ready(ctx context.Context, hc *http.Client) error {
	return c.Await(ctx, "ready", readyTimeout, readyPoll, func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url+"/readyz", nil)
		if err != nil {
			return err
		}
		resp, err := hc.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return errors.New(resp.Status)
		}
		return nil
	})
}
