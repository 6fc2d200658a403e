package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/testing/freeport"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/internal/trust/authority"
	"github.com/quoratedb/quorate/node/store"
)

// A node whose store is damaged runs an HTTP server of its own, which can still change the ring.
func TestASuspectNodeIsGuardedToo(t *testing.T) {
	ca, err := authority.Create(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	cfg := Config{Name: "n1", Data: t.TempDir(), Partitions: 4, Replicas: 1, Shards: 1, MaxInFlight: 64}
	var errs [4]error
	cfg.Trust, errs[0] = ca.Issue(authority.Subject{Identity: trust.Identity{Role: trust.Node, Name: "n1"}}, time.Hour)
	cfg.API, errs[1] = freeport.Addr()
	cfg.Gossip, errs[2] = freeport.Addr()
	cfg.Peer, errs[3] = freeport.Addr()
	if err := errors.Join(errs[:]...); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	n, err := Start(t.Context(), cfg, log)
	if err != nil {
		t.Fatal(err)
	}
	awaitAnswer(t, cfg.API, "/readyz", `"ready"`)
	if err := errors.Join(n.store.SetDamage(&store.DamagedError{File: "000001.ldb", Reason: "a test"}), n.Stop(t.Context())); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		_, err := Start(ctx, cfg, log) // it waits for peers that do not exist
		ended <- err
	}()
	defer func() { cancel(); <-ended }()
	awaitAnswer(t, cfg.API, "/readyz", `"starting"`)
	awaitAnswer(t, cfg.API, "/v1/buckets", `"unauthenticated"`)
}

// awaitAnswer polls with plain HTTP until the body contains want.
func awaitAnswer(t *testing.T, addr, path, want string) {
	t.Helper()
	hc := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for deadline := time.Now().Add(45 * time.Second); ; <-poll.C {
		var body []byte
		res, err := hc.Get("http://" + addr + path)
		if err == nil {
			body, err = io.ReadAll(res.Body)
			err = errors.Join(err, res.Body.Close())
		}
		if strings.Contains(string(body), want) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: want %s: %s: %v", path, want, body, err)
		}
	}
}
