package gossip

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strconv"
)

// Unspecified reports whether bind listens on all interfaces (0.0.0.0, ::, or no host), and so cannot be
// advertised.
func Unspecified(bind string) bool {
	host, _, err := net.SplitHostPort(bind)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return host == "" || err == nil && ip.IsUnspecified()
}

// AdvertiseAddr returns the address to advertise for a listener: bind itself, or host with bind's port if
// bind is unspecified.
func AdvertiseAddr(bind, host string) (string, error) {
	_, port, err := net.SplitHostPort(bind)
	if err != nil {
		return "", fmt.Errorf("address %q: %w", bind, err)
	}
	if !Unspecified(bind) {
		return bind, nil
	}
	return net.JoinHostPort(host, port), nil
}

// OwnHost guesses the address at which other nodes can reach this machine, and describes how it chose. It
// prefers the source address of the route to the join addresses, then that of the default route. The
// interface list is the last resort, because an unreachable container bridge looks like any other private
// address.
func OwnHost(ctx context.Context, join []string) (host, how string, err error) {
	var to []netip.AddrPort
	for _, addr := range join {
		if ips, err := resolve(ctx, addr); err == nil { // the join loop retries the others
			to = append(to, ips...)
		}
	}
	if ip, ok := sourceOf(to, route); ok {
		return ip.String(), "it is the source address of the route to the join addresses", nil
	}
	if ip, ok := sourceOf(anywhere, route); ok {
		return ip.String(), "it is the source address of the default route", nil
	}
	ip, err := ownAddr()
	if err != nil {
		return "", "", fmt.Errorf("finding an address to advertise: %w", err)
	}
	return ip.String(), "it is the first usable interface address", nil
}

// anywhere holds addresses reserved for documentation (RFC 5737, RFC 3849). No machine has them, so they
// select the default route.
var anywhere = []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:9"), netip.MustParseAddrPort("[2001:db8::1]:9")}

// sourceOf returns the source address that reaches the most destinations, or the first in a tie. It
// ignores loopback, to which a machine's own name often resolves.
func sourceOf(to []netip.AddrPort, route func(netip.AddrPort) (netip.Addr, error)) (best netip.Addr, ok bool) {
	count := map[netip.Addr]int{}
	for _, a := range to {
		ip, err := route(a)
		if err != nil || ip.IsLoopback() || ip.IsUnspecified() || ip.IsLinkLocalUnicast() {
			continue
		}
		count[ip]++
		if !ok || count[ip] > count[best] {
			best, ok = ip, true
		}
	}
	return best, ok
}

// route returns the source address that the system would use for a. It sends no packet.
func route(a netip.AddrPort) (netip.Addr, error) {
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(a))
	if err != nil {
		return netip.Addr{}, err
	}
	defer c.Close()
	return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap().WithZone(""), nil
}

// ownAddr prefers private over global over loopback, IPv4 within each.
func ownAddr() (netip.Addr, error) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return netip.Addr{}, err
	}
	var best netip.Addr
	rank := -1
	for _, a := range addrs {
		n, ok := a.(*net.IPNet)
		if !ok {
			continue
		}
		ip, ok := netip.AddrFromSlice(n.IP)
		if !ok {
			continue
		}
		ip = ip.Unmap()
		if r := addrRank(ip); r > rank {
			best, rank = ip, r
		}
	}
	if rank < 0 {
		return netip.Addr{}, fmt.Errorf("no usable interface address")
	}
	return best, nil
}

func addrRank(ip netip.Addr) int {
	r := 0
	switch {
	case ip.IsLinkLocalUnicast() || ip.IsMulticast() || ip.IsUnspecified():
		return -1
	case ip.IsLoopback():
		r = 0
	case ip.IsPrivate():
		r = 4
	default:
		r = 2
	}
	if ip.Is4() {
		r++
	}
	return r
}

// resolve turns host:port into ip:port addresses. Unlike memberlist's own lookup, it can be cancelled.
func resolve(ctx context.Context, addr string) ([]netip.AddrPort, error) {
	host, portText, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, fmt.Errorf("address %q: %w", addr, err)
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("address %q: port %q is not a number below 65536", addr, portText)
	}
	if host == "" {
		host = "127.0.0.1"
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.AddrPort{netip.AddrPortFrom(ip.Unmap(), uint16(port))}, nil
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, fmt.Errorf("address %q: %w", addr, err)
	}
	out := make([]netip.AddrPort, 0, len(ips))
	for _, ip := range ips {
		out = append(out, netip.AddrPortFrom(ip.Unmap(), uint16(port)))
	}
	return out, nil
}

// isOwn reports whether a resolved address is this node's own listener.
func (g *Gossip) isOwn(a netip.AddrPort) bool {
	if a == g.advertised || a == g.bound {
		return true
	}
	if a.Port() != g.bound.Port() || !g.bound.Addr().IsUnspecified() {
		return false
	}
	if a.Addr().IsLoopback() { // a host's own name often resolves to 127.0.0.0/8
		return true
	}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	for _, i := range addrs {
		if n, ok := i.(*net.IPNet); ok {
			if ip, ok := netip.AddrFromSlice(n.IP); ok && ip.Unmap() == a.Addr() {
				return true
			}
		}
	}
	return false
}
