package proposals

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/step"
)

func fill(token uint64, p uint32, epoch uint64) step.Proposal {
	return step.Proposal{Token: token, Filled: &hashring.Place{Partition: p, Epoch: epoch, SID: hashring.SID{9}, Session: 1}}
}

func purge(token uint64, p uint32, epoch uint64, actors int) step.Proposal {
	r := &hashring.PurgeRound{Partition: p, Epoch: epoch, Generation: 1, TimeMS: 1}
	for a := range actors {
		r.Clock = append(r.Clock, hashring.Dot{Actor: uint64(a) << 32, Counter: 1 << 40})
	}
	return step.Proposal{Token: token, Purge: r}
}

// fakeRaft is a fake Raft group that refuses commands containing a stale partition.
type fakeRaft struct {
	stale map[uint32]bool
	err   error
	taken []hashring.Command
	asked int
}

func (c *fakeRaft) propose(_ context.Context, cmd hashring.Command) (*hashring.State, error) {
	c.asked++
	if c.err != nil {
		return nil, c.err
	}
	if _, err := hashring.EncodeCommand(cmd); err != nil {
		return nil, err
	}
	if cmd.Filled != nil {
		for _, pl := range cmd.Filled.Places {
			if c.stale[pl.Partition] {
				return nil, hashring.ErrStaleEpoch
			}
		}
	}
	c.taken = append(c.taken, cmd)
	return nil, nil
}

// proposeAll runs a proposer on the proposals and returns the outcomes.
func proposeAll(c *fakeRaft, ring *hashring.Ring, todo []step.Proposal) map[uint64]bool {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	heard, left := map[uint64]bool{}, len(todo)
	p := New(Config{
		Propose: c.propose,
		Ring:    func() *hashring.Ring { return ring },
		Decided: func(d step.Decided) {
			heard[d.Token] = d.Applied
			left--
			if left == 0 {
				cancel()
			}
		},
		Log: slog.New(slog.DiscardHandler),
	})
	for _, pr := range todo {
		p.Add(pr)
	}
	p.Run(ctx)
	return heard
}

// Concurrent proposals share a command, and a refused one does not block the others.
func TestProposalsGoTogether(t *testing.T) {
	ring := hashring.NewRing(&hashring.State{Version: 3, Partitions: make([]hashring.Partition, 1200)})
	ring.Partitions[7].Epoch = 5
	c := &fakeRaft{stale: map[uint32]bool{400: true}}
	var todo []step.Proposal
	for i := range uint64(1200) {
		todo = append(todo, fill(i, uint32(1199-i), 4))
	}
	todo = append(todo, fill(5000, 30, 4), purge(6000, 30, 4, 2)) // a partition again, and another kind
	heard := proposeAll(c, ring, todo)
	var not []uint64
	for token, applied := range heard {
		if !applied {
			not = append(not, token)
		}
	}
	slices.Sort(not)
	if len(heard) != 1202 || !slices.Equal(not, []uint64{799, 1192}) { // 400 is refused, 7 is stale
		t.Fatalf("%d heard, refused: %v", len(heard), not)
	}
	if c.asked > 30 {
		t.Fatalf("got %d commands, want at most 30", c.asked)
	}
	for _, cmd := range c.taken {
		if cmd.Filled != nil &&
			(len(cmd.Filled.Places) > hashring.MaxPlaces || !slices.IsSortedFunc(cmd.Filled.Places, func(a, b hashring.Place) int {
				return int(a.Partition) - int(b.Partition)
			})) {
			t.Fatal("a batch is too long or out of order")
		}
	}
}

func TestPurgeRoundsFitACommand(t *testing.T) {
	c := &fakeRaft{}
	var todo []step.Proposal
	for i := range uint64(40) {
		todo = append(todo, purge(i, uint32(i), 1, 1000)) // 15 KiB each
	}
	for token, applied := range proposeAll(c, nil, todo) {
		if !applied {
			t.Errorf("%d was not applied", token)
		}
	}
	if len(c.taken) < 10 || len(c.taken) > 40 {
		t.Fatalf("got %d commands, want 10 to 40", len(c.taken))
	}
}

// After an unknown outcome the shards are told to retry. The batch is not bisected.
func TestProposalsOfUnknownOutcome(t *testing.T) {
	c := &fakeRaft{err: fmt.Errorf("%w: lost", ringraft.ErrUnknown)}
	for token, applied := range proposeAll(c, nil, []step.Proposal{fill(1, 1, 1), fill(2, 2, 1)}) {
		if applied {
			t.Errorf("%d was applied", token)
		}
	}
	if c.asked != 1 {
		t.Fatalf("asked %d times", c.asked)
	}
}
