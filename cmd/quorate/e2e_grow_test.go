package main

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// Under load, a bucket drops a replica and regains it, a fourth node joins, and an original node leaves.
// No request fails, no write is lost, and no command depends on timing.
func TestE2EGrowAndShrinkUnderLoad(t *testing.T) {
	t.Parallel()
	nodes := make([]*tnode, 4)
	var join []string
	for i := range nodes {
		nodes[i] = newNode(t, fmt.Sprint("n", i+1))
		if i < 3 {
			join = append(join, nodes[i].gossip)
		}
	}
	for i, n := range nodes {
		n.extra = []string{"--join", strings.Join(join, ","), "--partitions", "16"}
		if i < 3 {
			n.extra = append(n.extra, "--bootstrap-expect", "3")
			n.start()
		}
	}
	for _, n := range nodes[:3] {
		n.ready()
	}
	stay := nodes[1:3]
	load := exec.Command(binary, "bench", "--addrs", apis(stay), "--duration", "30s", "--keys", "2000", "-c", "4",
		"--rate", "100", "--verify")
	var said logBuffer
	load.Stdout, load.Stderr = &said, &said
	if err := load.Start(); err != nil {
		t.Fatal(err)
	}
	loaded := make(chan error, 1)
	go func() { loaded <- load.Wait() }()

	at := []string{"--addrs", apis(stay)}
	command := func(code int, says string, args ...string) {
		t.Helper()
		if r := quorate(t, append(args, at...)...); r.code != code || !strings.Contains(r.out+r.err, says) {
			t.Fatalf("%v: got %+v, want exit %d and %q", args, r, code, says)
		}
	}
	waitFor(t, "all nodes know moves", readyWithin, func() error {
		if r := quorate(t, append([]string{"ring", "plan"}, at...)...); r.code != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	for _, n := range []string{"2", "3"} {
		command(0, "is changing to n="+n, "bucket", "set", "default", "--n", n)
		command(0, "done", "ring", "moves", "--wait")
	}
	command(exitConflict, "have no store to move to", "node", "drain", "n1")
	nodes[3].start()
	nodes[3].ready()
	waitFor(t, "n4 has its share", time.Minute, func() error {
		if r := quorate(t, append([]string{"node", "list", "-o", "raw"}, at...)...); !strings.Contains(r.out, "n4\tup\t-\t12\t") {
			return fmt.Errorf("%s", r.out)
		}
		return nil
	})
	command(exitConflict, "drain it first", "node", "remove", "n1")
	command(0, "done", "node", "drain", "n1", "--wait")
	command(0, "n1 is removed", "node", "remove", "n1")
	if code := nodes[0].exits(10 * time.Second); code != 0 || !strings.Contains(nodes[0].log.String(), "removed from its cluster") {
		t.Errorf("n1 ended with %d", code)
	}
	waitFor(t, "the others have caught up", readyWithin, func() error {
		if r := quorate(t, append([]string{"node", "stop-check", "n4"}, at...)...); r.code != 0 || !strings.Contains(r.out, "yes: ") {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	command(exitConflict, "could not be read or written", "node", "stop-check", "n3", "n4")
	if err := <-loaded; err != nil {
		t.Errorf("the load failed: %v:\n%s", err, lastLines(said.String(), 30))
	}
}
