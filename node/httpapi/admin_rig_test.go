package httpapi

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// The tests in admin_*_test.go cover the routes, statuses and documents of the administration API, and check each
// response against openapi.yaml. Package admin tests the rules behind them.

// fakePeers is the part of fakeBackend that stands for the other nodes and the Raft leader.
type fakePeers struct {
	survey     admin.Survey // if it has no nodes, they are derived from the ring
	hints      []admin.NodeHints
	repair     []protocol.NodeRepair
	hotKeys    []admin.NodeHotKeys
	logs       []admin.NodeLogs
	refound    *protocol.Refound
	refoundErr error

	asked        []int     // the partitions of Hints and StartRepair
	moved        []string  // the arguments of MovePrimary
	moveDeadline time.Time // of the last MovePrimary
}

func (p *fakePeers) Cluster(context.Context) admin.Survey         { return p.survey }
func (p *fakePeers) HotKeys(context.Context) []admin.NodeHotKeys  { return p.hotKeys }
func (p *fakePeers) Repair(context.Context) []protocol.NodeRepair { return p.repair }
func (p *fakePeers) StrongLogs(context.Context) []admin.NodeLogs  { return p.logs }

func (p *fakePeers) Hints(_ context.Context, partition int) []admin.NodeHints {
	p.asked = append(p.asked, partition)
	return p.hints
}

func (p *fakePeers) StartRepair(_ context.Context, partition int) []protocol.NodeAsked {
	p.asked = append(p.asked, partition)
	return []protocol.NodeAsked{{Node: "n1", Answered: true, Comparisons: 16}, {Node: "n2"}}
}

func (p *fakePeers) Refound(context.Context, bool) (*protocol.Refound, error) {
	return p.refound, p.refoundErr
}

func (b *fakeBackend) MovePrimary(ctx context.Context, partition uint32, to hashring.SID) error {
	b.moveDeadline, _ = ctx.Deadline()
	b.moved = append(b.moved, fmt.Sprint(partition, " ", to.Short()))
	return b.propose
}

// newAdmin connects package admin to the fake.
func (b *fakeBackend) newAdmin() *admin.Admin {
	return admin.New(admin.Config{
		Self:            render.Self{SID: testSID(1), Node: "n1", Cluster: testSID(99)},
		Ring:            b,
		Peers:           b,
		Health:          b,
		LatencyBoundsUS: gate.LatencyBounds(),
	})
}

// rewriteRing changes the ring state without asking its rules.
func (r *rig) rewriteRing(change func(*hashring.State)) {
	state := *r.b.ring.State
	state.Stores = slices.Clone(state.Stores)
	state.Partitions = slices.Clone(state.Partitions)
	change(&state)
	r.b.ring = hashring.NewRing(&state)
}

// makeStrong gives partition 2 the primary n1, the members n1, n2 and n3, and the learner n4.
func (r *rig) makeStrong() {
	r.rewriteRing(func(state *hashring.State) {
		partition := &state.Partitions[2]
		partition.Epoch = 5
		partition.Primary = testSID(1)
		partition.Strong = &hashring.StrongConfig{
			Epoch:       5,
			Incarnation: 1,
			Sets:        [][]hashring.SID{{testSID(1), testSID(2), testSID(3)}},
			Activated:   true,
			Learners:    []hashring.SID{testSID(4)},
		}
	})
}

// report makes all nodes appear alive in surveys, each with the figures that fill gives it.
func (r *rig) report(fill func(*protocol.NodeStatus)) {
	r.b.survey.Nodes = admin.NodesFromRing(r.b.ring, func(hashring.SID) admin.Liveness { return admin.Liveness{Alive: true} })
	for i := range r.b.survey.Nodes {
		fill(&r.b.survey.Nodes[i])
	}
}

// document sends a request that must succeed with the given status, and decodes the response.
func document[Doc any](r *rig, status int, method, target, body string, headers ...string) Doc {
	r.t.Helper()
	return decodeInto[Doc](r.t, r.want(status, "", method, target, body, headers...))
}

// wantDetail checks that a response is a problem whose detail contains the given text.
func (a *answer) wantDetail(t testing.TB, text string) {
	t.Helper()
	if detail := a.problem(t).Detail; !strings.Contains(detail, text) {
		t.Errorf("got the detail %q, want it to contain %q", detail, text)
	}
}
