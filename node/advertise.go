package node

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/quoratedb/quorate/gossip"
)

// ownHostWait bounds the look-up of the join addresses.
const ownHostWait = 3 * time.Second

// ownHost is the host that others are told where a port's own address names none, and says
// in the log which and why: a wrong one shows only when others cannot come back.
func ownHost(cfg Config, log *slog.Logger) (host string, err error) {
	how := "--advertise says so"
	if host = cfg.Advertise; host == "" {
		if !slices.ContainsFunc([]string{cfg.API, cfg.Gossip, cfg.Peer, cfg.Frames}, gossip.Unspecified) {
			return "", nil
		}
		ctx, cancel := context.WithTimeout(context.Background(), ownHostWait)
		defer cancel()
		if host, how, err = gossip.OwnHost(ctx, cfg.Join); err != nil {
			return "", err
		}
		how += "; --advertise names another"
	}
	log.Info("others are told to reach this node at this host", "host", host, "because", how)
	return host, nil
}

// advertise gives the address of a port as others are told.
func advertise(cfg Config, bind, host string) (string, error) {
	if cfg.Advertise == "" {
		return gossip.AdvertiseAddr(bind, host)
	}
	_, port, err := net.SplitHostPort(bind)
	return net.JoinHostPort(cfg.Advertise, port), err
}
