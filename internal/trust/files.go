package trust

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// The files of a trust directory.
const (
	CAFile     = "ca.crt"      // the trusted authorities, one or more
	GossipFile = "gossip.keys" // nodes only
	nodeStem   = "node"        // node.crt and node.key
	clientStem = "client"      // client.crt and client.key, also an admin's
)

// fileMax bounds each file, in bytes.
const fileMax = 1 << 20

// Files is the content of a trust directory at one moment. It is immutable.
type Files struct {
	Authorities []*x509.Certificate
	Certificate *tls.Certificate // nil if the directory holds only ca.crt
	Identity    Identity         // of Certificate
	Issuer      *x509.Certificate
	Gossip      Keyring // empty unless Identity is a node

	roots *x509.CertPool
	sum   [sha256.Size]byte // of all that was read
}

// load reads and checks a directory as a whole.
func load(dir string) (*Files, error) {
	f := &Files{roots: x509.NewCertPool()}
	sum := sha256.New()
	read := func(name string) ([]byte, error) {
		b, err := ReadFile(filepath.Join(dir, name))
		sum.Write(b)
		return b, err
	}
	bundle, err := read(CAFile)
	if err != nil {
		return nil, err
	}
	f.Authorities, err = ParseCertificates(bundle)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, CAFile), err)
	}
	for _, c := range f.Authorities {
		f.roots.AddCert(c)
	}
	if stem := StemIn(dir); stem != "" {
		if err := f.loadOwn(stem, read); err != nil {
			return nil, fmt.Errorf("%s.crt: %w", filepath.Join(dir, stem), err)
		}
	}
	if f.Identity.Role == Node {
		keys, err := read(GossipFile)
		if err != nil {
			return nil, err
		}
		f.Gossip, err = ParseKeyring(keys)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Join(dir, GossipFile), err)
		}
	}
	sum.Sum(f.sum[:0])
	return f, nil
}

// Stem returns the name, without .crt or .key, of the files that hold the certificate of a role.
func (r Role) Stem() string {
	if r == Node {
		return nodeStem
	}
	return clientStem
}

// StemIn returns the stem of the certificate in dir, or "" if there is none.
func StemIn(dir string) string {
	for _, stem := range []string{nodeStem, clientStem} {
		if _, err := os.Stat(filepath.Join(dir, stem+".crt")); !errors.Is(err, fs.ErrNotExist) {
			return stem
		}
	}
	return ""
}

func (f *Files) loadOwn(stem string, read func(string) ([]byte, error)) error {
	crt, err := read(stem + ".crt")
	if err != nil {
		return err
	}
	key, err := read(stem + ".key")
	if err != nil {
		return err
	}
	chain, err := ParseCertificates(crt)
	if err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(crt, key)
	if err != nil {
		return fmt.Errorf("with %s.key: %w", stem, err)
	}
	f.Certificate = &pair
	f.Identity, f.Issuer, err = f.verify(chain)
	return err
}

// verify checks a chain, leaf first, and returns its holder and the authority that vouches for it.
func (f *Files) verify(chain []*x509.Certificate) (Identity, *x509.Certificate, error) {
	if len(chain) == 0 {
		return Identity{}, nil, errors.New("no certificate was presented")
	}
	id, err := IdentityOf(chain[0])
	if err != nil {
		return Identity{}, nil, err
	}
	// Only nodes may act as servers, so a client's certificate fails here whatever its name says.
	usage := x509.ExtKeyUsageClientAuth
	if id.Role == Node {
		usage = x509.ExtKeyUsageServerAuth
	}
	options := x509.VerifyOptions{Roots: f.roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	paths, err := chain[0].Verify(options)
	if err != nil {
		return Identity{}, nil, fmt.Errorf("the certificate of %s: %w", id, err)
	}
	return id, paths[0][len(paths[0])-1], nil
}

// ExpiryWarning is how long before Files.Expires operators are warned.
const ExpiryWarning = 30 * 24 * time.Hour

// Expires returns when the directory's own certificate, or its issuer's, expires. Certificate must be set.
func (f *Files) Expires() time.Time {
	if own := f.Certificate.Leaf.NotAfter; own.Before(f.Issuer.NotAfter) {
		return own
	}
	return f.Issuer.NotAfter
}

// Fingerprint returns a short name for a certificate: the start of the SHA-256 of its DER form, in hex.
func Fingerprint(c *x509.Certificate) string { return fingerprint(c.Raw) }

func fingerprint(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:4])
}

// ReadFile reads a file of a trust directory. It fails if the file is larger than 1 MiB.
func ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, fileMax+1))
	if err == nil && len(b) > fileMax {
		err = fmt.Errorf("%s is larger than %d bytes", path, fileMax)
	}
	return b, err
}

// ParseCertificates parses one or more certificates in PEM. Unlike x509.CertPool it skips nothing, so that
// a half-written bundle is an error and not a shorter bundle.
func ParseCertificates(text []byte) (all []*x509.Certificate, err error) {
	block, rest := pem.Decode(text)
	for ; block != nil; block, rest = pem.Decode(rest) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	if len(all) == 0 || len(bytes.TrimSpace(rest)) > 0 || len(all) != bytes.Count(text, []byte("-----BEGIN")) {
		return nil, errors.New("not a complete list of certificates in PEM")
	}
	return all, nil
}
