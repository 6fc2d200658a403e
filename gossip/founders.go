package gossip

import (
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/quoratedb/quorate/hashring"
)

// seed is one --join address and what it led to.
type seed struct {
	addr string
	led  bool // a member answered there, or this node; of joinRound alone

	mu  sync.Mutex
	at  []netip.AddrPort // what addr last resolved to
	who hashring.SID     // who answers there under an address that it does not advertise
}

func newSeeds(addrs []string) []*seed {
	out := make([]*seed, len(addrs))
	for i, a := range addrs {
		out[i] = &seed{addr: a}
	}
	return out
}

// Founders are this node and the members at its --join addresses (PROTOCOLS.md, B2): how
// many there are, and the store ids of those that are found. An address that leads to
// nobody yet counts as one, a name that leads to several members as so many.
func (g *Gossip) Founders() (count int, found []hashring.SID) {
	count, found = 1, []hashring.SID{g.table.self}
	v := g.View()
	for _, s := range g.seeds {
		there := g.members(v, s)
		if len(there) == 0 {
			count++
		}
		for _, sid := range there {
			if !slices.Contains(found, sid) {
				found = append(found, sid)
				count++
			}
		}
	}
	return count, found
}

// members are those at one --join address.
func (g *Gossip) members(v *View, s *seed) (out []hashring.SID) {
	s.mu.Lock()
	at, who := s.at, s.who
	s.mu.Unlock()
	for _, a := range at {
		if g.isOwn(a) {
			out = append(out, g.table.self)
		} else if sid, ok := v.aliveAt(a.String()); ok {
			out = append(out, sid)
		}
	}
	if len(out) == 0 && v.Alive(who) {
		return append(out, who)
	}
	if len(out) == 0 && len(at) > 0 && !slices.ContainsFunc(at, func(a netip.AddrPort) bool { return !g.ownName(a) }) {
		return append(out, g.table.self)
	}
	return out
}

// ownName tells that an address at which nobody answers is what this host's own name
// resolves to on many systems (127.0.1.1), while the node listens elsewhere.
func (g *Gossip) ownName(a netip.AddrPort) bool {
	return a.Addr().IsLoopback() && a.Port() == g.bound.Port() && !g.bound.Addr().IsLoopback()
}

// identifyMax bounds the members that are tried for one address.
const identifyMax = 8

// identify finds out who answers at an address that no member advertises: a second
// interface, a forwarded port, this node's own under another form. A ping is answered
// by the store alone that it names. Only founders need it, before there is a cluster.
func (g *Gossip) identify(s *seed) {
	v := g.rebuild()
	if len(g.members(v, s)) > 0 || g.table.hasCluster() {
		return
	}
	s.mu.Lock()
	at := s.at
	s.mu.Unlock()
	for _, a := range at {
		for _, sid := range candidates(v, a.Port()) {
			if g.ctx.Err() != nil {
				return
			}
			if _, err := g.list.Ping(sid.String(), net.UDPAddrFromAddrPort(a)); err == nil {
				s.mu.Lock()
				s.who = sid
				s.mu.Unlock()
				return
			}
		}
	}
}

// candidates are live members, those on that port first.
func candidates(v *View, port uint16) (out []hashring.SID) {
	for _, same := range []bool{true, false} {
		for i := range v.Members {
			m := &v.Members[i]
			ap, err := netip.ParseAddrPort(m.Gossip)
			if err == nil && m.State == Alive && (ap.Port() == port) == same && len(out) < identifyMax {
				out = append(out, m.SID)
			}
		}
	}
	return out
}
