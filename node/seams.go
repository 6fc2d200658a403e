package node

import (
	"context"
	"net"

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
