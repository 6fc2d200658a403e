package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"

	"github.com/quoratedb/quorate/node"
)

// preflight checks that all listen addresses are available. A later failure would have a less helpful
// message.
func preflight(ctx context.Context, cfg *node.Config) error {
	for _, l := range listens(cfg) {
		if err := tryListen(ctx, l); err != nil {
			return err
		}
	}
	return nil
}

// listen is a listen address and the flag that sets it.
type listen struct {
	flag, addr string
	networks   []string
}

func listens(cfg *node.Config) []listen {
	all := []listen{
		{"--api", cfg.API, []string{"tcp"}},
		{"--gossip", cfg.Gossip, []string{"tcp", "udp"}},
		{"--peer", cfg.Peer, []string{"tcp"}},
	}
	if cfg.Frames != "" {
		all = append(all, listen{"--frames", cfg.Frames, []string{"tcp"}})
	}
	if cfg.Redis != "" {
		all = append(all, listen{"--redis", cfg.Redis, []string{"tcp"}})
	}
	return all
}

func tryListen(ctx context.Context, l listen) error {
	var lc net.ListenConfig
	for _, network := range l.networks {
		var err error
		if network == "udp" {
			var c net.PacketConn
			c, err = lc.ListenPacket(ctx, network, l.addr)
			if err == nil {
				err = c.Close()
			}
		} else {
			var c net.Listener
			c, err = lc.Listen(ctx, network, l.addr)
			if err == nil {
				err = c.Close()
			}
		}
		if err != nil {
			return listenError(l, network, err)
		}
	}
	return nil
}

func listenError(l listen, network string, err error) error {
	_, port, _ := net.SplitHostPort(l.addr) // already validated
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("port %s (%s) of %s %s is in use: %w", port, network, l.flag, l.addr, err)
	}
	return fmt.Errorf("cannot listen on %s %s (%s): %w", l.flag, l.addr, network, err)
}

// explainStart adds the flag's name to a listen error that occurred despite preflight.
func explainStart(err error, cfg *node.Config) error {
	var op *net.OpError
	if !errors.As(err, &op) || op.Op != "listen" || op.Addr == nil {
		return err
	}
	for _, l := range listens(cfg) {
		if sameAddr(l.addr, op.Addr.String()) {
			return listenError(l, op.Net, err)
		}
	}
	return err
}

func sameAddr(configured, actual string) bool {
	_, p1, err1 := net.SplitHostPort(configured)
	_, p2, err2 := net.SplitHostPort(actual)
	return err1 == nil && err2 == nil && p1 == p2
}
