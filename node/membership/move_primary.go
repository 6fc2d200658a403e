package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/peer"
)

// methodMove asks the Raft leader to make a store the primary of a partition.
const methodMove = "move-primary"

// moveRequest is an operator's request. The failover controller remembers it for a while.
type moveRequest struct {
	head
	Partition uint32       `json:"partition"`
	To        hashring.SID `json:"to"`
}

// MovePrimary asks the Raft leader to make a store the primary of partition p. It does not wait for the
// move, which appears in a later ring. It returns hashring.ErrNotProposed if no leader accepted the
// request.
func (l *Lifecycle) MovePrimary(ctx context.Context, p uint32, to hashring.SID) error {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, proposeMax)
		defer cancel()
	}
	last := errNoLeader
	for {
		parts := l.parts.Load()
		if parts == nil {
			return fmt.Errorf("%w: %w", hashring.ErrNotProposed, errStarting)
		}
		if l.acceptMove(p, to) {
			return nil
		}
		sid, at := l.Leader()
		for _, addr := range l.leaderAddrs(parts, &ringraft.NotLeaderError{Leader: sid, Addr: at}) {
			var out reportsResponse
			err := l.ask(ctx, addr, methodMove, moveRequest{head{payloadFormat}, p, to}, &out)
			switch {
			case err != nil:
				last = err
			case out.Taken:
				return nil
			default:
				l.hint(out.Leader, out.LeaderAt)
			}
		}
		if !l.sleep(ctx, l.cfg.Times.Poll) {
			return fmt.Errorf("%w: %w", hashring.ErrNotProposed, last)
		}
	}
}

func (l *Lifecycle) acceptMove(p uint32, to hashring.SID) bool {
	b := l.session.Load()
	return b != nil && b.tell(func(now time.Duration, j controller) { j.Move(now, p, to) })
}

// onMove serves methodMove.
func (l *Lifecycle) onMove(_ context.Context, _ *components, from peer.Hello, payload []byte) (versioned, error) {
	var in moveRequest
	if err := errors.Join(decodePayload(payload, &in), l.member(from)); err != nil {
		return nil, err
	}
	out := reportsResponse{head: head{payloadFormat}, Taken: l.acceptMove(in.Partition, in.To)}
	if !out.Taken {
		out.Leader, out.LeaderAt = l.Leader()
	}
	return out, nil
}
