package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
)

// ports holds a node's TCP listeners and advertised addresses.
type ports struct {
	api, peer                   net.Listener
	frames, redis               net.Listener // nil if disabled
	apiAddr, gossipAt, peerAddr string
	framesAddr                  string // empty if disabled
}

// openPorts runs first, so that a port in use fails the start before anything is changed.
func openPorts(cfg Config, s seams, log *slog.Logger) (p ports, err error) {
	if err := cfg.checkOptionalPorts(); err != nil {
		return p, err
	}
	p.api, err = listen(s, "--api", cfg.API)
	if err != nil {
		return p, err
	}
	p.peer, err = listen(s, "--peer", cfg.Peer)
	if err != nil {
		return p, errors.Join(err, p.api.Close())
	}
	p.frames, err = listenIfSet(s, "--frames", cfg.Frames)
	if err != nil {
		return p, errors.Join(err, p.close())
	}
	p.redis, err = listenIfSet(s, "--redis", cfg.Redis)
	if err != nil {
		return p, errors.Join(err, p.close())
	}
	if err := p.chooseAddresses(cfg, log); err != nil {
		return p, errors.Join(err, p.close())
	}
	return p, nil
}

// chooseAddresses sets the addresses at which other nodes and clients are told to reach the open ports.
func (p *ports) chooseAddresses(cfg Config, log *slog.Logger) error {
	host, err := ownHost(cfg, log)
	if err != nil {
		return err
	}
	type port struct {
		flag       string
		bound      string
		advertised *string
	}
	all := []port{
		{"--api", p.api.Addr().String(), &p.apiAddr},
		{"--peer", p.peer.Addr().String(), &p.peerAddr},
		{"--gossip", cfg.Gossip, &p.gossipAt},
	}
	if p.frames != nil {
		all = append(all, port{"--frames", p.frames.Addr().String(), &p.framesAddr})
	}
	for _, each := range all {
		*each.advertised, err = advertise(cfg, each.bound, host)
		if err != nil {
			return fmt.Errorf("%s %s: %w", each.flag, each.bound, err)
		}
	}
	return nil
}

// allowedHosts returns the host names accepted in HTTP requests; nil accepts any. A node on the network
// relies on that network's protection. A node on loopback can be reached by any web page opened on the
// machine, so it accepts only its own names.
func (p *ports) allowedHosts(cfg Config) []string {
	at, ok := p.api.Addr().(*net.TCPAddr)
	if len(cfg.AllowedHosts) == 0 && !(ok && at.IP.IsLoopback()) {
		return nil
	}
	names := cfg.AllowedHosts
	for _, own := range []string{cfg.API, p.apiAddr} {
		if host, _, err := net.SplitHostPort(own); err == nil {
			names = append(names[:len(names):len(names)], host)
		}
	}
	return names
}

func (p *ports) close() error { return errors.Join(p.peer.Close(), p.closeClients()) }

// closeClients closes the listeners of all ports.
func (p *ports) closeClients() error { return errors.Join(p.api.Close(), p.closeOptional()) }

// closeOptional closes the frames and Redis listeners, if they are open.
func (p *ports) closeOptional() (err error) {
	for _, l := range []net.Listener{p.frames, p.redis} {
		if l != nil {
			err = errors.Join(err, l.Close())
		}
	}
	return err
}

// listen opens a port. Its error names the flag.
func listen(s seams, flag, addr string) (net.Listener, error) {
	l, err := s.listener(addr)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", flag, addr, err)
	}
	return l, nil
}

// listenIfSet is listen for an optional port. It returns nil if addr is empty.
func listenIfSet(s seams, flag, addr string) (net.Listener, error) {
	if addr == "" {
		return nil, nil
	}
	return listen(s, flag, addr)
}
