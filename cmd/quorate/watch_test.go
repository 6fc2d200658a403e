package main

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/internal/testing/testcluster"
)

// untilSynced collects output, and interrupts the command once the watch has caught up.
type untilSynced struct {
	bytes.Buffer
	interrupt func()
}

func (u *untilSynced) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("synced")) {
		u.interrupt()
	}
	return u.Buffer.Write(p)
}

func TestWatchCommand(t *testing.T) {
	t.Parallel()
	node := []string{"--addrs", testcluster.Single(t), "--timeout", "50s"}
	watch := func(args ...string) string {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		out, errOut := &untilSynced{interrupt: cancel}, new(bytes.Buffer)
		if code := (&app{stdout: out, stderr: errOut}).run(ctx, append(args, node...)); code != exitOK {
			t.Fatalf("%v: exit code %d: %s", args, code, errOut)
		}
		return out.String()
	}
	run := func(code int, args ...string) {
		t.Helper()
		if r := invoke(t, "", nil, append(args, node...)...); r.code != code {
			t.Fatalf("%v: got %+v, want exit %d", args, r, code)
		}
	}
	run(exitOK, "put", "greeting", "hello")
	if got := watch("watch", "--initial"); got != "put     greeting  hello\nsynced\n" {
		t.Errorf("got %q, want the put of greeting, then synced", got)
	}
	var first watchLine
	if err := json.NewDecoder(strings.NewReader(watch("watch", "-o", "ndjson"))).Decode(&first); err != nil {
		t.Fatal(err)
	}
	run(exitOK, "delete", "greeting")
	if got := watch("watch", "--cursor", first.Cursor); got != "delete  greeting\nsynced\n" {
		t.Errorf("got %q, want the delete of greeting, then synced", got)
	}
	run(exitOK, "put", "forged", "\x1b[2J\ndelete  greeting")
	if got := watch("watch", "--initial"); got != `put     forged  \x1b[2J\ndelete  greeting`+"\nsynced\n" {
		t.Errorf("got %q, want the put of forged with its control characters escaped, then synced", got)
	}
	run(exitNotFound, "watch", "-b", "none")
	run(exitUsage, "watch", "--cursor", "x")
}
