package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node"
	"github.com/quoratedb/quorate/sim/live"
)

// Runs quorate check with kills and partitions. All guarantees must hold, and nothing may be left behind.
func TestE2ECheck(t *testing.T) {
	t.Parallel()
	nodes := 3
	length := 9 * time.Second
	faults := []string{"kill", "partition"}
	if long() {
		nodes = 5
		length = 3 * time.Minute
		faults = []string{"kill", "pause", "partition", "membership"}
	}
	r := checkedEnough(t, nodes, length, faults, func(*live.Report) bool { return true })
	if len(r.Checks) < 18 {
		t.Errorf("too little was looked at: %+v", r.Checks)
	}
}

// The same for strong buckets only, with clock jumps and full disks added.
func TestE2EStrongCheck(t *testing.T) {
	if !long() {
		t.Parallel()
	}
	nodes := 3
	length := 10 * time.Second
	faults := []string{"kill", "clock"}
	least := 1
	if long() {
		least = 100
		nodes = 5
		length = 2 * time.Minute
		faults = []string{"kill", "kill-all", "pause", "partition", "one-way", "clock", "disk-full", "raft-pause", "membership"}
	}
	kinds := []string{"leader", "quorum", "replica", "stale"}
	if node.BootTime() { // other nodes answer as the leader
		kinds = append(kinds, "lease")
	}
	checkedEnough(t, nodes, length, faults, func(r *live.Report) bool {
		return r.Outcomes["writes mismatch"] >= least && !slices.ContainsFunc(kinds, func(kind string) bool {
			return r.Reads[kind] < least
		})
	}, "--workload", "register,append,create,counter,lock")
}

// checkedEnough also requires enough successful operations for the verdicts to mean something. A busy
// machine gets little done in ten seconds of faults, so a short run is followed by a longer one if needed.
func checkedEnough(
	t *testing.T,
	nodes int,
	length time.Duration,
	faults []string,
	enough func(*live.Report) bool,
	more ...string,
) *live.Report {
	t.Helper()
	for ; ; length *= 2 {
		r := checked(t, nodes, length, faults, more...)
		if r.Outcomes["reads ok"] >= 20 && r.Outcomes["writes ok"] >= 20 && enough(r) {
			return r
		}
		if t.Failed() || length > 30*time.Second {
			t.Fatalf("too few operations succeeded: outcomes %v, strong reads %v", r.Outcomes, r.Reads)
		}
	}
}

// checked runs quorate check and requires all guarantees to hold.
func checked(t *testing.T, nodes int, length time.Duration, faults []string, more ...string) *live.Report {
	t.Helper()
	tmp := t.TempDir()
	cmd := exec.Command(binary,
		append([]string{"check", "--duration", length.String(), "--nodes", strconv.Itoa(nodes), "--faults",
			strings.Join(faults, ","), "-o", "json"}, more...)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+tmp)
	talk := &logBuffer{}
	cmd.Stderr = talk
	out, err := cmd.Output()
	var r live.Report
	if bad := errors.Join(err, json.Unmarshal(out, &r)); bad != nil {
		t.Fatalf("the check failed or gave no JSON report: %v\n%s\n%s\nviolations: %.1500v", bad, out, talk.String(), fmt.Sprint(r.Violations))
	}
	t.Logf("seed %d: %d operations on %d keys, outcomes %v, strong reads %v, faults %v, at rest %.1f s after healing",
		r.Seed, r.Operations, r.Keys, r.Outcomes, r.Reads, r.Faults, r.Healed)
	for _, v := range r.Checks {
		t.Logf("%-16s %-8s %6d  %s", v.Check, v.Verdict, v.Looked, v.Detail)
		if v.Verdict != live.Holds && v.Verdict != live.Note {
			t.Errorf("got %+v, want a check that holds or is only a note", v)
		}
	}
	for _, f := range faults {
		if r.Faults[f] == 0 || !strings.Contains(talk.String(), "s  "+f+" ") {
			t.Errorf("no %s in %v:\n%s", f, r.Faults, talk.String())
		}
	}
	if slices.Contains(faults, "membership") && !slices.Equal(r.Sizes, []int{5, 7, 4}) {
		t.Errorf("the cluster had %v nodes:\n%s", r.Sizes, talk.String())
	}
	if left, err := os.ReadDir(tmp); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	return &r
}

func TestE2ECheckUsage(t *testing.T) {
	t.Parallel()
	for _, args := range []string{"--faults earthquake", "--workload bank", "--nodes 0", "--duration 1s",
		"--addrs 127.0.0.1:1 --faults kill", "--faults="} {
		if r := quorate(t, append([]string{"check"}, strings.Fields(args)...)...); r.code != exitUsage || r.out != "" {
			t.Errorf("%s: got exit %d, stdout %q, stderr %q; want exitUsage and no stdout", args, r.code, r.out, r.err)
		}
	}
}

// The demo isolates a node. The others see it as down, it serves only requests that need no peers, and it
// recovers after healing. Then quorate check runs against that cluster.
func TestE2EDemoIsolatesANode(t *testing.T) {
	t.Parallel()
	first := freePorts(t, 30)
	port := strconv.Itoa(first)
	cmd := exec.Command(binary, "demo", "--nodes", "3", "--api-port", port, "--duration", "3m", "--script", "0s isolate n3")
	talk, out := &logBuffer{}, &logBuffer{}
	cmd.Stdout, cmd.Stderr = out, talk
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if t.Failed() {
			t.Logf("the demo said:\n%s", lastLines(talk.String(), 40))
		}
	}()
	gone := make(chan struct{})
	go func() { _ = cmd.Wait(); close(gone) }()
	defer func() {
		_ = cmd.Process.Signal(os.Interrupt) // where that does not work, the kill does
		select {
		case <-gone:
		case <-time.After(30 * time.Second):
			_ = cmd.Process.Kill()
			<-gone
		}
	}()
	n1 := fmt.Sprintf("http://127.0.0.1:%d", first)
	n3 := fmt.Sprintf("http://127.0.0.1:%d", first+20)
	third := func(alive bool) func() error {
		return func() error { return seesThird(t, n1, alive) }
	}
	waitFor(t, "n3 is gone for n1", readyWithin, third(false))
	if _, err := httpDo(t, http.MethodPut, n3+"/keys/alone?sloppy=false", "v", 503, 504); err != nil {
		t.Error(err)
	}
	console := regexp.MustCompile(`(http://\S+)/console/`).FindStringSubmatch(out.String())
	if console == nil {
		t.Fatalf("no console in:\n%s", out.String())
	}
	if _, err := httpDo(t, http.MethodPost, console[1]+"/demo/nodes/n3/heal", "", 200); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "n3 is back for n1", readyWithin, third(true))
	waitFor(t, "n3 writes with the others", readyWithin, func() error {
		_, err := httpDo(t, http.MethodPut, n3+"/keys/together?sloppy=false&w=3", "v", 204)
		return err
	})
	if !strings.Contains(out.String(), "QUORATE_TESTING=1") || !strings.Contains(talk.String(), "isolate n3: done") {
		t.Errorf("want QUORATE_TESTING=1 on stdout and the isolation of n3 on stderr; got\n%s\n%s", out.String(), talk.String())
	}
	r := quorate(t, "check", "--addrs", n1+","+n3, "--duration", "3s")
	if r.code != 0 || !regexp.MustCompile(`(?m)^faults +none$`).MatchString(r.out) {
		t.Errorf("got exit %d, want 0 and a report with no faults: %s\n%s", r.code, r.out, r.err)
	}
	if list := quorate(t, "bucket", "list", "--addrs", n1); strings.Contains(list.out, "check-") {
		t.Errorf("buckets are left:\n%s", list.out)
	}
}

func seesThird(t *testing.T, api string, alive bool) error {
	body, err := httpDo(t, http.MethodGet, api+"/v1/cluster", "", 200)
	if err != nil {
		return err
	}
	var d struct {
		Nodes []struct {
			Name  string
			Alive bool
		}
		Testing []string
	}
	if err := json.Unmarshal([]byte(body), &d); err != nil {
		return err
	}
	if !slices.Contains(d.Testing, "n1 peer-via") {
		return fmt.Errorf("testing is not shown: %v", d.Testing)
	}
	for _, n := range d.Nodes {
		if n.Name == "n3" && n.Alive == alive {
			return nil
		}
	}
	return fmt.Errorf("n1 sees %+v after %v", d.Nodes, time.Now().Format(time.TimeOnly))
}
