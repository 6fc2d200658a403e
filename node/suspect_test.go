package node

import (
	"bytes"
	"context"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/leaktest"
	"github.com/quoratedb/quorate/node/membership"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store"
)

// whole is a complete node in a cluster that can rebuild stores.
type whole struct {
	t    *testing.T
	cfg  Config
	node *Node
	logs lockedBuffer
}

// wholeCluster returns a running cluster whose nodes are ready.
func wholeCluster(t *testing.T, count int) []*whole {
	t.Helper()
	leaktest.Check(t)
	var join []string
	all := make([]*whole, count)
	for i := range all {
		w := &whole{
			t: t,
			cfg: Config{
				Name:             fmt.Sprintf("n%d", i+1),
				Data:             t.TempDir(),
				API:              freeAddr(t),
				Gossip:           freeAddr(t),
				Peer:             freeAddr(t),
				Partitions:       8,
				Replicas:         3,
				MaxValueBytes:    1 << 20,
				MaxInFlight:      64,
				HintBytesMax:     1 << 20,
				BootstrapExpect:  count,
				Shards:           1,
				TestingRepairOff: true,
			},
		} // no store that is being built becomes full, however long a test takes
		all[i] = w
		join = append(join, w.cfg.Gossip)
		t.Cleanup(func() {
			w.stop()
			http.DefaultClient.CloseIdleConnections()
			if t.Failed() {
				t.Logf("log of %s:\n%s", w.cfg.Name, w.logs.String())
			}
		})
	}
	for _, w := range all {
		w.cfg.Join = join
		w.start()
	}
	for _, w := range all {
		until(t, w.cfg.Name+" is ready", func() error {
			if r := w.node.ring.Load(); r == nil || !r.HasRing() {
				return errors.New("not yet")
			}
			return wantStatus(t, w.node, http.MethodGet, "/readyz", nil, 200)
		})
	}
	return all
}

// begin is one Start, as a process would make it.
func (w *whole) begin(ctx context.Context) error {
	log := slog.New(slog.NewTextHandler(&w.logs, nil))
	s := seams{membership: func(c *membership.Config) {
		c.Fast = true
		c.Times.Poll, c.Times.Quiet = 20*time.Millisecond, 400*time.Millisecond
	}}
	n, err := startOn(ctx, s, w.cfg, log)
	if err == nil {
		w.node = n
	}
	return err
}

func (w *whole) start() {
	w.t.Helper()
	if err := w.begin(context.Background()); err != nil {
		w.t.Fatal(err)
	}
}

func (w *whole) stop() {
	if w.node != nil {
		stopNode(w.t, w.node)
		w.node = nil
	}
}

// flip corrupts a file where it contains what, or else the middle of the largest file.
func (w *whole) flip(pattern, what string) {
	w.t.Helper()
	files, err := filepath.Glob(filepath.Join(w.cfg.Data, pattern))
	if err != nil || len(files) == 0 {
		w.t.Fatalf("no file matches %s (error %v)", pattern, err)
	}
	var in []byte
	var name string
	at := -1
	for _, path := range files {
		b, err := os.ReadFile(path)
		must(w.t, err)
		if i := bytes.Index(b, []byte(what)); what != "" && i >= 0 {
			in = b
			name = path
			at = i
		} else if what == "" && len(b) > len(in) {
			in = b
			name = path
			at = len(b) / 2
		}
	}
	if at < 0 {
		w.t.Fatalf("no %q in %v", what, files)
	}
	in[at] ^= 1
	must(w.t, os.WriteFile(name, in, 0o600))
}

// secret returns a text of 6 KiB that goleveldb cannot compress.
func secret(i int) string { return hex.EncodeToString([]byte(noise(i))) }

// noise returns 3 KiB that the log cannot compress either.
func noise(i int) string {
	var b []byte
	for part := range 48 {
		sum := sha512.Sum512(fmt.Append(nil, i, part))
		b = append(b, sum[:]...)
	}
	return string(b)
}

// again restarts the node after a fatal error, as `quorate serve` does.
func (w *whole) again(want any) {
	w.t.Helper()
	select {
	case err := <-w.node.Done():
		if !Recoverable(err) || !errors.As(err, want) {
			w.t.Fatalf("%s ended with %v", w.cfg.Name, err)
		}
	case <-time.After(30 * time.Second):
		w.t.Fatalf("%s still runs", w.cfg.Name)
	}
	w.stop()
	w.start()
}

// replaced waits until the ring knows that another store has taken the old one's place.
func (w *whole) replaced(old hashring.SID, seenBy *whole) {
	w.t.Helper()
	until(w.t, "a new store takes the place", func() error {
		sid, _ := seenBy.node.ring.Load().Successor(old)
		if sid == old || sid != w.node.self {
			return fmt.Errorf("the successor of %s is %s", old.Short(), sid.Short())
		}
		return nil
	})
	aside, err := filepath.Glob(filepath.Join(w.cfg.Data, "set-aside-"+old.Short()+"-*"))
	if err != nil || len(aside) != 1 {
		w.t.Fatalf("set aside: %v %v", aside, err)
	}
	for _, part := range []string{"identity", "data/CURRENT", "raft/CURRENT"} {
		if _, err := os.Stat(filepath.Join(aside[0], part)); err != nil {
			w.t.Error(err)
		}
	}
	if !strings.Contains(w.logs.String(), aside[0]) {
		w.t.Errorf("the log does not name %s", aside[0])
	}
}

// A store with a damaged table, a damaged Raft log or a rollback is replaced automatically. The last full
// owner keeps its data and waits.
func TestStoresThatMustNotServe(t *testing.T) {
	nodes := wholeCluster(t, 3)
	a := nodes[0]
	b := nodes[1]
	c := nodes[2]
	// Only small values go to a table. With long keys, the middle one lies in a block that a start does not read.
	const keys = 200
	path := func(i int) string { return fmt.Sprintf("/keys/k%03d-%s", i, secret(i)[100:900]) }
	for i := range keys {
		if status, text := ask(t, a.node, http.MethodPut, path(i)+"?w=3", []byte(secret(i)[:64])); status != 204 {
			t.Fatalf("PUT: got %d %s, want 204", status, text)
		}
	}

	old := c.node.self
	c.stop()
	for range 2 { // one start copies the log to goleveldb's journal, and the next makes that a table
		c.start()
		c.stop()
	}
	c.flip("data/*.ldb", secret(keys / 2)[:24])
	c.start()
	until(t, "it answers as an owner", func() error { return wantStatus(t, c.node, http.MethodGet, "/readyz", nil, 200) })
	for i := range keys { // its own copy is read, and the others' answer
		_, _ = ask(t, c.node, http.MethodGet, path(i)+"?consistency=all", nil)
	}
	var d *store.DamagedError
	c.again(&d)
	c.replaced(old, a)

	old = c.node.self
	c.stop()
	c.flip("raft/*.log", "")
	c.start()
	c.replaced(old, a)

	old = b.node.self
	b.stop()
	backup := t.TempDir()
	must(t, os.CopyFS(backup, os.DirFS(b.cfg.Data)))
	b.start()
	until(t, "its start is registered", func() error {
		if st, _ := a.node.ring.Load().Store(old); st.Boot != 2 || st.Nonce == 0 {
			return fmt.Errorf("%+v", st)
		}
		return nil
	})
	b.stop()
	b.cfg.Data = backup
	b.start()
	var q *store.QuarantinedError
	b.again(&q)
	b.replaced(old, a)

	a.stop()
	a.flip("data/segments/*.log", "k100-")
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- a.begin(ctx) }()
	until(t, "it says why it waits", func() error {
		res, err := http.Get("http://" + a.cfg.API + "/readyz")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		var text [4096]byte
		n, _ := res.Body.Read(text[:])
		if s := string(text[:n]); res.StatusCode != 503 ||
			!strings.Contains(s, "last_full_owner") && !strings.Contains(s, "do not hold all of it") {
			return fmt.Errorf("%d %s", res.StatusCode, s)
		}
		return nil
	})
	if _, text := ask(t, b.node, http.MethodGet, "/v1/cluster", nil); !strings.Contains(string(text), "it keeps its data and waits") {
		t.Errorf("the others do not tell why:\n%s", text)
	}
	if _, err := os.Stat(filepath.Join(a.cfg.Data, "data", "CURRENT")); err != nil {
		t.Error(err)
	}
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Fatalf("ended with %v", err)
	}
}

// A damaged value in the log costs that record, which the other owners repair; the store stays (D8).
func TestDamagedValueInTheLog(t *testing.T) {
	nodes := wholeCluster(t, 3)
	c, value := nodes[2], noise(1)
	until(t, "a write", func() error { return wantStatus(t, c.node, http.MethodPut, "/keys/k?w=3", []byte(value), 204) })
	old := c.node.self
	c.stop()
	c.flip("data/segments/*.log", value)
	c.cfg.TestingRepairOff = false
	c.start()
	until(t, "the record is repaired", func() error {
		status, got := ask(t, c.node, http.MethodGet, "/keys/k?consistency=all", nil)
		if status == 404 || status == 200 && string(got) != value {
			t.Fatalf("a read of the damaged record got %d %q; it must never get 404 or a wrong value", status, got)
		}
		if status != 200 || step.SumStats(local{c.node}.ShardStats()).Repair.Repaired == 0 {
			return fmt.Errorf("%d: %.100q", status, got)
		}
		return nil
	})
	if c.node.self != old {
		t.Error("the store was replaced")
	}
}

// A node with a suspect store may lead the Raft group and plan moves, although it has no open store.
func TestASuspectLeaderNeedsNoStore(t *testing.T) {
	n, err := newNode(seams{}, Config{}, nil)
	must(t, err)
	cfg := n.membershipConfig(ports{})
	if cfg.Room != nil {
		cfg.Room(t.Context(), &hashring.State{Stores: make([]hashring.Store, 1)})
	}
	if cfg.ClusterMS() <= 0 {
		t.Error("it has no clock to measure silences with")
	}
}
