package client

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/distance"
)

// Round trips that the client allows for where nodes are far from it or from each other (G1).
const (
	// keyTrips is for one attempt at a single key: a new connection, and the node's own default deadline.
	keyTrips = 20
	// callTrips is for a call without a deadline, which survives one silent node.
	callTrips = 2 * keyTrips
	// adminTrips is for a ring change, which may wait for a Raft election.
	adminTrips = 64
	// fetchTrips is for a small request on a new connection with TLS, with as much again to spare.
	fetchTrips = 8
)

// maxDialled bounds the addresses whose connection times are remembered.
const maxDialled = 1024

// roundTrips is what the client knows about distances. It is safe for concurrent use.
type roundTrips struct {
	toNodes    atomic.Int64 // the longest of fastest
	amongNodes atomic.Int64 // as the last ring has told

	mu sync.Mutex
	// fastest holds each address's shortest time to connect. Longer ones have met a lost packet or a busy machine.
	fastest map[string]time.Duration
}

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// timing returns a dial function that measures each connection that dial makes.
func (r *roundTrips) timing(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		began := time.Now()
		conn, err := dial(ctx, network, addr)
		if err == nil {
			r.connected(addr, time.Since(began))
		}
		return conn, err
	}
}

func (r *roundTrips) connected(addr string, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fastest == nil || len(r.fastest) >= maxDialled {
		r.fastest = map[string]time.Duration{}
	}
	if before, known := r.fastest[addr]; known && before <= took {
		return
	}
	r.fastest[addr] = took
	var longest time.Duration
	for _, d := range r.fastest {
		longest = max(longest, d)
	}
	r.toNodes.Store(int64(longest))
}

// longest returns the longest round trip that a request may meet.
func (r *roundTrips) longest() distance.RoundTrip {
	return distance.Of(time.Duration(max(r.toNodes.Load(), r.amongNodes.Load())))
}

// timeout returns the time for a call whose context has no deadline.
func (c *Client) timeout() time.Duration {
	if c.cfg.timeoutGiven {
		return c.cfg.Timeout
	}
	return c.trips.longest().Stretch(DefaultTimeout, callTrips)
}
