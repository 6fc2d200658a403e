package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/status"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// backend is the node as the client ports see it.
type backend struct{ n *Node }

func (b backend) Do(ctx context.Context, req *step.Request) *step.Reply {
	return b.n.router.striped.Do(ctx, req)
}

// ask hands a request to its shard and waits for the reply.
func (b backend) ask(ctx context.Context, req *step.Request) *step.Reply {
	return b.n.router.do(ctx, b.n.ring.Load(), req)
}

func (b backend) Admit(req *step.Request) bool    { return b.n.router.admit(b.n.ring.Load(), req) }
func (b backend) Ring() *hashring.Ring            { return b.n.ring.Load() }
func (b backend) RefreshRing(ctx context.Context) { b.n.membership.Refresh(ctx) }
func (b backend) Alive(sid hashring.SID) bool     { return sid == b.n.self || b.n.alive(sid) }

func (b backend) Propose(ctx context.Context, cmd hashring.Command) (*hashring.State, error) {
	return proposeAgain(ctx, cmd, b.n.membership.Propose)
}

// proposeAgainAfter is the pause before retrying a command with an unknown outcome. The usual cause is an
// election, which takes longer.
const proposeAgainAfter = 100 * time.Millisecond

type proposeFunc func(context.Context, hashring.Command) (*hashring.State, error)

// proposeAgain retries the creation or update of a bucket, or the creation of a token, until the outcome is
// known, since they are idempotent. It does not retry a deletion: the name may belong to a new bucket by then.
func proposeAgain(ctx context.Context, cmd hashring.Command, propose proposeFunc) (*hashring.State, error) {
	idempotent := cmd.Kind == hashring.KindCreateBucket || cmd.Kind == hashring.KindUpdateBucket || cmd.Kind == hashring.KindCreateToken
	for {
		st, err := propose(ctx, cmd)
		if !errors.Is(err, ringraft.ErrUnknown) {
			return st, err
		}
		if idempotent {
			select {
			case <-time.After(proposeAgainAfter):
				continue
			case <-ctx.Done():
			}
		}
		return nil, fmt.Errorf("%w: %w", hashring.ErrMaybeProposed, err)
	}
}

func (b backend) MovePrimary(ctx context.Context, partition uint32, to hashring.SID) error {
	return b.n.membership.MovePrimary(ctx, partition, to)
}

func (b backend) Refound(ctx context.Context, apply bool) (*protocol.Refound, error) {
	return b.n.membership.Refound(ctx, apply)
}

// reportingBackend is a backend together with the collector that asks the other nodes for their status.
type reportingBackend struct {
	backend
	*status.Collector
}
