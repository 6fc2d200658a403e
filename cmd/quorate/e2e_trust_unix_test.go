//go:build unix

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// pkiRig is an operator's pki directory. Each node has a copy of its own directory, as on a real machine.
type pkiRig struct {
	t     *testing.T
	pki   string
	nodes []*tnode
}

func newPKI(t *testing.T, nodes []*tnode) *pkiRig {
	p := &pkiRig{t, filepath.Join(t.TempDir(), "pki"), nodes}
	args := []string{"create"}
	for _, n := range nodes {
		args = append(args, n.name+"=127.0.0.1")
	}
	p.trust(args...)
	for _, n := range nodes {
		p.copyTo(n)
	}
	return p
}

// trust runs a command that changes the pki directory.
func (p *pkiRig) trust(args ...string) {
	p.t.Helper()
	if r := quorate(p.t, slices.Concat([]string{"trust"}, args, []string{"--out", p.pki})...); r.code != 0 {
		p.t.Fatalf("trust %v exited with %d, want 0: %s", args, r.code, r.err)
	}
}

func trustDirOf(n *tnode) string { return n.dir + "-trust" }

func (p *pkiRig) copyTo(n *tnode) {
	p.t.Helper()
	if err := os.RemoveAll(trustDirOf(n)); err != nil {
		p.t.Fatal(err)
	}
	if err := os.CopyFS(trustDirOf(n), os.DirFS(filepath.Join(p.pki, n.name))); err != nil {
		p.t.Fatal(err)
	}
}

func (p *pkiRig) hangUp(n *tnode) {
	if err := n.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		p.t.Fatal(err)
	}
}

func (p *pkiRig) asAdmin() []string { return []string{"--trust", filepath.Join(p.pki, "admin")} }

// admin runs a command against the nodes that have a trust directory.
func (p *pkiRig) admin(args ...string) result {
	secure := slices.DeleteFunc(slices.Clone(p.nodes), func(n *tnode) bool { return !slices.Contains(n.extra, "--trust") })
	return quorate(p.t, slices.Concat(p.asAdmin(), args, []string{"--addrs", apis(secure)})...)
}

// awaitStatus waits until "trust status" satisfies ok.
func (p *pkiRig) awaitStatus(what string, ok func(*trustDoc) bool) (d trustDoc) {
	p.t.Helper()
	waitFor(p.t, what, readyWithin, func() error {
		r := p.admin("trust", "status", "-o", "json")
		d = (trustDoc{})
		if json.Unmarshal([]byte(r.out), &d) != nil || len(d.Nodes) != len(p.nodes) || !ok(&d) {
			return fmt.Errorf("%s%s", r.out, r.err)
		}
		return nil
	})
	return d
}

func settled(d *trustDoc) bool { return d.Mode == "require" && len(d.Warnings) == 0 }

// await waits until the log holds text count times.
func (l *logBuffer) await(t *testing.T, text string, count int) {
	t.Helper()
	waitFor(t, "the log says "+text, readyWithin, func() error {
		if log := l.String(); strings.Count(log, text) < count {
			return errors.New(lastLines(log, 5))
		}
		return nil
	})
}

func (n *tnode) stop() {
	n.t.Helper()
	if err := n.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		n.t.Fatal(err)
	}
	n.exits(readyWithin)
}

func TestE2EANewClusterRequiresTrust(t *testing.T) {
	t.Parallel()
	n1 := newNode(t, "n1")
	n2 := newNode(t, "n2")
	stranger := newNode(t, "n3")
	p := newPKI(t, []*tnode{n1, n2})
	for _, n := range p.nodes {
		n.extra = []string{"--trust", trustDirOf(n), "--join", n1.gossip + "," + n2.gossip, "--bootstrap-expect", "2"}
		n.start()
	}
	before := p.awaitStatus("the cluster requires trust", settled)
	stranger.extra = []string{"--join", n1.gossip}
	stranger.start()
	stranger.log.await(t, "start the node with --trust", 1)

	if err := os.Truncate(filepath.Join(trustDirOf(n2), "node.crt"), 100); err != nil {
		t.Fatal(err)
	}
	p.hangUp(n2)
	p.awaitStatus("n2 keeps its files", func(d *trustDoc) bool {
		return strings.Contains(fmt.Sprint(d.Warnings), "n2 keeps its previous files")
	})
	p.trust("renew", "n2", "--days", "10")
	p.copyTo(n2)
	p.hangUp(n2)
	after := p.awaitStatus("n2 expires soon", func(d *trustDoc) bool {
		return strings.HasPrefix(fmt.Sprint(d.Warnings), "[the certificate of n2 expires")
	})
	if before.Nodes[1].Trust.Certificate == after.Nodes[1].Trust.Certificate {
		t.Error("n2 has its old certificate")
	}

	n2.stop()
	for want, flags := range map[string][]string{
		"requires TLS": nil,
		"certificate of node n1, but --name is n2": {"--trust", trustDirOf(n1)},
		"holds no node's certificate":              p.asAdmin(),
	} {
		n2.extra = flags
		n2.start()
		if n2.exits(readyWithin) != exitOther || !strings.Contains(n2.log.String(), want) {
			t.Errorf("want %q: %s", want, n2.log)
		}
	}
	for _, pattern := range []string{"identity", "raft/*.log", "data/*.log", "data/segments/*.log"} {
		paths, _ := filepath.Glob(filepath.Join(n1.dir, pattern))
		if info, err := os.Stat(append(paths, pattern)[0]); err != nil || info.Mode() != 0o600 {
			t.Errorf("%s: got %v, %v; want a file with mode 0600", pattern, info, err)
		}
	}
}

func TestE2EOnlyAnExistingNodeIsExposedWithoutAFlag(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1")
	exposed := []string{"--api", strings.Replace(n.api, "127.0.0.1", "0.0.0.0", 1), "--advertise", "127.0.0.1"}
	n.extra = exposed
	n.start()
	if n.exits(readyWithin) != exitUsage || !strings.Contains(n.log.String(), "--insecure") {
		t.Fatalf("want an exposed node to end with exitUsage and mention --insecure; log:\n%s", n.log)
	}
	for _, flags := range [][]string{append([]string{"--insecure"}, exposed...), exposed} {
		n.extra = flags
		n.start()
		n.ready()
		if r := quorate(t, "cluster", "--addrs", n.api); !strings.Contains(r.out, "n1: reachable from other machines") ||
			!strings.Contains(n.log.String(), "without --trust") {
			t.Errorf("want both the status and the log to warn that the node is exposed; got\n%s\n%s", r.out, n.log)
		}
		n.kill()
	}
}
