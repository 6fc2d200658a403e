package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/step"
)

const (
	// maxProposals bounds the queue, allowing a few fills and one purge per partition. Excess proposals
	// are refused, and their shards retry.
	maxProposals = 4 * hashring.MaxPartitions
	// proposalBytes bounds the encoded clocks of one command. The rest of MaxCommandBytes is left for the
	// other fields of up to MaxPlaces entries.
	proposalBytes = hashring.MaxCommandBytes / 2
	// proposalPause follows a refusal. It lets the newer ring that caused the refusal reach the shards,
	// which would otherwise repeat the proposal at once.
	proposalPause = 100 * time.Millisecond
)

// proposer submits the shards' proposals to the Raft group. Proposals that arrive while a command is in
// flight are batched, because each command costs a commit and a push to all nodes.
type proposer struct {
	waiting *queue[step.Proposal]
	propose func(context.Context, hashring.Command) (*hashring.State, error)
	ring    func() *hashring.Ring    // the newest known
	decided func(uint64, step.Event) // notifies the shard that issued the token
	log     *slog.Logger
}

func newProposer(propose func(context.Context, hashring.Command) (*hashring.State, error), ring func() *hashring.Ring,
	decided func(uint64, step.Event), log *slog.Logger) *proposer {
	return &proposer{newQueue[step.Proposal](), propose, ring, decided, log}
}

// add queues a shard's proposal.
func (p *proposer) add(pr step.Proposal) {
	if !p.waiting.put(pr, maxProposals) {
		p.decide(pr, false)
	}
}

// run proposes until ctx ends.
func (p *proposer) run(ctx context.Context) {
	var todo []step.Proposal
	for {
		select {
		case <-p.waiting.signal:
		case <-ctx.Done():
			return
		}
		todo = p.waiting.take(todo)
		refused := false
		for _, batch := range batches(p.fresh(todo)) {
			refused = !p.settle(ctx, batch) || refused
		}
		clear(todo)
		if refused {
			select {
			case <-time.After(proposalPause):
			case <-ctx.Done():
			}
		}
	}
}

// fresh refuses proposals whose epoch is behind the known ring. This catches most stale ones without a
// commit.
func (p *proposer) fresh(todo []step.Proposal) []step.Proposal {
	r := p.ring()
	if r == nil {
		return todo
	}
	var out []step.Proposal
	for _, pr := range todo {
		at, epoch := place(&pr)
		if int(at) < len(r.Partitions) && r.Partitions[at].PlanEpoch() > epoch {
			p.decide(pr, false)
			continue
		}
		out = append(out, pr)
	}
	return out
}

// settle commits a batch. It bisects a refused batch until the valid proposals have passed, and reports
// whether all were applied.
func (p *proposer) settle(ctx context.Context, batch []step.Proposal) bool {
	if ctx.Err() != nil {
		return false
	}
	_, err := p.propose(ctx, command(batch))
	switch {
	case err == nil:
		for _, pr := range batch {
			p.decide(pr, true)
		}
		return true
	case len(batch) == 1, errors.Is(err, hashring.ErrNotProposed), errors.Is(err, ringraft.ErrUnknown):
		p.log.Debug("not committed to the ring", "changes", len(batch), "error", err)
		for _, pr := range batch {
			p.decide(pr, false)
		}
		return false
	}
	half := len(batch) / 2
	first, second := p.settle(ctx, batch[:half]), p.settle(ctx, batch[half:])
	return first && second
}

func (p *proposer) decide(pr step.Proposal, applied bool) {
	p.decided(pr.Token, step.Event{Decided: &step.Decided{Token: pr.Token, Applied: applied}})
}

// place returns a proposal's partition and epoch.
func place(pr *step.Proposal) (partition uint32, epoch uint64) {
	switch {
	case pr.Filled != nil:
		return pr.Filled.Partition, pr.Filled.Epoch
	case pr.Place != nil:
		return pr.Place.Partition, pr.Place.Epoch
	}
	return pr.Purge.Partition, pr.Purge.Epoch
}

// batches splits proposals into commands. Each has one kind, lists distinct partitions in ascending order,
// and stays within the size limits. The commands may go in any order, because filling a place makes the
// partition's other proposals stale.
func batches(todo []step.Proposal) (out [][]step.Proposal) {
	todo = slices.Clone(todo)
	slices.SortStableFunc(todo, func(a, b step.Proposal) int {
		pa, _ := place(&a)
		pb, _ := place(&b)
		return cmp.Or(cmp.Compare(kindOf(&a), kindOf(&b)), cmp.Compare(pa, pb))
	})
	for len(todo) > 0 {
		var batch, rest []step.Proposal
		bytes := 0
		for _, pr := range todo {
			at, _ := place(&pr)
			if n := len(batch); n > 0 {
				last, _ := place(&batch[n-1])
				if n == maxTogether(&pr) || bytes+textBytes(&pr) > proposalBytes || kindOf(&pr) != kindOf(&batch[0]) || last == at {
					rest = append(rest, pr)
					continue
				}
			}
			batch = append(batch, pr)
			bytes += textBytes(&pr)
		}
		out, todo = append(out, batch), rest
	}
	return out
}

func kindOf(pr *step.Proposal) int {
	switch {
	case pr.Filled != nil:
		return 0
	case pr.Place != nil:
		return 1
	}
	return 2
}

// maxTogether returns how many proposals of this kind fit in one command.
func maxTogether(pr *step.Proposal) int {
	if pr.Place != nil {
		return hashring.MaxMoved
	}
	return hashring.MaxPlaces
}

// textBytes estimates the base64 size of a proposal's clock.
func textBytes(pr *step.Proposal) int {
	if pr.Purge == nil {
		return 0
	}
	return (pr.Purge.Clock.Bytes() + 2) / 3 * 4
}

func command(batch []step.Proposal) hashring.Command {
	if batch[0].Filled != nil {
		c := &hashring.Filled{}
		for _, pr := range batch {
			c.Places = append(c.Places, *pr.Filled)
		}
		return hashring.Command{Kind: hashring.KindFilled, Filled: c}
	}
	if batch[0].Place != nil {
		c := &hashring.Places{}
		for _, pr := range batch {
			c.Changes = append(c.Changes, *pr.Place)
		}
		return hashring.Command{Kind: hashring.KindPlaces, Places: c}
	}
	c := &hashring.PurgeRounds{}
	for _, pr := range batch {
		c.Rounds = append(c.Rounds, *pr.Purge)
	}
	return hashring.Command{Kind: hashring.KindPurge, Purge: c}
}
