package ringraft

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"github.com/quoratedb/quorate/hashring"
)

// NotLeaderError means that this store is not the leader and did nothing. Leader and Addr are zero if no
// leader is known.
type NotLeaderError struct {
	Leader hashring.SID
	Addr   string
}

func (e *NotLeaderError) Error() string {
	if e.Leader.IsZero() {
		return "raft: no leader is known"
	}
	return fmt.Sprintf("raft: the leader is store %s at %s", e.Leader.Short(), e.Addr)
}

// ErrUnknown means that the command may or may not be committed. Ring commands carry their preconditions,
// so retrying is safe.
var ErrUnknown = errors.New("raft: outcome unknown")

// enqueueWait limits the wait for space in raft's queue.
const enqueueWait = time.Second

// Propose commits one command and returns the resulting state. It returns a *NotLeaderError on a follower,
// a *hashring.Refusal if Apply refuses the command, and ErrUnknown if leadership is lost or ctx ends
// first.
func (r *Raft) Propose(ctx context.Context, c hashring.Command) (*hashring.State, error) {
	b, err := hashring.EncodeCommand(c)
	if err != nil {
		return nil, err
	}
	if !r.IsLeader() {
		return nil, r.notLeader()
	}
	f := r.raft.Apply(b, enqueueWait)
	if err := r.wait(ctx, f); err != nil {
		return nil, r.failed(err)
	}
	a, ok := f.Response().(applied)
	if !ok {
		return nil, fmt.Errorf("raft: state machine answered %T", f.Response())
	}
	if a.err != nil {
		return nil, a.err
	}
	return a.state, nil
}

// Barrier waits until State includes everything committed before the call, which makes the next read
// linearizable. It works only on the leader.
func (r *Raft) Barrier(ctx context.Context) error {
	if !r.IsLeader() {
		return r.notLeader()
	}
	if err := r.wait(ctx, r.raft.Barrier(enqueueWait)); err != nil {
		return r.failed(err)
	}
	return nil
}

func (r *Raft) notLeader() error {
	sid, addr := r.Leader()
	if sid == r.cfg.SID { // leadership has just changed; do not redirect to ourselves
		sid, addr = hashring.SID{}, ""
	}
	return &NotLeaderError{Leader: sid, Addr: addr}
}

func (r *Raft) failed(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		return r.notLeader()
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("raft: overloaded: %w", err)
	default:
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	}
}
