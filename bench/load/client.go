package load

import (
	"context"
	"errors"
	"fmt"

	"github.com/quoratedb/quorate/client"
)

// clientDriver uses quorate's Go client, including its retries, hedged reads and cached ring. All workers
// share one client, as an application's goroutines would.
//
// Options: bucket; transport=http|frames; route=owner sends each request to an owner of its key, and
// route=spread to any address, like a load balancer; mode=strong sends no r or w, as a strong bucket requires.
type clientDriver struct {
	c      *client.Client
	b      *client.Bucket
	strong bool
}

func newClient(addrs []string, o Opts) (Driver, error) {
	cfg := client.Config{Endpoints: addrs}
	if o["bucket"] == "" {
		return nil, errors.New("driver client needs option bucket")
	}
	switch t := o.or("transport", "http"); t {
	case "http":
	case "frames":
		cfg.Transport = client.Frames
	default:
		return nil, fmt.Errorf("option transport: %q is neither http nor frames", t)
	}
	switch r := o.or("route", "owner"); r {
	case "owner":
	case "spread":
		cfg.NoOwnerRouting = true
	default:
		return nil, fmt.Errorf("option route: %q is neither owner nor spread", r)
	}
	c, err := client.New(cfg)
	if err != nil {
		return nil, err
	}
	return &clientDriver{c: c, b: c.Bucket(o["bucket"]), strong: o["mode"] == "strong"}, nil
}

func (d *clientDriver) Close() { _ = d.c.Close() } // never fails

func (d *clientDriver) Worker(ctx context.Context, _ int) (Worker, error) {
	return clientWorker{ctx, d}, nil
}

type clientWorker struct {
	ctx context.Context
	*clientDriver
}

func (w clientWorker) Close() {}

func (w clientWorker) Put(key, val []byte) error {
	opts := []client.PutOption{client.W(2)}
	if w.strong {
		opts = nil
	}
	_, err := w.b.Put(w.ctx, string(key), val, opts...)
	return shedOr(err)
}

// Get is a quorum or leader read; stale asks for one replica.
func (w clientWorker) Get(key []byte, stale bool) ([]byte, error) {
	opts := []client.GetOption{client.R(2), client.Newest()}
	switch {
	case w.strong && stale:
		opts = []client.GetOption{client.Consistency(client.Stale)}
	case w.strong:
		opts = nil
	case stale:
		opts[0] = client.R(1)
	}
	v, err := w.b.Get(w.ctx, string(key), opts...)
	switch {
	case errors.Is(err, client.ErrNotFound):
		return nil, nil
	case err != nil:
		return nil, shedOr(err)
	}
	return v.Data, nil
}

func shedOr(err error) error {
	if errors.Is(err, client.ErrOverloaded) {
		return ErrShed
	}
	return err
}
