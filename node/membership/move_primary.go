package membership

import (
	"context"
	"errors"
	"fmt"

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

// movePrimary implements Lifecycle.MovePrimary.
func (rp *reporter) movePrimary(ctx context.Context, p uint32, to hashring.SID) error {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, proposeMax)
		defer cancel()
	}
	last := errNoLeader
	for {
		if !rp.links.started() {
			return fmt.Errorf("%w: %w", hashring.ErrNotProposed, errStarting)
		}
		if rp.controller.Move(p, to) {
			return nil
		}
		sid, at := rp.group.leader()
		for _, addr := range rp.group.leaderAddrs(&ringraft.NotLeaderError{Leader: sid, Addr: at}) {
			var out reportsResponse
			err := rp.links.ask(ctx, addr, methodMove, moveRequest{currentHead, p, to}, &out)
			switch {
			case err != nil:
				last = err
			case out.Taken:
				return nil
			default:
				rp.group.hint(out.Leader, out.LeaderAt)
			}
		}
		if !sleep(ctx, rp.cfg.Times.Poll) {
			return fmt.Errorf("%w: %w", hashring.ErrNotProposed, last)
		}
	}
}

// onMove serves methodMove.
func (rp *reporter) onMove(_ context.Context, from peer.Hello, payload []byte) (versioned, error) {
	var in moveRequest
	if err := errors.Join(decodePayload(payload, &in), rp.self.checkMember(from)); err != nil {
		return nil, err
	}
	out := reportsResponse{head: currentHead, Taken: rp.controller.Move(in.Partition, in.To)}
	if !out.Taken {
		out.Leader, out.LeaderAt = rp.group.leader()
	}
	return out, nil
}
