package node

import (
	"context"
	"log/slog"
	"net"
	"runtime"

	"github.com/hashicorp/memberlist"

	"github.com/quoratedb/quorate/internal/socket"
	"github.com/quoratedb/quorate/node/membership"
)

// seams lets tests replace a node's network and adjust its membership settings. Production uses the zero
// value.
type seams struct {
	listen     func(addr string) (net.Listener, error)                  // API and peer port
	dial       func(ctx context.Context, addr string) (net.Conn, error) // peer ports
	gossip     memberlist.Transport
	membership func(*membership.Config)
}

// listener opens a port.
func (s seams) listener(addr string) (net.Listener, error) {
	if s.listen != nil {
		return s.listen(addr)
	}
	return socket.Listen(addr)
}

// poller returns the loop's poller. Without a real one, every connection is served by a goroutine.
func (s seams) poller(log *slog.Logger) socket.Poller {
	// A loop that polls need never pause, and would keep a single processor from Raft and the other ports.
	if s.listen != nil || runtime.GOMAXPROCS(0) == 1 {
		return socket.NoPoller()
	}
	poller, err := socket.NewPoller()
	if err != nil {
		log.Warn("the event loop cannot poll sockets, so requests will take more CPU", "error", err)
		return socket.NoPoller()
	}
	return poller
}
