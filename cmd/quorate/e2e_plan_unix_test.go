//go:build unix

package main

import (
	"bufio"
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

// measureCommand returns a short calibration, and a check that it left neither nodes nor files.
func measureCommand(t *testing.T, args ...string) (cmd *exec.Cmd, clean func()) {
	dir, port := t.TempDir(), freePorts(t, 50)
	cmd = exec.CommandContext(t.Context(), binary,
		append([]string{"plan", "--measure", "--dir", dir, "--api-port", strconv.Itoa(port)}, args...)...)
	return cmd, func() {
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("left behind: %v, %v", left, err)
		}
		for i := range 5 {
			if conn, err := net.Dial("tcp", "127.0.0.1:"+strconv.Itoa(port+10*i)); err == nil {
				conn.Close()
				t.Errorf("node %d still runs", i+1)
			}
		}
	}
}

func TestE2EPlanMeasures(t *testing.T) {
	t.Parallel()
	cmd, clean := measureCommand(t, "--duration", "1s", "--data", "1GB", "--ops", "100", "-o", "json")
	talk := &logBuffer{}
	cmd.Stderr = talk
	out, err := cmd.Output()
	var doc capacityDoc
	if err != nil || json.Unmarshal(out, &doc) != nil {
		t.Fatalf("the plan failed or gave no JSON: %v\n%s\n%s", err, out, talk.String())
	}
	clean()
	// Times depend on the machine, but every metric must have been found.
	k := doc.Costs
	if !strings.HasPrefix(k.Source, "measured") || k.Check() != nil || k.Sync == 0 || k.Eventual.LogBytes == 0 ||
		k.Eventual.Write.WireBytes == 0 || doc.MeasuredCores == 0 {
		t.Errorf("got the costs %+v with %v cores; want all of them measured and valid", k, doc.MeasuredCores)
	}
	if doc.Plan == nil || doc.Peak.Cores < k.Idle {
		t.Errorf("the plan does not use the measured costs: %s", out)
	}
}

func TestE2EPlanCleansUpWhenInterrupted(t *testing.T) {
	t.Parallel()
	cmd, clean := measureCommand(t)
	talk, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	last := ""
	for lines := bufio.NewScanner(talk); lines.Scan(); {
		last = lines.Text()
		if strings.HasPrefix(last, "measuring") {
			_ = cmd.Process.Signal(os.Interrupt) // the checks below notice a failure
		}
	}
	if err := cmd.Wait(); err == nil || last != "quorate: interrupted" {
		t.Errorf("got %v and the last line %q; want a failure that says it was interrupted", err, last)
	}
	clean()
}
