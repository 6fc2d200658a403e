//go:build unix && rotation

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/cmd/quorate/internal/bench"
)

// This test takes about a minute, so only .ci/run runs it.

// distribute gives the nodes their new files, one after another.
func (p *pkiRig) distribute() {
	p.t.Helper()
	for _, n := range p.nodes {
		loads := strings.Count(n.log.String(), "loaded new files")
		p.copyTo(n)
		p.hangUp(n)
		n.log.await(p.t, "loaded new files", loads+1)
	}
	p.awaitStatus("all nodes agree", settled)
}

// allUp waits until the cluster shows every node as up.
func (p *pkiRig) allUp() {
	p.t.Helper()
	waitFor(p.t, "all nodes are up", readyWithin, func() error {
		if r := p.admin("cluster", "-o", "raw"); strings.Count(r.out, "\tup\t") != len(p.nodes) {
			return fmt.Errorf("%s%s", r.out, r.err)
		}
		return nil
	})
}

// verifyUntil repeats "bench --verify" until done is closed, and returns how many requests were retried.
func verifyUntil(t *testing.T, done <-chan struct{}, progress *logBuffer, args []string) (retries uint64) {
	for {
		cmd := exec.Command(binary, slices.Concat(args, []string{"--verify", "-c", "4", "--rate", "300", "--mix", "50", "--keys", "200",
			"--duration", "5s", "--warmup", "0s", "-o", "json"})...)
		cmd.Stderr = progress
		out, err := cmd.Output()
		var r bench.Report
		if err != nil || json.Unmarshal(out, &r) != nil || r.Errors != 0 || r.Verify.Acked == 0 {
			t.Errorf("got %v, want a report with acknowledged writes and no errors: %s\n%s", err, lastLines(progress.String(), 10), out)
			return retries
		}
		t.Logf("%s: %d operations, retries %v", r.Bucket, r.Ops, r.RetriesBy)
		retries += r.Retries
		select {
		case <-done:
			return retries
		default:
		}
	}
}

// underLoad runs change while an eventual and a strong bucket are under verified load. It returns how many
// requests were retried.
func underLoad(t *testing.T, nodes []*tnode, flags []string, change func()) (retries uint64) {
	t.Helper()
	done := make(chan struct{})
	var logs []*logBuffer
	for _, bucket := range [][]string{{"--sloppy=false"}, {"-b", "strong"}} {
		progress, retried := &logBuffer{}, make(chan uint64)
		logs = append(logs, progress)
		go func() {
			retried <- verifyUntil(t, done, progress, slices.Concat(flags, []string{"bench", "--addrs", apis(nodes)}, bucket))
		}()
		defer func() { retries += <-retried }()
	}
	defer close(done)
	for _, progress := range logs {
		progress.await(t, "ops/s", 1)
	}
	change()
	return 0 // the deferred functions add to it
}

// TestE2ETrustUnderLoad follows docs/SECURITY.md: it secures a running cluster, renews its certificates, and
// replaces its authority and its gossip key.
func TestE2ETrustUnderLoad(t *testing.T) {
	nodes := startCluster(t, 3)
	if r := quorate(t, "bucket", "create", "strong", "--mode", "strong", "--addrs", apis(nodes)); r.code != 0 {
		t.Fatalf("got exit %d, want 0: %s", r.code, r.err)
	}
	p := newPKI(t, nodes)
	underLoad(t, nodes, nil, func() {
		for i, n := range nodes {
			if i > 0 {
				if r := p.admin("trust", "require"); r.code != exitConflict || !strings.Contains(r.err, n.name+" still speaks plain") {
					t.Errorf("got exit %d, %q; want exitConflict because %s still speaks plain", r.code, r.err, n.name)
				}
			}
			n.stop()
			n.extra = append(n.extra, "--trust", trustDirOf(n), "--trust-mode", "accept")
			n.start()
			n.ready()
			p.allUp()
		}
	})
	// From here on nothing restarts, so not even a retry is needed.
	step := func(what string, change func()) {
		if retries := underLoad(t, nodes, p.asAdmin(), change); retries > 0 {
			t.Errorf("%s: %d requests failed at first", what, retries)
		}
	}
	waitFor(t, "a token is created", readyWithin, func() error { // the last plain connection may still be open
		if r := p.admin("token", "create", "app", "--allow", "read:default"); r.code != 0 && r.code != exitConflict {
			return errors.New(r.err)
		}
		return nil
	})
	var first trustDoc
	step("require and renew", func() {
		if r := p.admin("trust", "require"); r.code != 0 || !strings.Contains(r.err, "token app stays valid") {
			t.Fatalf("got exit %d, %q; want 0 and a note that the token app stays valid", r.code, r.err)
		}
		first = p.awaitStatus("the cluster requires trust", settled)
		p.trust("renew", "n1", "n2", "n3")
		p.distribute()
	})
	if r := quorate(t, "get", "key", "--addrs", apis(nodes)); r.code != exitAuth {
		t.Errorf("a plain client: exit %d: %s", r.code, r.err)
	}
	for _, name := range []string{"add", "use", "drop"} {
		p.trust("rotate", "ca", name)
		p.trust("rotate", "gossip", name)
		step(name, p.distribute)
	}
	p.allUp()
	was, is := first.Nodes[0].Trust, p.awaitStatus("all nodes agree", settled).Nodes[0].Trust
	if slices.Contains(is.Authorities, was.Issuer) || slices.Contains(is.GossipKeys, was.GossipKeys[0]) {
		t.Errorf("%+v became %+v; want the old authority and the old gossip key gone", was, is)
	}
}
