package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/bench"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
)

// secureDemo is a running "quorate demo --secure".
type secureDemo struct {
	*tnode
	addrs []string
	admin string // its trust directory
}

func startSecureDemo(t *testing.T) *secureDemo {
	port, dir := freePorts(t, 30), t.TempDir()
	d := &secureDemo{tnode: &tnode{t: t, name: "demo"}, admin: filepath.Join(dir, "pki", "admin")}
	for i := range 3 {
		d.addrs = append(d.addrs, "127.0.0.1:"+strconv.Itoa(port+10*i))
	}
	d.run(exec.Command(binary, "demo", "--secure", "--nodes", "3", "--dir", dir, "--api-port", strconv.Itoa(port)))
	t.Cleanup(func() {
		_ = d.cmd.Process.Signal(syscall.SIGTERM)
		d.exits(readyWithin)
	})
	waitFor(t, "the demo's examples", 2*readyWithin, func() error {
		if !strings.Contains(d.log.String(), "token list") {
			return fmt.Errorf("not in %s", d.log)
		}
		return nil
	})
	return d
}

// command runs the command line in this process and expects an exit code.
func (d *secureDemo) command(code int, env []string, args ...string) string {
	d.t.Helper()
	r := invoke(d.t, "", append(slices.Clip(env), "QUORATE_ADDRS="+strings.Join(d.addrs, ",")), args...)
	if r.code != code {
		d.t.Errorf("%v: exit %d, want %d: %s", args, r.code, code, r.err)
	}
	return r.out
}

func (d *secureDemo) asAdmin(args ...string) string {
	d.t.Helper()
	return d.command(exitOK, nil, append([]string{"--trust", d.admin}, args...)...)
}

// awaitUse waits until every node has served requests of a token, or the load has ended.
func (d *secureDemo) awaitUse(name string, load *tnode) {
	creds, err := connect.NewCredentials(d.admin, "", "")
	if err != nil {
		d.t.Fatal(err)
	}
	used := regexp.MustCompile(`quorate_access_requests_total{who="token:` + name + `"} \d\d`)
	for _, addr := range d.addrs {
		node := connect.Nodes{Addrs: []string{"https://" + addr}, Creds: creds, Timeout: readyWithin}
		waitFor(d.t, name+" is used at "+addr, readyWithin, func() error {
			metrics, err := connect.Ask(d.t.Context(), node, (*client.Admin).Metrics)
			if err == nil && !used.Match(metrics) && running(load) {
				err = os.ErrNotExist
			}
			return err
		})
	}
}

func TestE2ETokens(t *testing.T) {
	t.Parallel()
	d := startSecureDemo(t)
	shown := regexp.MustCompile(`(?s)--cacert (\S+)[\s\\]+-H 'Authorization: Bearer (\S+)' .*https://`).FindStringSubmatch(d.log.String())
	if shown == nil {
		t.Fatalf("no example in %s", d.log)
	}
	only := t.TempDir()
	if err := os.Link(shown[1], filepath.Join(only, "ca.crt")); err != nil {
		t.Fatal(err)
	}
	user := []string{"QUORATE_TRUST=" + only, "QUORATE_TOKEN=" + shown[2]}
	d.command(exitOK, user, "put", "k", "v")
	d.command(exitAuth, user, "token", "list")
	d.command(exitAuth, user[:1], "get", "k")
	d.command(exitAuth, nil, "put", "k", "v")
	d.command(exitUnavailable, user[1:], "put", "k", "v") // the node's certificate is not trusted, so nothing is sent
	d.command(exitUsage, user, "get", "k", "--addrs", "http://"+d.addrs[0])
	length := 4 * time.Second
	if long() {
		length = 30 * time.Second
	}
	for !d.rotateUnderLoad(only, length) && !t.Failed() { // a slow machine needs a longer load
		d.asAdmin("token", "revoke", "load2")
		length *= 2
	}
	if list := d.asAdmin("token", "list", "-o", "raw"); !strings.Contains(list,
		"load2\tsecret\tnever\t100000 requests/s\tread,write:default\n") || strings.Contains(list, "load1") {
		t.Errorf("token list: %s", list)
	}
}

// rotateUnderLoad replaces a token while bench --verify uses it. No operation may fail. It returns false
// if the load ended before the old token was revoked.
func (d *secureDemo) rotateUnderLoad(trustDir string, length time.Duration) bool {
	t, file := d.t, filepath.Join(trustDir, "token")
	create := func(args ...string) {
		if err := os.WriteFile(file, []byte(d.asAdmin(append([]string{"token", "create"}, args...)...)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	create("load1", "--allow", "read,write:default", "--max-requests", "100k", "--expires", "1d")
	load := &tnode{t: t, name: "bench"}
	load.run(exec.Command(binary, "bench", "--verify", "--trust", trustDir, "--token-file", file, "--addrs", strings.Join(d.addrs, ","),
		"--concurrency", "8", "--rate", "300", "--mix", "50", "--keys", "200", "--warmup", "0s", "--duration",
		length.String(), "-o", "json"))
	d.awaitUse("load1", load)
	create("load2", "--like", "load1")
	d.awaitUse("load2", load)
	d.asAdmin("token", "revoke", "load1")
	inTime := running(load)
	var report bench.Report
	code, log := load.exits(2*readyWithin), load.log.String()
	if err := json.Unmarshal([]byte(log[max(0, strings.Index(log, "{")):]),
		&report); err != nil || code != 0 || report.Errors != 0 || report.Verify.Acked == 0 {
		t.Errorf("got exit %d, %v; want 0 and a report with acknowledged writes and no errors: %s", code, err, log)
	}
	return inTime
}

func running(n *tnode) bool {
	select {
	case <-n.gone:
		return false
	default:
		return true
	}
}
