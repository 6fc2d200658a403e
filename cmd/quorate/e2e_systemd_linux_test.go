package main

import (
	"net"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The first node of a cluster counts as started while it waits for its peer.
func TestE2ENodeNotifiesSystemd(t *testing.T) {
	t.Parallel()
	first, second := newNode(t, "n1"), newNode(t, "n2")
	name := "@quorate-test-" + first.api // abstract, because a temporary directory's path may be too long
	socket, err := net.ListenPacket("unixgram", name)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	next := func() string {
		t.Helper()
		b := make([]byte, 4096)
		_ = socket.SetReadDeadline(time.Now().Add(readyWithin)) // the read reports any problem
		size, _, err := socket.ReadFrom(b)
		if err != nil {
			t.Fatal(err)
		}
		return string(b[:size])
	}
	first.extra = []string{"--join", first.gossip + "," + second.gossip, "--bootstrap-expect", "2", "--partitions", "8"}
	first.env, second.extra = []string{"NOTIFY_SOCKET=" + name}, first.extra
	first.start()
	if got := next(); !strings.HasPrefix(got, "READY=1\nSTATUS=not ready: ring: ") {
		t.Fatalf("the first message is %q", got)
	}
	must(t, "GET", "http://"+first.api+"/livez", "", 200)
	second.start()
	for next() != "STATUS=ready" {
	}
	if err := first.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	for !strings.HasPrefix(next(), "STOPPING=1\n") {
	}
	if code := first.exits(readyWithin); code != exitOK {
		t.Errorf("exit code %d", code)
	}
}
