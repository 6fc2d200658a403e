// Package authority is the certificate authority of a cluster. It writes the trust directories of nodes and clients, and
// replaces their authority or gossip key in steps that need no downtime. docs/SECURITY.md describes it for operators.
package authority

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/internal/atomicfile"
	"github.com/quoratedb/quorate/internal/trust"
)

const (
	authorityDir = "ca"
	caKeyFile    = "ca.key" // the signing key and its certificate, so that one rename replaces both

	authorityValid = 10 * 365 * 24 * time.Hour
	// backdate makes a new certificate valid on machines whose clocks are behind.
	backdate = time.Hour
)

// Authority is a tree of trust directories: ca/, which can issue certificates, and one directory for each
// holder, which is copied to where it is used.
type Authority struct {
	root   string
	signer tls.Certificate
	bundle []*x509.Certificate
	gossip trust.Keyring
}

// Subject describes a certificate to issue.
type Subject struct {
	trust.Identity
	Hosts []string // a node's host names and IP addresses, which curl and other HTTP clients check
}

var validHost = regexp.MustCompile(`^(\*\.)?[A-Za-z0-9]([A-Za-z0-9._-]{0,251}[A-Za-z0-9])?$`)

// Check returns an error if no certificate can be issued for s.
func (s Subject) Check() error {
	if strings.EqualFold(s.Name, authorityDir) {
		return fmt.Errorf("the name %q is taken by the authority's directory", s.Name)
	}
	for _, h := range s.Hosts {
		if net.ParseIP(h) == nil && !validHost.MatchString(h) {
			return fmt.Errorf("%q is not a host name or an IP address without a port", h)
		}
	}
	return s.Identity.Check()
}

// Create writes a new authority to root/ca, which must not exist.
func Create(root string) (*Authority, error) {
	if err := os.MkdirAll(root, 0o700); err != nil {
		return nil, err
	}
	if err := os.Mkdir(filepath.Join(root, authorityDir), 0o700); err != nil {
		return nil, err
	}
	signer, err := newSigner()
	if err != nil {
		return nil, err
	}
	a := &Authority{root: root, signer: signer, bundle: []*x509.Certificate{signer.Leaf}, gossip: trust.NewKeyring()}
	return a, a.save()
}

// Open reads root/ca.
func Open(root string) (a *Authority, err error) {
	a = &Authority{root: root}
	a.signer, err = parseFile(a.path(caKeyFile), parseSigner)
	if err != nil {
		return nil, err
	}
	a.bundle, err = parseFile(a.path(trust.CAFile), trust.ParseCertificates)
	if err != nil {
		return nil, err
	}
	a.gossip, err = parseFile(a.path(trust.GossipFile), trust.ParseKeyring)
	if err != nil {
		return nil, err
	}
	return a, nil
}

func (a *Authority) path(name string) string { return filepath.Join(a.root, authorityDir, name) }

// Dir returns the path of a holder's directory.
func (a *Authority) Dir(name string) string { return filepath.Join(a.root, name) }

func (a *Authority) save() error {
	return writeFiles(a.path(""), file{trust.CAFile, certificatesPEM(a.bundle...)},
		file{caKeyFile, signerPEM(a.signer)}, file{trust.GossipFile, a.gossip.Text()})
}

// Issue writes the directory root/NAME with a new key, and returns its path. It replaces an earlier
// certificate of the same identity, but not one of another role.
func (a *Authority) Issue(s Subject, valid time.Duration) (string, error) {
	if err := s.Check(); err != nil {
		return "", err
	}
	dir := a.Dir(s.Name)
	if old, err := subjectIn(dir); err == nil && old.Identity != s.Identity {
		return "", fmt.Errorf("%s already holds the certificate of %s", dir, old.Identity)
	}
	pair, err := sign(s.template(), valid, &a.signer)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	stem := s.Role.Stem()
	own := []file{{stem + ".key", keyPEM(pair.PrivateKey)}, {stem + ".crt", certificatesPEM(pair.Leaf)}}
	return dir, writeFiles(dir, append(a.shared(s.Role), own...)...)
}

// shared returns the files that all holders of a role have in common.
func (a *Authority) shared(r trust.Role) []file {
	files := []file{{trust.CAFile, certificatesPEM(a.bundle...)}}
	if r == trust.Node {
		files = append(files, file{trust.GossipFile, a.gossip.Text()})
	}
	return files
}

// Subjects returns the holders whose directories are in the tree, ordered by name.
func (a *Authority) Subjects() (all []Subject, err error) {
	entries, err := os.ReadDir(a.root)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		dir := a.Dir(e.Name())
		if !e.IsDir() || trust.StemIn(dir) == "" {
			continue
		}
		s, err := subjectIn(dir)
		if err != nil {
			return nil, err
		}
		if s.Name == e.Name() { // otherwise it is a copy
			all = append(all, s)
		}
	}
	return all, nil
}

func subjectIn(dir string) (s Subject, err error) {
	chain, err := parseFile(filepath.Join(dir, trust.StemIn(dir)+".crt"), trust.ParseCertificates)
	if err != nil {
		return s, err
	}
	s.Hosts = chain[0].DNSNames
	for _, ip := range chain[0].IPAddresses {
		s.Hosts = append(s.Hosts, ip.String())
	}
	s.Identity, err = trust.IdentityOf(chain[0])
	return s, err
}

func (s Subject) template() *x509.Certificate {
	t := &x509.Certificate{
		Subject:               pkix.Name{CommonName: s.Name, OrganizationalUnit: []string{string(s.Role)}},
		URIs:                  []*url.URL{s.URI()},
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if s.Role != trust.Node {
		return t
	}
	t.ExtKeyUsage = append(t.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	hosts := slices.Concat(s.Hosts, []string{"localhost", "127.0.0.1", "::1"}) // for curl on the node's machine
	slices.Sort(hosts)
	for _, h := range slices.Compact(hosts) {
		if ip := net.ParseIP(h); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, h)
		}
	}
	return t
}

// newSigner makes a certificate authority. Its name is unique, so that no verifier confuses two in a bundle.
func newSigner() (tls.Certificate, error) {
	return sign(&x509.Certificate{
		Subject:               pkix.Name{CommonName: "quorate CA " + rand.Text()[:8]},
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign,
	}, authorityValid, nil)
}

// sign makes a key and a certificate for it, which is self-signed if by is nil.
func sign(t *x509.Certificate, valid time.Duration, by *tls.Certificate) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	if by == nil {
		by = &tls.Certificate{Leaf: t, PrivateKey: key}
	}
	now := time.Now()
	t.NotBefore, t.NotAfter = now.Add(-backdate), now.Add(valid)
	der, err := x509.CreateCertificate(rand.Reader, t, by.Leaf, key.Public(), by.PrivateKey)
	if err != nil {
		return tls.Certificate{}, err
	}
	leaf, err := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, Leaf: leaf, PrivateKey: key}, err
}

func certificatesPEM(all ...*x509.Certificate) (text []byte) {
	for _, c := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

func keyPEM(key crypto.PrivateKey) []byte {
	der, _ := x509.MarshalPKCS8PrivateKey(key) // supports every key that sign makes or crypto/tls parses
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

func signerPEM(s tls.Certificate) []byte {
	return append(keyPEM(s.PrivateKey), certificatesPEM(s.Leaf)...)
}

func parseSigner(text []byte) (tls.Certificate, error) { return tls.X509KeyPair(text, text) }

func parseFile[T any](path string, parse func([]byte) (T, error)) (v T, err error) {
	text, err := trust.ReadFile(path)
	if err != nil {
		return v, err
	}
	v, err = parse(text)
	if err != nil {
		return v, fmt.Errorf("%s: %w", path, err)
	}
	return v, nil
}

type file struct {
	name string
	text []byte
}

// writeFiles replaces each file atomically, in order, with mode 0600.
func writeFiles(dir string, files ...file) error {
	for _, f := range files {
		if err := atomicfile.Write(filepath.Join(dir, f.name), f.text); err != nil {
			return err
		}
	}
	return nil
}
