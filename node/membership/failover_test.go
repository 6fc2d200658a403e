package membership

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/membership/leader"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongLives returns nodes with strong mode and fake shards, which report every new primary as active.
func strongLives(t *testing.T, count, partitions int) []*lifeNode {
	t.Helper()
	nodes := lifeCluster(t, count, count)
	for _, n := range nodes {
		n.change = func(c *Config) {
			c.Partitions = partitions
			published := c.OnRing
			c.OnRing = func(r *hashring.Ring) {
				published(r)
				n.life.Report(activations(n.sid, r))
			}
		}
	}
	startAll(nodes)
	awaitRing(t, nodes, count, count)
	return nodes
}

func activations(self hashring.SID, r *hashring.Ring) (out []strong.Report) {
	for p := range uint32(len(r.Partitions)) {
		if c := r.Strong(p); c != nil && !c.Activated && r.StrongPrimary(p) == self {
			out = append(out, strong.Report{Partition: p, From: self, Kind: strong.Activate, Epoch: c.Epoch, LogIntact: true})
		}
	}
	return out
}

// inactivePartitions of the newest ring that n knows.
func inactivePartitions(n *lifeNode) (count int) {
	r := n.life.Ring()
	for p := range uint32(len(r.Partitions)) {
		if c := r.Strong(p); c == nil || !c.Activated {
			count++
		}
	}
	return count
}

// All partitions are active within 5 s of the bucket's creation, and much sooner on an idle machine.
func TestLifeActivatesAllPartitionsOfANewStrongBucket(t *testing.T) {
	nodes := strongLives(t, 3, 64)
	terms := func() (out []uint64) {
		for _, n := range nodes {
			out = append(out, n.life.RaftStatus().Term)
		}
		return out
	}
	began, termsBefore := time.Now(), terms()
	st, err := proposeKnown(nodes[0], func(int) hashring.Command {
		return hashring.Command{Kind: hashring.KindCreateBucket, CreateBucket: &hashring.Bucket{Name: "s", Mode: hashring.Strong}}
	})
	if err != nil {
		t.Fatal(err)
	}
	committed := time.Since(began)
	for _, n := range nodes {
		lifeEventually(t, n.name+" knows that all partitions are active", func() bool { return inactivePartitions(n) == 0 })
	}
	took := time.Since(began)
	commands := nodes[0].life.rings.version() - st.Version
	t.Logf("committed after %v, all active after %v, in %d more ring versions", committed, took, commands)
	if took > 5*time.Second && slices.Equal(termsBefore, terms()) { // elections are the machine's, not ours
		t.Errorf("64 partitions took %v to become active", took)
	}
	if commands > 32 {
		t.Errorf("64 activations took %d commands: they do not go together", commands)
	}
}

// A node that hangs holds up neither commits nor the others.
func TestLifePushWaitsForNobody(t *testing.T) {
	p := newPusher(nil, nil, nil, nil)
	a, b := hashring.SID{1}, hashring.SID{2}
	if !p.claim(a, 3) || !p.claim(b, 3) || p.claim(a, 4) {
		t.Fatal("a node gets one state at a time, whatever others get")
	}
	p.done(b, 3, nil)
	if p.claim(b, 3) || !p.claim(b, 4) {
		t.Fatal("a node gets each version once")
	}
	p.done(a, 3, context.DeadlineExceeded)
	if !p.claim(a, 3) {
		t.Fatal("what did not arrive is sent again")
	}
}

// stubborn proposes the same change for ever.
type stubborn struct {
	recorder
	asked atomic.Int32
}

func (s *stubborn) Changes(time.Duration, *hashring.State, func(hashring.SID) bool) []hashring.StrongChange {
	s.asked.Add(1)
	return []hashring.StrongChange{{Partition: 0, Epoch: 99, Kind: hashring.StrongActivate}}
}

// A refused change costs only a pause. It causes neither a busy loop nor a loss of leadership.
func TestLifeControllerThatIsRefusedGoesOn(t *testing.T) {
	const failoverPause = 15 * time.Millisecond
	nodes := lifeCluster(t, 1, 0)
	var ctrl stubborn
	nodes[0].change = func(c *Config) {
		c.newController = func() leader.Controller { return &ctrl }
	}
	startAll(nodes)
	awaitRing(t, nodes, 1, 1)
	lifeEventually(t, "the controller is asked again", func() bool { return ctrl.asked.Load() > 5 })
	began, before := time.Now(), ctrl.asked.Load()
	lifeEventually(t, "and again", func() bool { return ctrl.asked.Load() > before+10 })
	if each := time.Since(began) / 10; each < failoverPause {
		t.Errorf("a controller that is refused is asked every %v", each)
	}
	if !nodes[0].life.leader.Take(nil) {
		t.Error("the node no longer leads")
	}
}
