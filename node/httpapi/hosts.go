package httpapi

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// hosts is the set of allowed Host names; nil allows any.
//
// It guards against DNS rebinding. If a web page's owner points its name at this node, the browser treats
// the node as the page's own origin, even on loopback. Only the Host header, which every browser sends,
// reveals the name. IP addresses and localhost cannot be rebound, so they are always allowed.
type hosts map[string]bool

// anyHost in Options.AllowedHosts allows every name.
const anyHost = "*"

func newHosts(allowed []string) hosts {
	if len(allowed) == 0 {
		return nil
	}
	h := hosts{"localhost": true}
	for _, name := range allowed {
		if name == anyHost {
			return nil
		}
		h[strings.ToLower(name)] = true
	}
	return h
}

// allow reports whether a Host header is allowed.
func (h hosts) allow(host string) bool {
	if h == nil || host == "" || host[0] == '[' {
		return true
	}
	name, _, _ := strings.Cut(host, ":")
	if h[name] {
		return true
	}
	if _, err := netip.ParseAddr(name); err == nil {
		return true
	}
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	return h[name] || strings.HasSuffix(name, ".localhost")
}

// check refuses a request with a disallowed Host. Probes are exempt: load balancers use arbitrary
// names, and probes reveal nothing sensitive.
func (h hosts) check(r *http.Request) *render.Fault {
	isProbe := r.URL.Path == "/livez" || r.URL.Path == "/readyz"
	if isProbe || h.allow(r.Host) {
		return nil
	}
	return render.Refuse(protocol.PermissionDenied,
		fmt.Sprintf("requests for the host %.253q are not allowed; add it to the node's --allowed-hosts", r.Host))
}
