package membership

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/peer"
)

// tappedPeer records outgoing calls.
type tappedPeer struct {
	transport
	mu   sync.Mutex
	said map[string][]string
	got  map[string][]string // and what is answered
}

func (p *tappedPeer) Ask(ctx context.Context, addr, method string, payload []byte) ([]byte, peer.Hello, error) {
	b, from, err := p.transport.Ask(ctx, addr, method, payload)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.said[addr] = append(p.said[addr], method+string(payload))
	p.got[addr] = append(p.got[addr], string(b))
	return b, from, err
}

// changeLives returns nodes a, b and c of one cluster.
func changeLives(t *testing.T) (all []*Lifecycle, tap *tappedPeer, st *hashring.State) {
	all = fakeLives(3)
	st = &hashring.State{
		Version:  1,
		Cluster:  hashring.SID{7},
		Feature:  hashring.FeatureMin,
		Replicas: 3,
		Buckets:  map[string]hashring.Bucket{},
	}
	var members []gossip.Member
	for _, l := range all {
		must(t, l.cfg.Store.SetCluster(st.Cluster))
		members = append(members, gossip.Member{Meta: l.meta(), State: gossip.Alive})
		st.Stores = append(st.Stores, hashring.Store{
			SID:        l.self.sid,
			Node:       l.cfg.Name,
			Peer:       l.cfg.Name,
			Boot:       1,
			State:      hashring.StoreUp,
			FeatureMax: hashring.FeatureMax,
		})
	}
	st.Partitions = hashring.Claim(64, st.Stores, 3)
	for _, l := range all {
		parts := *l.links.parts.Load()
		parts.gossip = fakeGossip{gossip.NewView(l.self.sid, members)}
		l.links.parts.Store(&parts)
	}
	parts := *all[0].links.parts.Load()
	tap = &tappedPeer{transport: parts.peer, said: map[string][]string{}, got: map[string][]string{}}
	parts.peer = tap
	all[0].links.parts.Store(&parts)
	return all, tap, st
}

// nextRing returns st with one partition changed.
func nextRing(st *hashring.State) *hashring.State {
	next := *st
	next.Version++
	next.Partitions = slices.Clone(st.Partitions)
	part := &next.Partitions[next.Version%64]
	part.Epoch++
	return &next
}

func TestRingTravelsAsChanges(t *testing.T) {
	all, tap, st := changeLives(t)
	push := func() {
		t.Helper()
		clear(tap.said)
		all[0].rings.learn(st)
		all[0].pusher.pushAndWait(context.Background())
		want := all[0].Ring().Sum()
		for _, l := range all {
			if r := l.Ring(); r == nil || r.Version != st.Version || r.Sum() != want {
				t.Fatalf("%s has not followed to ring %d", l.cfg.Name, st.Version)
			}
		}
	}
	push() // nobody knows a ring
	for range 3 {
		st = nextRing(st)
		push()
		if b := tap.said["b"]; len(b) != 1 || !strings.Contains(b[0], `"changes"`) || len(b[0]) > 2000 {
			t.Fatalf("one change to b: %s", b)
		}
	}
	// A node whose ring does not match its version gets the full state.
	other := nextRing(st)
	other.Partitions[50].Epoch = 99
	all[1].rings.learn(other)
	st = nextRing(nextRing(st))
	push()
	if b := tap.said["b"]; len(b) != 2 || strings.Contains(b[1], `"changes"`) {
		t.Fatalf("b was sent %s, want 2 messages, the second without changes", b)
	}
}

func TestRingIsFetchedAsChanges(t *testing.T) {
	all, tap, st := changeLives(t)
	ctx := context.Background()
	all[0].rings.learn(st)
	all[1].rings.learn(st)
	for range 3 {
		st = nextRing(st)
		all[1].rings.learn(st)
	}
	must(t, all[0].fetcher.fetch(ctx, "b", false))
	if all[0].rings.version() != st.Version || len(tap.said["b"]) != 1 {
		t.Fatalf("got ring %d after the messages %s, want ring %d after one message", all[0].rings.version(), tap.said["b"], st.Version)
	}
	ask, err := encodePayload(ringRequest{currentHead, st.Version - 2, false})
	must(t, err)
	answer, err := all[1].Control(ctx, hello(all[2]), methodRing, ask)
	if err != nil || !strings.Contains(string(answer), `"changes"`) || strings.Contains(string(answer), `"state"`) {
		t.Fatalf("a node that is two versions behind must get only the changes: %s, %v", answer, err)
	}
	// A node with a diverged ring fetches the full state.
	other := nextRing(st)
	other.Partitions[50].Epoch = 99
	all[0].rings.learn(other)
	for range 2 {
		st = nextRing(st)
		all[1].rings.learn(st)
	}
	must(t, all[0].fetcher.fetch(ctx, "b", false))
	if all[0].Ring().Sum() != all[1].Ring().Sum() {
		t.Fatal("the rings differ")
	}
}

// soleRaft is a Raft group with a single member, this node or another.
type soleRaft struct {
	fakeRaft
	st     *hashring.State
	leader string // who leads instead; empty: nobody
}

func (r *soleRaft) IsLeader() bool { return r.leader == "" }

func (r *soleRaft) State() *hashring.State { return r.st }

func (r *soleRaft) Propose(_ context.Context, c hashring.Command) (*hashring.State, error) {
	if r.leader != "" {
		return nil, &ringraft.NotLeaderError{Leader: hashring.SID{2}, Addr: r.leader}
	}
	next, err := r.st.Apply(r.st.Version+1, c)
	if err == nil {
		r.st = next
	}
	return next, err
}

func TestProposalIsAnsweredByChanges(t *testing.T) {
	all, tap, st := changeLives(t)
	for i, r := range []*soleRaft{{leader: "b"}, {st: st}} {
		all[i].rings.learn(st)
		parts := *all[i].links.parts.Load()
		parts.raft = r
		all[i].links.parts.Store(&parts)
	}
	round := func() hashring.Command {
		r := all[0].Ring()
		return hashring.Command{
			Kind: hashring.KindPurge,
			Purge: &hashring.PurgeRounds{Rounds: []hashring.PurgeRound{{Partition: 7, Epoch: r.Partitions[7].PlanEpoch(),
				Generation: r.Purge(7).Generation + 1, TimeMS: r.Purge(7).TimeMS + 1}}},
		}
	}
	for range 3 {
		clear(tap.got)
		clear(tap.said)
		got, err := all[0].Propose(context.Background(), round())
		must(t, err)
		if got.Version != all[1].rings.version() || all[0].Ring().Sum() != all[1].Ring().Sum() {
			t.Fatalf("ring %d, %d at the leader", got.Version, all[1].rings.version())
		}
		if b := tap.got["b"]; len(b) == 0 || !strings.Contains(b[0], `"changes"`) || strings.Contains(b[0], `"state"`) {
			t.Fatalf("b answered %s, want changes and not the whole state", b)
		}
		if len(tap.said["c"]) > 0 || len(all[1].pusher.signal) == 0 {
			t.Fatalf("the leader is to bring it around, not %s", tap.said["c"])
		}
	}
	// Creating a bucket returns the exact resulting state.
	got, err := all[0].Propose(context.Background(), hashring.Command{
		Kind:         hashring.KindCreateBucket,
		CreateBucket: &hashring.Bucket{Name: "new"},
	})
	if err != nil || got.Buckets["new"].ID == 0 {
		t.Fatalf("Propose returned %v, %v; want a ring with the new bucket", got, err)
	}
	// The proposer's ring has diverged.
	other := nextRing(all[0].Ring().State)
	other.Partitions[50].Epoch = 99
	leader := all[1].links.parts.Load().raft.(*soleRaft)
	leader.st = nextRing(leader.st)
	all[0].rings.learn(other)
	if _, err := all[0].Propose(context.Background(), round()); err != nil || all[0].Ring().Sum() != all[1].Ring().Sum() {
		t.Fatal(err)
	}
}
