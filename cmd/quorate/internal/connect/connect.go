// Package connect turns what the user gave on the command line into a client: addresses, credentials and
// timeouts. It also words the client's errors for a person. Requests, retries and failover are the client's.
package connect

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/quoratedb/quorate/client"
)

// dialTimeout limits the time to connect to one node.
const dialTimeout = 2 * time.Second

// Nodes says whom a command talks to, and how. Its clients use no other addresses, so they also work through a
// proxy or a load balancer.
type Nodes struct {
	Addrs       []string      // base URLs (see ParseAddrs), in the order in which they are tried
	Creds       *Credentials  // nil if there are none
	Timeout     time.Duration // for one request to one node
	LongTimeout time.Duration // see client.Failover
}

// At returns the same settings for other addresses.
func (n Nodes) At(addrs ...string) Nodes {
	n.Addrs = addrs
	return n
}

// Config returns the configuration of a client for these nodes.
func (n Nodes) Config() client.Config {
	return client.Config{
		Endpoints:   n.Addrs,
		Failover:    &client.Failover{LongTimeout: n.LongTimeout},
		Timeout:     n.Timeout,
		TLS:         n.Creds.TLS(),
		TokenSource: n.Creds.Secret,
		Dial:        (&net.Dialer{Timeout: dialTimeout}).DialContext,
		Describe:    describe,
	}
}

// Open returns a client for these nodes, which the caller must close.
func (n Nodes) Open() (*client.Client, error) { return client.New(n.Config()) }

// Ask makes one call with a client of its own.
func Ask[T any](ctx context.Context, n Nodes, call func(*client.Admin, context.Context) (T, error)) (T, error) {
	c, err := n.Open()
	if err != nil {
		var none T
		return none, err
	}
	defer c.Close()
	return call(c.Admin(), ctx)
}

// ParseAddrs turns "host:port" and "http://host:port" entries into base URLs. With credentials, all are https.
func ParseAddrs(list []string, creds *Credentials) ([]string, error) {
	var out []string
	for _, a := range list {
		a = strings.TrimSpace(a)
		if a == "" {
			continue
		}
		if !strings.Contains(a, "://") {
			a = creds.Scheme() + "://" + a
		}
		u, err := url.Parse(a)
		isWeb := err == nil && (u.Scheme == "http" || u.Scheme == "https")
		if !isWeb || u.Host == "" || strings.Trim(u.Path, "/") != "" {
			return nil, fmt.Errorf("address %q: want host:port or http://host:port", a)
		}
		if u.Scheme == "http" && creds.Scheme() == "https" {
			return nil, fmt.Errorf("address %q: a trust directory or a token needs https", a)
		}
		out = append(out, u.Scheme+"://"+u.Host)
	}
	if len(out) == 0 {
		return nil, errors.New("no address given")
	}
	return out, nil
}
