package membership

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/freeport"
	"github.com/quoratedb/quorate/internal/testing/leaktest"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/node/store"
)

// lifeNode is one node with real store, gossip, peer port and Raft, without data path.
type lifeNode struct {
	t    *testing.T
	name string
	dir  string
	join []string
	k    int
	sid  hashring.SID

	gossipAddr, peerAddr string
	change               func(*Config)

	store     *store.Store
	peers     *peer.Transport
	life      *Lifecycle
	gossip    *gossip.Gossip
	fatal     chan error
	confirmed chan struct{}
	last      atomic.Uint64
	logs      lockedBuffer
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// tail returns the last lines above level DEBUG, because long failure reports get truncated.
func (l *lockedBuffer) tail(lines int) string {
	all := slices.DeleteFunc(strings.SplitAfter(l.String(), "\n"), func(s string) bool { return strings.Contains(s, "level=DEBUG") })
	return strings.Join(all[max(0, len(all)-lines):], "")
}

// fastTimes keeps the proportions of DefaultTimes.
func fastTimes() Times {
	return Times{
		Poll:          20 * time.Millisecond,
		RPC:           2 * time.Second,
		Push:          time.Second,
		Quiet:         400 * time.Millisecond,
		QuietMax:      4 * time.Second,
		Name:          600 * time.Millisecond,
		VoterPatience: 2 * time.Second,
		Reconcile:     5 * time.Second,
		Log:           time.Second,
		Report:        20 * time.Millisecond,
		Disk:          100 * time.Millisecond,
		Silence:       300 * time.Millisecond,
	}
}

func freeAddr(t *testing.T) string {
	t.Helper()
	addr, err := freeport.Addr()
	if err != nil {
		t.Fatal(err)
	}
	return addr
}

// lifeCluster is the nodes of one test, not started.
func lifeCluster(t *testing.T, n, k int) []*lifeNode {
	t.Helper()
	leaktest.Check(t)
	var all []*lifeNode
	var addrs []string
	for i := range n {
		nd := newLifeNode(t, fmt.Sprintf("n%d", i+1), k)
		all = append(all, nd)
		addrs = append(addrs, nd.gossipAddr)
	}
	for _, nd := range all {
		if n > 1 {
			nd.join = addrs
		}
	}
	return all
}

func newLifeNode(t *testing.T, name string, k int) *lifeNode {
	nd := &lifeNode{t: t, name: name, k: k, dir: filepath.Join(t.TempDir(), name), gossipAddr: freeAddr(t), peerAddr: freeAddr(t)}
	t.Cleanup(func() {
		nd.stop()
		if t.Failed() {
			t.Logf("end of the log of %s:\n%s", name, nd.logs.tail(40))
		}
	})
	return nd
}

// start starts the node, retrying while a port is in use. A memberlist probe of the previous process, or
// another test binary, may hold it briefly.
func (n *lifeNode) start() {
	n.t.Helper()
	deadline := time.After(10 * time.Second)
	for {
		err := n.tryStart()
		if err == nil {
			return
		}
		n.stop()
		if !strings.Contains(err.Error(), "address already in use") {
			n.t.Fatalf("node %s did not start: %v", n.name, err)
		}
		select {
		case <-deadline:
			n.t.Fatalf("node %s did not start before the deadline: %v", n.name, err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (n *lifeNode) tryStart() (err error) {
	log := slog.New(slog.NewTextHandler(&n.logs, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", n.name)
	n.fatal, n.confirmed = make(chan error, 1), make(chan struct{})
	n.last.Store(0)
	n.store, err = store.Open(n.dir, store.Options{})
	if err != nil {
		return err
	}
	n.sid = n.store.Identity().SID
	cfg := Config{
		Name: n.name, Version: "0.0.0", API: "127.0.0.1:1", Gossip: n.gossipAddr, Peer: n.peerAddr, Join: len(n.join) > 0, Expect: n.k,
		Partitions: 16, Replicas: 3, Feature: hashring.FeatureMax, Store: n.store, Log: log, Times: fastTimes(), Fast: true,
		// There is no data path to finish moves, so none begins unless a test asks for them.
		Reaches: func(hashring.SID) bool { return false },
		OnRing: func(r *hashring.Ring) {
			if old := n.last.Swap(r.Version); old >= r.Version {
				n.t.Errorf("%s: ring %d published after %d", n.name, r.Version, old)
			}
			if saved, err := n.store.RingState(); err != nil || saved.Version != r.Version {
				n.t.Errorf("%s: ring %d published before it was saved: %v", n.name, r.Version, err)
			}
		},
		OnConfirmed: func() { close(n.confirmed) },
		OnFatal:     func(err error) { n.fatal <- err },
	}
	if n.change != nil {
		n.change(&cfg)
	}
	n.life = New(cfg)
	ln, err := net.Listen("tcp", n.peerAddr)
	if err != nil {
		return err
	}
	n.peers = peer.New(ln, peer.Config{
		Self: func() peer.Hello { return hello(n.life) }, Check: n.life.admission.check, Control: n.life.Control, Voter: n.life.group.voter,
		Down: func(hashring.SID) {}, Up: func(peer.Hello) {}, Log: log,
	})
	if err := n.life.Open(n.peers, n.peers.Raft(), filepath.Join(n.dir, "raft")); err != nil {
		return err
	}
	n.gossip, err = gossip.Start(gossip.Config{Bind: n.gossipAddr, Join: n.join, Meta: n.life.meta, OnChange: n.life.OnView,
		Ring: n.life.rings.gossipAddrs, Log: log, Fast: true})
	if err != nil {
		return err
	}
	return n.life.Start(n.gossip)
}

// stop stops the node without notifying its peers.
func (n *lifeNode) stop() {
	if n.store == nil {
		return
	}
	var errs []error
	if n.life != nil {
		errs = append(errs, n.life.Stop())
	}
	if n.gossip != nil {
		errs = append(errs, n.gossip.Close())
	}
	if n.peers != nil {
		errs = append(errs, n.peers.Close())
	}
	errs = append(errs, n.store.Close())
	n.store = nil
	n.life = nil
	n.gossip = nil
	n.peers = nil
	if err := errors.Join(errs...); err != nil {
		n.t.Errorf("node %s did not stop cleanly: %v", n.name, err)
	}
}

func (n *lifeNode) hasRing() bool {
	r := n.life.Ring()
	return r != nil && r.HasRing()
}

func startAll(nodes []*lifeNode) {
	for _, n := range nodes {
		n.start()
	}
}

func lifeEventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.After(30 * time.Second)
	for !ok() {
		select {
		case <-deadline:
			t.Fatal("never: " + what)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// awaitRing waits until all nodes are confirmed and share one ring with that many
// stores and owners.
func awaitRing(t *testing.T, nodes []*lifeNode, stores, owners int) {
	t.Helper()
	for _, n := range nodes {
		lifeEventually(t, n.name+" has the ring", func() bool {
			select {
			case err := <-n.fatal:
				t.Fatalf("node %s failed while waiting for the ring: %v", n.name, err)
			default:
			}
			if !n.hasRing() || len(n.life.Ring().Stores) != stores || !n.life.Confirmed() {
				return false
			}
			st, ok := n.life.Ring().Store(n.sid)
			return ok && st.Boot == n.life.self.boot
		})
		<-n.confirmed
	}
	lifeEventually(t, "one ring version", func() bool {
		for _, n := range nodes {
			if n.life.rings.version() != nodes[0].life.rings.version() {
				return false
			}
		}
		return true
	})
	seen := map[hashring.SID]bool{}
	for _, p := range nodes[0].life.Ring().Partitions {
		for _, sid := range p.Replicas {
			seen[sid] = true
		}
	}
	if len(seen) != owners {
		t.Fatalf("%d stores own partitions, want %d", len(seen), owners)
	}
	for _, n := range nodes {
		if n.life.self.cluster() != nodes[0].life.self.cluster() || n.life.self.cluster().IsZero() {
			t.Fatal("not one cluster")
		}
	}
}

func awaitVoters(t *testing.T, nodes []*lifeNode, count int) {
	t.Helper()
	for _, n := range nodes {
		lifeEventually(t, fmt.Sprintf("%s knows %d voters", n.name, count), func() bool {
			return len(n.life.Voters(context.Background())) == count
		})
	}
}

func makeBucket(name string) hashring.Command {
	return hashring.Command{Kind: hashring.KindCreateBucket, CreateBucket: &hashring.Bucket{Name: name}}
}

// hello returns the handshake of a node of this build.
func hello(l *Lifecycle) peer.Hello { return l.Hello(hashring.FeatureMin, hashring.FeatureMax) }
