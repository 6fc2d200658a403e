// Package proposals submits the ring changes that shards propose to the Raft group, and tells each shard the outcome.
//
// Every command costs a commit and a push to all nodes, and a rebuild fills hundreds of partitions within seconds.
// So proposals that arrive while a command is in flight share the next one. A command is applied as a whole or not
// at all. If the ring refuses it, it is bisected, so that one stale proposal does not hold up the others.
//
// Nothing is retried here. A shard whose proposal was not applied proposes again if there is still reason to.
package proposals

import (
	"context"
	"errors"
	"log/slog"
	"sync"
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

// Config connects a Proposer to its node.
type Config struct {
	// Propose commits one command, as membership.Lifecycle.Propose does.
	Propose func(context.Context, hashring.Command) (*hashring.State, error)
	// Ring returns the newest known ring, or nil.
	Ring func() *hashring.Ring
	// Decided receives the outcome of each proposal. It must not block.
	Decided func(step.Decided)
	Log     *slog.Logger
}

// Proposer turns the proposals of all shards of a node into ring commands.
type Proposer struct {
	cfg    Config
	signal chan struct{} // holds a token while proposals may be waiting

	mu      sync.Mutex
	waiting []step.Proposal
}

// New returns a Proposer, which queues proposals until Run is called.
func New(cfg Config) *Proposer {
	return &Proposer{cfg: cfg, signal: make(chan struct{}, 1)}
}

// Add queues a proposal, or refuses it if too many are waiting. It does not block, and is safe for concurrent use.
func (p *Proposer) Add(pr step.Proposal) {
	p.mu.Lock()
	hasRoom := len(p.waiting) < maxProposals
	if hasRoom {
		p.waiting = append(p.waiting, pr)
	}
	p.mu.Unlock()
	if !hasRoom {
		p.decide(pr, false)
		return
	}
	select {
	case p.signal <- struct{}{}:
	default:
	}
}

// take empties the queue.
func (p *Proposer) take() []step.Proposal {
	p.mu.Lock()
	defer p.mu.Unlock()
	taken := p.waiting
	p.waiting = nil
	return taken
}

// Run proposes until ctx ends.
func (p *Proposer) Run(ctx context.Context) {
	for {
		select {
		case <-p.signal:
		case <-ctx.Done():
			return
		}
		todo := p.take()
		refused := false
		for _, batch := range batches(p.fresh(todo)) {
			if !p.settle(ctx, batch) {
				refused = true
			}
		}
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
func (p *Proposer) fresh(todo []step.Proposal) []step.Proposal {
	r := p.cfg.Ring()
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
func (p *Proposer) settle(ctx context.Context, batch []step.Proposal) bool {
	if ctx.Err() != nil {
		return false
	}
	_, err := p.cfg.Propose(ctx, command(batch))
	switch {
	case err == nil:
		for _, pr := range batch {
			p.decide(pr, true)
		}
		return true
	case len(batch) == 1, errors.Is(err, hashring.ErrNotProposed), errors.Is(err, ringraft.ErrUnknown):
		p.cfg.Log.Debug("not committed to the ring", "changes", len(batch), "error", err)
		for _, pr := range batch {
			p.decide(pr, false)
		}
		return false
	}
	half := len(batch) / 2
	first := p.settle(ctx, batch[:half])
	second := p.settle(ctx, batch[half:])
	return first && second
}

func (p *Proposer) decide(pr step.Proposal, applied bool) {
	p.cfg.Decided(step.Decided{Token: pr.Token, Applied: applied})
}
