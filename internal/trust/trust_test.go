package trust

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

const day = 24 * time.Hour

func ok[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func issue(a *Authority, role Role, name string) *Dir {
	return ok(Open(ok(a.Issue(Subject{Identity: Identity{role, name}, Hosts: []string{"10.0.0.1"}}, day))))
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
	n1, n2 := issue(a, Node, "n1"), Subject{Identity: Identity{Node, "n2"}}
	clientUsage, twoNames, noName := n2.template(), n2.template(), n2.template()
	clientUsage.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	twoNames.URIs = append(twoNames.URIs, Identity{Admin, "root"}.uri())
	noName.URIs = nil
	for name, c := range map[string]struct {
		client         *tls.Config
		peers, clients bool
		holder         string
	}{
		"node":                       {issue(a, Node, "n2").ClientConfig(), true, true, "node n2"},
		"admin":                      {issue(a, Admin, "alice").ClientConfig(), false, true, "admin alice"},
		"client named like a node":   {issue(a, Client, "n3").ClientConfig(), false, true, "client n3"},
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
		if id, has := Holder(state); (err == nil) != c.clients || has != (c.holder != "") || has && id.String() != c.holder {
			t.Errorf("%s at a port for clients: %v, %v", name, id, err)
		}
	}
	for name, server := range map[string]*Dir{"a client": issue(a, Client, "app"), "another cluster's node": issue(other, Node, "n1")} {
		config := server.ServerConfig()
		config.VerifyConnection = nil
		if _, err := shake(t, config, n1.ClientConfig()); err == nil {
			t.Errorf("%s was accepted as a server", name)
		}
	}
	// As curl does with --cacert.
	if _, err := shake(t, n1.ServerConfig(), &tls.Config{RootCAs: n1.Files().roots, ServerName: "10.0.0.1"}); err != nil {
		t.Error(err)
	}
}

func TestReloadKeepsTheOldFilesUntilTheNewOnesAreWhole(t *testing.T) {
	a, other := ok(Create(t.TempDir())), ok(Create(t.TempDir()))
	d := issue(a, Node, "n1")
	content := func(d *Dir, name string) []byte { return ok(os.ReadFile(filepath.Join(d.path, name))) }
	bundle, second := content(d, CAFile), certificatesPEM(other.signer.Leaf)
	n2, expired := issue(a, Node, "n2"), ok(sign(Subject{Identity: d.Files().Identity}.template(), -time.Minute, &a.signer))
	for name, files := range map[string][]file{
		"half a bundle":           {{CAFile, append(bytes.Clone(bundle), second[:len(second)/2]...)}},
		"empty bundle":            {{CAFile, nil}},
		"bundle without issuer":   {{CAFile, second}},
		"key without certificate": {{"node.key", content(n2, "node.key")}},
		"another node":            {{"node.key", content(n2, "node.key")}, {"node.crt", content(n2, "node.crt")}},
		"expired":                 {{"node.key", keyPEM(expired.PrivateKey)}, {"node.crt", certificatesPEM(expired.Leaf)}},
		"half a gossip key":       {{GossipFile, content(d, GossipFile)[:20]}},
	} {
		before := d.Files()
		ok(0, writeFiles(d.path, files...))
		if changed, err := d.Reload(); changed || err == nil || d.Files() != before {
			t.Errorf("%s: changed %v, %v", name, changed, err)
		}
		config := d.ServerConfig()
		ok(0, os.RemoveAll(d.path))
		issue(a, Node, "n1")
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
	n1, n2 := issue(ok(Create(root)), Node, "n1"), issue(ok(OpenAuthority(root)), Node, "n2")
	old := ok(Open(n2.path))
	understand := func(x, y *Dir) error {
		_, shaken := shake(t, x.PeerConfig(), y.ClientConfig())
		_, opened := x.Files().Gossip.Open(y.Files().Gossip.Seal([]byte("ping")))
		return errors.Join(shaken, opened)
	}
	rotate := func(step Step) error {
		return errors.Join(ok(OpenAuthority(root)).RotateAuthority(step, day), ok(OpenAuthority(root)).RotateGossip(step))
	}
	for _, s := range []struct {
		step    Step
		refused bool
	}{{Use, true}, {Add, false}, {Add, false}, {Drop, true}, {Use, false}, {Use, true}, {Drop, false}} {
		if err := rotate(s.step); (err != nil) != s.refused {
			t.Fatalf("%s: %v", s.step, err)
		}
		for _, d := range []*Dir{n1, n2} {
			ok(d.Reload())
			if err := errors.Join(understand(n1, n2), understand(n2, n1)); err != nil {
				t.Fatalf("%s: %v", s.step, err)
			}
		}
	}
	if err := understand(n1, old); !errors.Is(err, ErrNotSealed) || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("the old files still work: %v", err)
	}
	if f := n1.Files(); len(f.Authorities) != 1 || len(f.Gossip) != 1 || f.Certificate.Leaf.IPAddresses[0].String() != "10.0.0.1" {
		t.Errorf("%d authorities, %d keys, addresses %v", len(f.Authorities), len(f.Gossip), f.Certificate.Leaf.IPAddresses)
	}
}

func TestAuthorityOverwritesNothingAndKeepsFilesPrivate(t *testing.T) {
	root := t.TempDir()
	a := ok(Create(root))
	issue(a, Node, "n1")
	if _, err := Create(root); !errors.Is(err, os.ErrExist) {
		t.Errorf("a second authority: %v", err)
	}
	for _, s := range []Subject{{Identity: Identity{Client, "n1"}}, {Identity: Identity{Node, "ca"}}, {Identity: Identity{Node, "../x"}}, {Identity{Node, "n2"}, []string{"h:7400"}}} {
		if _, err := a.Issue(s, day); err == nil {
			t.Errorf("issued %v", s)
		}
	}
	for _, path := range ok(filepath.Glob(filepath.Join(root, "*", "*"))) {
		if mode := ok(os.Stat(path)).Mode(); mode != 0o600 && runtime.GOOS != "windows" {
			t.Errorf("%s has mode %v", path, mode)
		}
	}
	if _, err := os.Stat(filepath.Join(issue(a, Admin, "admin").path, GossipFile)); err == nil {
		t.Error("an admin got the gossip key")
	}
}

func TestDetectServesBothAndLosesNoByte(t *testing.T) {
	d := issue(ok(Create(t.TempDir())), Node, "n1")
	l := ok(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	for _, c := range []struct{ secure, socket bool }{{false, true}, {true, true}, {false, false}, {true, false}} {
		client, raw := ok(net.Dial("tcp", l.Addr().String())), ok(l.Accept())
		defer client.Close()
		defer raw.Close()
		if c.secure {
			client = tls.Client(client, d.ClientConfig())
		}
		if !c.socket {
			raw = struct{ net.Conn }{raw} // cannot be peeked at
		}
		go func() { _, _ = client.Write([]byte("GET")) }()
		served, got := ok(Detect(raw, d.ServerConfig())), make([]byte, 3)
		ok(io.ReadFull(served, got))
		if _, secure := served.(*tls.Conn); secure != c.secure || string(got) != "GET" {
			t.Errorf("%+v: read %q from a %T", c, got, served)
		}
	}
}

func TestABadCertificateIsNoReasonToDialPlain(t *testing.T) {
	stranger := issue(ok(Create(t.TempDir())), Node, "n2")
	gate := Gate{Dir: issue(ok(Create(t.TempDir())), Node, "n1"), Plain: func() bool { return true }}
	l := ok(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	go func() {
		if c, err := l.Accept(); err == nil {
			_, _ = Gate{Dir: stranger}.Accept(c)
			_ = c.Close()
		}
	}()
	if _, err := gate.Dial(context.Background(), func() (net.Conn, error) { return net.Dial("tcp", l.Addr().String()) }); !errors.As(err, new(x509.UnknownAuthorityError)) {
		t.Fatal(err)
	}
}

func FuzzFiles(f *testing.F) {
	f.Add(certificatesPEM(ok(newSigner()).Leaf))
	f.Add(newKeyring().text())
	f.Fuzz(func(t *testing.T, text []byte) {
		if all, err := parseCertificates(text); err == nil && len(ok(parseCertificates(certificatesPEM(all...)))) != len(all) {
			t.Fatal("the bundle changes when it is written again")
		}
		if k, err := ParseKeyring(text); err == nil && !bytes.Equal(ok(ParseKeyring(k.text())).text(), k.text()) {
			t.Fatal("the keys change when they are written again")
		}
	})
}

func FuzzSeal(f *testing.F) {
	k := newKeyring()
	f.Add([]byte("ping"), uint8(0))
	f.Add([]byte{sealedMark}, uint8(20))
	f.Fuzz(func(t *testing.T, packet []byte, at uint8) {
		if _, err := k.Open(packet); err == nil {
			t.Fatal("opened a packet that was not sealed")
		}
		sealed := k.Seal(packet)
		if !bytes.Equal(ok(k.Open(sealed)), packet) {
			t.Fatal("the packet changed")
		}
		sealed[int(at)%len(sealed)] ^= 1
		if _, err := k.Open(sealed); err == nil {
			t.Fatal("opened a changed packet")
		}
	})
}
