package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/internal/testing/testcluster"
	"github.com/quoratedb/quorate/node"
)

// R6: cron goes on backing up and pruning after a cluster was replaced by an empty one.
func TestScheduledBackupsAfterADisaster(t *testing.T) {
	t.Parallel()
	start := func() string {
		c, err := testcluster.Start(1, func(c *node.Config) { c.Partitions = 2 })
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Stop() })
		return c.Endpoints[0]
	}
	lost := start()
	empty := start()
	dir := t.TempDir()
	run := func(code int, addr string, args ...string) result {
		t.Helper()
		if addr != "" {
			args = append(args, "--addrs", addr, "--timeout", "30s")
		}
		r := invoke(t, "", nil, args...)
		if r.code != code {
			t.Fatalf("%v: got %+v, want exit %d", args, r, code)
		}
		return r
	}
	cron := func(addr string) result {
		run(exitOK, addr, "backup", "create", dir)
		return run(exitOK, "", "backup", "prune", dir, "--keep", "1")
	}
	run(exitOK, lost, "put", "k", "v")
	cron(lost)
	cron(empty)
	if r := cron(empty); !strings.Contains(r.err, "no newer one replaces bucket default") {
		t.Errorf("got %+v, want a note that no newer backup replaces bucket default", r)
	}
	choices := regexp.MustCompile(`--id (\S+)`).FindAllStringSubmatch(run(exitConflict, empty, "restore", dir).err, -1)
	if len(choices) != 2 {
		t.Fatalf("the choices are %v", choices)
	}
	run(exitOK, empty, "restore", dir, "--id", choices[1][1])
	if r := cron(empty); strings.Count(r.err, "removed backup") != 2 {
		t.Errorf("the restored bucket must replace both: %+v", r)
	}

	// R4
	run(exitOK, empty, "delete", "k")
	refused, asked := run(exitConflict, empty, "restore", dir), run(exitOK, empty, "restore", dir, "--undelete")
	if !strings.Contains(refused.err, "--undelete") || !strings.Contains(asked.err, "including those deleted since backup") {
		t.Errorf("got %+v, then %+v; want the refusal to suggest --undelete, and the restore to mention the deleted keys", refused, asked)
	}
	run(exitOK, empty, "get", "k")
}

// R9: the commands do the rest, name a missing file and say so with their exit code.
func TestExitCodesWithAMissingFile(t *testing.T) {
	t.Parallel()
	c, err := testcluster.Start(1, func(c *node.Config) { c.Partitions = 2 })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Stop() })
	run := func(code int, says string, args ...string) {
		t.Helper()
		r := invoke(t, "", []string{"QUORATE_ADDRS=" + c.Endpoints[0]}, args...)
		if r.code != code || !strings.Contains(r.out+r.err, says) {
			t.Fatalf("%v: want code %d and %q, got %+v", args, code, says, r)
		}
	}
	dir := t.TempDir()
	run(exitOK, "", "bucket", "create", "other", "--timeout", "30s")
	run(exitOK, "", "put", "k", "v", "--timeout", "30s")
	run(exitOK, "", "put", "-b", "other", "k", "v", "--timeout", "30s")
	run(exitOK, "is complete", "backup", "create", dir)
	files, _ := filepath.Glob(filepath.Join(dir, "*", "default.*.data.zst"))
	if len(files) != 1 || os.Remove(files[0]) != nil {
		t.Fatalf("cannot remove %v", files)
	}
	missing := filepath.Base(files[0]) + " is missing"
	run(exitOther, missing, "backup", "check", dir)
	run(exitOther, missing, "restore", dir, "--bucket", "default=d2,other=o2", "--verify")
	run(exitOK, "equal", "restore", dir, "--bucket", "other=o2", "--verify")
	run(exitOK, "", "put", "-b", "o2", "k2", "v", "--timeout", "30s")
	run(exitConflict, "differs from the backup", "restore", dir, "--bucket", "other=o2")

	proxy := httptest.NewServer(http.NotFoundHandler())
	defer proxy.Close()
	run(exitUnavailable, "not a node's", "get", "k", "--addrs", proxy.URL)
}
