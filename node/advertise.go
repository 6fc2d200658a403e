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

// ownHost returns the host to advertise for ports bound to a wildcard address. It logs the choice and its
// reason, because a wrong host shows only when other nodes fail to connect.
func ownHost(cfg Config, log *slog.Logger) (host string, err error) {
	how := "set by --advertise"
	host = cfg.Advertise
	if host == "" {
		if !slices.ContainsFunc([]string{cfg.API, cfg.Gossip, cfg.Peer, cfg.Frames}, gossip.Unspecified) {
			return "", nil
		}
		ctx, cancel := context.WithTimeout(context.Background(), ownHostWait)
		defer cancel()
		host, how, err = gossip.OwnHost(ctx, cfg.Join)
		if err != nil {
			return "", err
		}
		how += "; override it with --advertise"
	}
	log.Info("advertising this host to other nodes and clients", "host", host, "because", how)
	return host, nil
}

// advertise returns the advertised address of a port.
func advertise(cfg Config, bind, host string) (string, error) {
	if cfg.Advertise == "" {
		return gossip.AdvertiseAddr(bind, host)
	}
	_, port, err := net.SplitHostPort(bind)
	return net.JoinHostPort(cfg.Advertise, port), err
}
