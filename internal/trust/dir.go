// Package trust holds what nodes and clients need to recognize each other: a directory of certificates and
// keys that can change while it is in use, and the TLS configurations that follow it. The package
// authority below it writes such directories. docs/SECURITY.md describes them for operators.
package trust

import (
	"crypto/tls"
	"fmt"
	"sync"
	"sync/atomic"
)

// Dir is an open trust directory. Its methods are safe for concurrent use.
//
// A node's directory holds ca.crt, node.crt, node.key and gossip.keys. A client's holds ca.crt and, unless
// it uses a token, client.crt and client.key.
type Dir struct {
	path    string
	reading sync.Mutex
	files   atomic.Pointer[Files]
}

// Open reads a directory. It fails if a file is incomplete, or if the directory's own certificate does not
// match its key, has expired or was not issued by one of its authorities.
func Open(path string) (*Dir, error) {
	f, err := load(path)
	if err != nil {
		return nil, err
	}
	d := &Dir{path: path}
	d.files.Store(f)
	return d, nil
}

// Files returns the content that is in use.
func (d *Dir) Files() *Files { return d.files.Load() }

// Reload reads the directory again. If Open would fail, or the certificate now names somebody else, it
// returns an error and the previous content stays in use.
func (d *Dir) Reload() (changed bool, err error) {
	d.reading.Lock()
	defer d.reading.Unlock()
	next, err := load(d.path)
	if err != nil {
		return false, err
	}
	old := d.Files()
	if next.Identity != old.Identity {
		return false, fmt.Errorf("%s no longer holds the certificate of %s", d.path, old.Identity)
	}
	if next.sum == old.sum {
		return false, nil
	}
	d.files.Store(next)
	return true, nil
}

// Verify checks the other end's certificate against the current authorities and time. Handshakes do so
// themselves; call it to find out whether an open connection is still trusted.
func (d *Dir) Verify(cs tls.ConnectionState) (Identity, error) {
	id, _, err := d.Files().verify(cs.PeerCertificates)
	return id, err
}

// ServerConfig is for a node's client ports. A client need not present a certificate, but one that it
// presents must be valid; Holder then names it. Like the other configurations, it allows only TLS 1.3 and
// uses the files that are current at each handshake.
func (d *Dir) ServerConfig() *tls.Config {
	c := d.config()
	c.ClientAuth = tls.RequestClientCert
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		if len(cs.PeerCertificates) == 0 {
			return nil
		}
		_, err := d.Verify(cs)
		return err
	}
	return c
}

// PeerConfig is for the ports that only other nodes may use.
func (d *Dir) PeerConfig() *tls.Config {
	c := d.config()
	c.ClientAuth = tls.RequireAnyClientCert
	return c
}

// ClientConfig is for connecting to any port of a node. It presents the directory's certificate, if there
// is one. It accepts every node of the cluster at every address: nodes are equal, and may be reached
// through forwarded ports. Holder says which one answered.
func (d *Dir) ClientConfig() *tls.Config {
	c := d.config()
	c.InsecureSkipVerify = true // VerifyConnection does it; RootCAs could not change after this call
	return c
}

// config returns a configuration that accepts only nodes.
func (d *Dir) config() *tls.Config {
	own := func() (*tls.Certificate, error) {
		if c := d.Files().Certificate; c != nil {
			return c, nil
		}
		return &tls.Certificate{}, nil
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true, // a resumed session would outlive the certificate that began it
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own() },
		GetClientCertificate:   func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own() },
		VerifyConnection: func(cs tls.ConnectionState) error {
			id, err := d.Verify(cs)
			if err == nil && id.Role != Node {
				err = fmt.Errorf("the certificate of %s is not a node's", id)
			}
			return err
		},
	}
}
