package authority

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/trust"
)

const day = 24 * time.Hour

func ok[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func issue(a *Authority, role trust.Role, name string) *trust.Dir {
	return ok(trust.Open(ok(a.Issue(Subject{Identity: trust.Identity{Role: role, Name: name}, Hosts: []string{"10.0.0.1"}}, day))))
}

// shake runs a handshake over loopback and returns the server's view.
func shake(t *testing.T, server, client *tls.Config) (tls.ConnectionState, error) {
	t.Helper()
	l := ok(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	raw := ok(net.Dial("tcp", l.Addr().String()))
	defer raw.Close()
	s := tls.Server(ok(l.Accept()), server)
	defer s.Close()
	dialled := make(chan error, 1)
	go func() { dialled <- tls.Client(raw, client).Handshake() }()
	err := s.Handshake()
	return s.ConnectionState(), errors.Join(err, <-dialled)
}

// presenting is a client that checks nothing and presents a certificate made from t.
func presenting(a *Authority, t *x509.Certificate, valid time.Duration) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{ok(sign(t, valid, &a.signer))}}
}

func TestWhoGetsIn(t *testing.T) {
	a, other := ok(Create(t.TempDir())), ok(Create(t.TempDir()))
	n1, n2 := issue(a, trust.Node, "n1"), Subject{Identity: trust.Identity{Role: trust.Node, Name: "n2"}}
	clientUsage := n2.template()
	twoNames := n2.template()
	noName := n2.template()
	clientUsage.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	twoNames.URIs = append(twoNames.URIs, trust.Identity{Role: trust.Admin, Name: "root"}.URI())
	noName.URIs = nil
	for name, c := range map[string]struct {
		client         *tls.Config
		peers, clients bool
		holder         string
	}{
		"node":                       {issue(a, trust.Node, "n2").ClientConfig(), true, true, "node n2"},
		"admin":                      {issue(a, trust.Admin, "alice").ClientConfig(), false, true, "admin alice"},
		"client named like a node":   {issue(a, trust.Client, "n3").ClientConfig(), false, true, "client n3"},
		"no certificate":             {&tls.Config{InsecureSkipVerify: true}, false, true, ""},
		"expired":                    {client: presenting(a, n2.template(), -time.Minute)},
		"another authority":          {client: presenting(other, n2.template(), day)},
		"node's name, client's uses": {client: presenting(a, clientUsage, day)},
		"two names":                  {client: presenting(a, twoNames, day)},
		"only a common name":         {client: presenting(a, noName, day)},
		"TLS 1.2":                    {client: &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}},
	} {
		if _, err := shake(t, n1.PeerConfig(), c.client); (err == nil) != c.peers {
			t.Errorf("%s at a port for nodes: %v", name, err)
		}
		state, err := shake(t, n1.ServerConfig(), c.client)
		if id, has := trust.Holder(state); (err == nil) != c.clients || has != (c.holder != "") || has && id.String() != c.holder {
			t.Errorf("%s at a port for clients: %v, %v", name, id, err)
		}
	}
	for name, server := range map[string]*trust.Dir{
		"a client":               issue(a, trust.Client, "app"),
		"another cluster's node": issue(other, trust.Node, "n1"),
	} {
		config := server.ServerConfig()
		config.VerifyConnection = nil
		if _, err := shake(t, config, n1.ClientConfig()); err == nil {
			t.Errorf("%s was accepted as a server", name)
		}
	}
	// As curl does with --cacert.
	roots := x509.NewCertPool()
	roots.AddCert(a.signer.Leaf)
	if _, err := shake(t, n1.ServerConfig(), &tls.Config{RootCAs: roots, ServerName: "10.0.0.1"}); err != nil {
		t.Error(err)
	}
}

func TestReloadKeepsTheOldFilesUntilTheNewOnesAreWhole(t *testing.T) {
	a, other := ok(Create(t.TempDir())), ok(Create(t.TempDir()))
	d := issue(a, trust.Node, "n1")
	content := func(d *trust.Dir, name string) []byte {
		return ok(os.ReadFile(filepath.Join(a.Dir(d.Files().Identity.Name), name)))
	}
	bundle, second := content(d, trust.CAFile), certificatesPEM(other.signer.Leaf)
	n2 := issue(a, trust.Node, "n2")
	expired := ok(sign(Subject{Identity: d.Files().Identity}.template(), -time.Minute, &a.signer))
	for name, files := range map[string][]file{
		"half a bundle":           {{trust.CAFile, append(bytes.Clone(bundle), second[:len(second)/2]...)}},
		"empty bundle":            {{trust.CAFile, nil}},
		"bundle without issuer":   {{trust.CAFile, second}},
		"key without certificate": {{"node.key", content(n2, "node.key")}},
		"another node":            {{"node.key", content(n2, "node.key")}, {"node.crt", content(n2, "node.crt")}},
		"expired":                 {{"node.key", keyPEM(expired.PrivateKey)}, {"node.crt", certificatesPEM(expired.Leaf)}},
		"half a gossip key":       {{trust.GossipFile, content(d, trust.GossipFile)[:20]}},
	} {
		before := d.Files()
		ok(0, writeFiles(a.Dir("n1"), files...))
		if changed, err := d.Reload(); changed || err == nil || d.Files() != before {
			t.Errorf("%s: Reload returned %v, %v; want false, an error, and the old files still in use", name, changed, err)
		}
		config := d.ServerConfig()
		ok(0, os.RemoveAll(a.Dir("n1")))
		issue(a, trust.Node, "n1")
		if !ok(d.Reload()) || ok(d.Reload()) {
			t.Errorf("%s: a renewal must count as a change, once", name)
		}
		if ok(config.GetCertificate(nil)) != d.Files().Certificate {
			t.Errorf("%s: an earlier configuration does not use the new certificate", name)
		}
	}
}

func TestHoldersOneStepApartUnderstandEachOther(t *testing.T) {
	root := t.TempDir()
	n1, n2 := issue(ok(Create(root)), trust.Node, "n1"), issue(ok(Open(root)), trust.Node, "n2")
	old := ok(trust.Open(filepath.Join(root, "n2")))
	understand := func(x, y *trust.Dir) error {
		_, shaken := shake(t, x.PeerConfig(), y.ClientConfig())
		_, opened := x.Files().Gossip.Open(y.Files().Gossip.Seal([]byte("ping")))
		return errors.Join(shaken, opened)
	}
	rotate := func(step Step) error {
		return errors.Join(ok(Open(root)).RotateAuthority(step, day), ok(Open(root)).RotateGossip(step))
	}
	for _, s := range []struct {
		step    Step
		refused bool
	}{{Use, true}, {Add, false}, {Add, false}, {Drop, true}, {Use, false}, {Use, true}, {Drop, false}} {
		if err := rotate(s.step); (err != nil) != s.refused {
			t.Fatalf("step %s: got error %v, want refused = %v", s.step, err, s.refused)
		}
		for _, d := range []*trust.Dir{n1, n2} {
			ok(d.Reload())
			if err := errors.Join(understand(n1, n2), understand(n2, n1)); err != nil {
				t.Fatalf("after step %s the nodes do not understand each other: %v", s.step, err)
			}
		}
	}
	if err := understand(n1, old); !errors.Is(err, trust.ErrNotSealed) || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("the old files still work: %v", err)
	}
	if f := n1.Files(); len(f.Authorities) != 1 || len(f.Gossip) != 1 || f.Certificate.Leaf.IPAddresses[0].String() != "10.0.0.1" {
		t.Errorf("%d authorities, %d keys, addresses %v", len(f.Authorities), len(f.Gossip), f.Certificate.Leaf.IPAddresses)
	}
}

func TestAuthorityOverwritesNothingAndKeepsFilesPrivate(t *testing.T) {
	root := t.TempDir()
	a := ok(Create(root))
	issue(a, trust.Node, "n1")
	if _, err := Create(root); !errors.Is(err, os.ErrExist) {
		t.Errorf("a second authority: %v", err)
	}
	for _, s := range []Subject{
		{Identity: trust.Identity{Role: trust.Client, Name: "n1"}},
		{Identity: trust.Identity{Role: trust.Node, Name: "ca"}},
		{Identity: trust.Identity{Role: trust.Node, Name: "../x"}},
		{trust.Identity{Role: trust.Node, Name: "n2"}, []string{"h:7400"}},
	} {
		if _, err := a.Issue(s, day); err == nil {
			t.Errorf("a certificate was issued for %v, want an error", s)
		}
	}
	for _, path := range ok(filepath.Glob(filepath.Join(root, "*", "*"))) {
		if mode := ok(os.Stat(path)).Mode(); mode != 0o600 && runtime.GOOS != "windows" {
			t.Errorf("%s has mode %v", path, mode)
		}
	}
	issue(a, trust.Admin, "admin")
	if _, err := os.Stat(filepath.Join(a.Dir("admin"), trust.GossipFile)); err == nil {
		t.Error("an admin got the gossip key")
	}
}

func FuzzFiles(f *testing.F) {
	f.Add(certificatesPEM(ok(newSigner()).Leaf))
	f.Add(trust.NewKeyring().Text())
	f.Fuzz(func(t *testing.T, text []byte) {
		if all, err := trust.ParseCertificates(text); err == nil && len(ok(trust.ParseCertificates(certificatesPEM(all...)))) != len(all) {
			t.Fatal("the bundle changes when it is written again")
		}
		if k, err := trust.ParseKeyring(text); err == nil && !bytes.Equal(ok(trust.ParseKeyring(k.Text())).Text(), k.Text()) {
			t.Fatal("the keys change when they are written again")
		}
	})
}
