package trust

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Role is the kind of holder that a certificate names.
type Role string

const (
	Node   Role = "node"   // a member of the cluster
	Admin  Role = "admin"  // an operator
	Client Role = "client" // an application
)

// Identity is the holder of a certificate. It is written into the certificate as the subject alternative
// name quorate://ROLE/NAME. The subject and the host names identify nobody.
type Identity struct {
	Role Role
	Name string
}

func (id Identity) String() string { return string(id.Role) + " " + id.Name }

const uriScheme = "quorate"

// URI returns the name under which a certificate holds id.
func (id Identity) URI() *url.URL {
	return &url.URL{Scheme: uriScheme, Host: string(id.Role), Path: "/" + id.Name}
}

// validName matches node names. They are also safe as directory names and in logs.
var validName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,62}[A-Za-z0-9])?$`)

// Check returns an error unless id has a known role and a valid name.
func (id Identity) Check() error {
	if id.Role != Node && id.Role != Admin && id.Role != Client {
		return fmt.Errorf("%.64q is not a role: want node, admin or client", id.Role)
	}
	if !validName.MatchString(id.Name) {
		return fmt.Errorf("%.80q is not a name: want 1 to 64 letters, digits, dots, dashes or underscores, "+
			"starting and ending with a letter or digit", id.Name)
	}
	return nil
}

// IdentityOf returns the one identity that c names. It does not verify c.
func IdentityOf(c *x509.Certificate) (Identity, error) {
	uris := slices.DeleteFunc(slices.Clone(c.URIs), func(u *url.URL) bool { return u.Scheme != uriScheme })
	if len(uris) != 1 {
		return Identity{}, fmt.Errorf("the certificate has %d names of the form %s://ROLE/NAME, want 1", len(uris), uriScheme)
	}
	id := Identity{Role(uris[0].Host), strings.TrimPrefix(uris[0].Path, "/")}
	return id, id.Check()
}

// Holder returns the identity at the other end of a connection, or false if it presented no certificate.
// The handshake must be complete and must have used a configuration of this package, which verified it.
func Holder(cs tls.ConnectionState) (Identity, bool) {
	if !cs.HandshakeComplete || len(cs.PeerCertificates) == 0 {
		return Identity{}, false
	}
	id, err := IdentityOf(cs.PeerCertificates[0])
	return id, err == nil
}
