// Package trusttest makes trust directories for tests.
package trusttest

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/internal/trust/authority"
)

// CA is an authority in a temporary directory.
type CA struct {
	*authority.Authority
	t testing.TB
}

// New creates an authority.
func New(t testing.TB) CA {
	a, err := authority.Create(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return CA{a, t}
}

func (c CA) issue(role trust.Role, name string, valid time.Duration) string {
	dir, err := c.Issue(authority.Subject{Identity: trust.Identity{Role: role, Name: name}}, valid)
	if err != nil {
		c.t.Fatal(err)
	}
	return dir
}

// Node issues a node's certificate, replacing any earlier one, and opens its directory.
func (c CA) Node(name string) *trust.Dir {
	d, err := trust.Open(c.issue(trust.Node, name, time.Hour))
	if err != nil {
		c.t.Fatal(err)
	}
	return d
}

// Strangers returns, by description, TLS clients that no port for nodes may accept. All certificates bear
// the given name.
func (c CA) Strangers(name string) map[string]*tls.Config {
	return map[string]*tls.Config{
		"no certificate":         {InsecureSkipVerify: true},
		"an expired certificate": c.client(trust.Node, name, -time.Minute),
		"a client's certificate": c.client(trust.Client, name, time.Hour),
		"an admin's certificate": c.client(trust.Admin, name, time.Hour),
		"another authority":      New(c.t).client(trust.Node, name, time.Hour),
	}
}

// client returns a configuration that presents a new certificate and checks nothing.
func (c CA) client(role trust.Role, name string, valid time.Duration) *tls.Config {
	dir, stem := c.issue(role, name, valid), "client"
	if role == trust.Node {
		stem = "node"
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, stem+".crt"), filepath.Join(dir, stem+".key"))
	if err == nil {
		err = os.RemoveAll(dir) // frees the name
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{pair}}
}
