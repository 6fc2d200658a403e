package node

import (
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/internal/testing/leaktest"
)

// Settings fixed at cluster creation stay, and a different value causes a warning.
func TestIgnoredSettingsAreNamed(t *testing.T) {
	leaktest.Check(t)
	dir := t.TempDir()
	stopNode(t, startNode(t, dir)) // 8 partitions, 3 replicas
	cfg := Config{
		Name:          "n1",
		Data:          dir,
		API:           "127.0.0.1:0",
		Gossip:        freeAddr(t),
		Peer:          freeAddr(t),
		Partitions:    16,
		Replicas:      5,
		MaxValueBytes: 1 << 20,
		MaxInFlight:   64,
		HintBytesMax:  1 << 20,
		Origin:        map[string]string{"partitions": "--partitions", "replicas": "default"},
	}
	var logs lockedBuffer
	n, err := Start(t.Context(), cfg, slog.New(slog.NewTextHandler(&logs, nil)))
	if err != nil {
		t.Fatal(err)
	}
	defer stopNode(t, n)
	until(t, "ready", func() error { return wantStatus(t, n, http.MethodGet, "/readyz", nil, 200) })
	_, verbose := ask(t, n, http.MethodGet, "/readyz?verbose", nil)
	for where, text := range map[string]string{"log": logs.String(), "readyz": string(verbose)} {
		if !strings.Contains(text, "partitions is 16 (from --partitions), but the cluster was created with 8") ||
			strings.Contains(text, "replicas is 5") {
			t.Errorf("%s: want a warning about partitions and none about replicas, got: %s", where, text)
		}
	}
}

// --advertise names the host of all ports, whatever they are bound to, and the log says so.
func TestAdvertisedHost(t *testing.T) {
	leaktest.Check(t)
	_, gossipPort, err := net.SplitHostPort(freeAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	_, peerPort, err := net.SplitHostPort(freeAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, bind := range []string{"0.0.0.0", "127.0.0.1"} {
		cfg := Config{
			Name:          "n1",
			Data:          t.TempDir(),
			API:           bind + ":0",
			Gossip:        bind + ":" + gossipPort,
			Peer:          bind + ":" + peerPort,
			Frames:        "127.0.0.1:0",
			Advertise:     "127.0.0.9",
			Partitions:    8,
			Replicas:      3,
			MaxValueBytes: 1 << 20,
			MaxInFlight:   64,
			HintBytesMax:  1 << 20,
		}
		var logs lockedBuffer
		n, err := Start(t.Context(), cfg, slog.New(slog.NewTextHandler(&logs, nil)))
		if err != nil {
			t.Fatal(err)
		}
		until(t, "registered", func() error {
			if !n.membership.Confirmed() {
				return errors.New(n.membership.Progress())
			}
			return nil
		})
		me, _ := n.membership.Ring().Store(n.self)
		for port, addr := range map[string]string{
			"api":       me.API,
			"gossip":    me.Gossip,
			"peer":      me.Peer,
			"frames":    me.Frames,
			"in gossip": n.gossip.Addr(),
		} {
			if host, _, err := net.SplitHostPort(addr); err != nil || host != "127.0.0.9" {
				t.Errorf("%s, bound to %s: others are told %s", port, bind, addr)
			}
		}
		if !strings.Contains(logs.String(), "host=127.0.0.9") {
			t.Errorf("the log does not name the host: %s", logs.String())
		}
		stopNode(t, n)
	}
}
