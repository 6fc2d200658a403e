package httpapi

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
)

// hosts are the names by which requests may reach the node; nil: any.
//
// A browser that got a page from some name takes this node for the page's own server
// once the name's owner lets it point here (DNS rebinding): no rule on origins holds
// the page back then, not even from a node on loopback. Only the Host header still
// shows the name. Addresses and localhost cannot be made to point elsewhere, and every
// browser sends a Host.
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

// allow judges a Host header.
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

// checkHost refuses a request before anything else is done with it. Probes pass: a load
// balancer names its targets as it likes, and they tell nothing that needs keeping.
func (a *api) checkHost(w http.ResponseWriter, r *http.Request) bool {
	if a.hosts.allow(r.Host) || r.URL.Path == "/livez" || r.URL.Path == "/readyz" {
		return true
	}
	c := a.newCall(w, r, &operation{name: opOther})
	c.fail(refuse(codePermissionDenied, fmt.Sprintf("requests for the host %.253q are not allowed here; --allowed-hosts on the node names those that are", r.Host)))
	c.finish()
	return false
}
