package gossip

import (
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/quoratedb/quorate/hashring"
)

// seed is one --join address and what was found there.
type seed struct {
	addr    string
	reached bool // a member or this node answered; used only by joinRound

	mu  sync.Mutex
	at  []netip.AddrPort // what addr last resolved to
	who hashring.SID     // the store that answers there, if it advertises another address
}

func newSeeds(addrs []string) []*seed {
	out := make([]*seed, len(addrs))
	for i, a := range addrs {
		out[i] = &seed{addr: a}
	}
	return out
}

// Founders returns the number of this node's founders (B2), which are itself and the members at its --join
// addresses, and the store ids found so far. An address with no known member counts as one founder, and a
// name that resolves to several members counts as that many.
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

// members returns the stores at one --join address.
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

// ownName reports whether an unanswered address is probably this host's own name, which many systems
// resolve to 127.0.1.1 although the node listens elsewhere.
func (g *Gossip) ownName(a netip.AddrPort) bool {
	return a.Addr().IsLoopback() && a.Port() == g.bound.Port() && !g.bound.Addr().IsLoopback()
}

// identifyMax bounds the members that are tried for one address.
const identifyMax = 8

// identify finds the store at an address that no member advertises, such as a second interface or a
// forwarded port. It pings the candidates by name, since only the named store answers. This is needed only
// before a cluster exists.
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

// candidates returns live members, starting with those on the given port.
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
