package membership

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/peer"
)

// proposeMax bounds a proposal whose caller gave no deadline.
const proposeMax = 10 * time.Second

// Propose commits a ring command through the Raft leader. On success this node has the returned state.
// Except for the commands in pushedLazily, so do all live nodes that answered within Times.Push.
//
// Refusals are hashring's typed errors. hashring.ErrNotProposed means that the command was not committed,
// and ringraft.ErrUnknown that the outcome is unknown.
func (l *Lifecycle) Propose(ctx context.Context, c hashring.Command) (*hashring.State, error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, proposeMax)
		defer cancel()
	}
	st, err := l.commit(ctx, c)
	if err != nil {
		return nil, err
	}
	l.learn(st)
	switch parts := l.parts.Load(); {
	case !pushedLazily[c.Kind] || st.Feature < hashring.FeatureMoves:
		l.push(ctx)
	case parts.raft.IsLeader():
		l.pusher.wake()
	}
	return st, nil
}

// pushedLazily are the commands that no caller waits for on another node. They are frequent while places
// move, so the leader pushes them in the background, several at a time.
var pushedLazily = map[hashring.CommandKind]bool{hashring.KindFilled: true, hashring.KindPurge: true, hashring.KindPlaces: true}

// commit retries until the leader answers or ctx is done. It never retries a command that may have been
// accepted.
func (l *Lifecycle) commit(ctx context.Context, c hashring.Command) (*hashring.State, error) {
	last := errors.New("no other node can be reached")
	for {
		parts := l.parts.Load()
		if parts == nil {
			return nil, fmt.Errorf("%w: %w", hashring.ErrNotProposed, errStarting)
		}
		st, err := l.proposeHere(ctx, parts, c)
		var not *ringraft.NotLeaderError
		if !errors.As(err, &not) {
			return st, err
		}
		for _, addr := range l.leaderAddrs(parts, not) {
			st, err := l.proposeAt(ctx, addr, c)
			if err == nil || !errors.Is(err, hashring.ErrNotProposed) {
				return st, err
			}
			last = err
		}
		if !l.sleep(ctx, l.cfg.Times.Poll) {
			return nil, fmt.Errorf("%w: %w", hashring.ErrNotProposed, last)
		}
	}
}

// proposeHere commits c if this node is the Raft leader. Its errors are those of ringraft.Raft.Propose.
func (l *Lifecycle) proposeHere(ctx context.Context, parts *components, c hashring.Command) (*hashring.State, error) {
	c.Seed = l.seed()
	return parts.raft.Propose(ctx, c)
}

// seed returns the time and the random number from which the ring issues an incarnation (S16).
func (l *Lifecycle) seed() hashring.Seed {
	return hashring.Seed{TimeMS: l.cfg.ClusterMS(), Random: rand.Uint32()}
}

// leaderAddrs returns the addresses to try, the likeliest first.
func (l *Lifecycle) leaderAddrs(parts *components, not *ringraft.NotLeaderError) []string {
	var out []string
	add := func(addr string) {
		if addr != "" && addr != l.cfg.Peer && !slices.Contains(out, addr) {
			out = append(out, addr)
		}
	}
	l.mu.Lock()
	sid, at := l.leaderSID, l.leaderAt
	l.mu.Unlock()
	if !not.Leader.IsZero() {
		sid, at = not.Leader, not.Addr
	}
	if parts.gossip.View().Alive(sid) { // calling a dead machine would time out with an unknown outcome
		add(l.PeerAddr(sid))
		add(at)
	}
	for _, m := range parts.gossip.View().Members {
		if m.State == gossip.Alive && m.SID != l.self && !m.Cluster.IsZero() {
			add(m.Peer)
		}
	}
	return out
}

// needsExactState are the commands whose caller needs the state they produced, not a later one.
var needsExactState = map[hashring.CommandKind]bool{hashring.KindCreateBucket: true, hashring.KindUpdateBucket: true, hashring.KindStrong: true}

// committed applies the changes returned for this node's command. If that fails, it fetches the ring from
// addr.
func (l *Lifecycle) committed(ctx context.Context, addr string, changes [][]byte) (*hashring.State, error) {
	if err := l.follow(changes); err != nil {
		l.log.Debug("ring changes not applied", "error", err)
		if err := l.fetch(ctx, addr, false); err != nil {
			return nil, fmt.Errorf("%w: committed at %s, but this node could not fetch the new ring: %w", ringraft.ErrUnknown, addr, err)
		}
	}
	return l.ring.Load().State, nil
}

// proposeAt proposes c at addr and follows one redirect.
func (l *Lifecycle) proposeAt(ctx context.Context, addr string, c hashring.Command) (*hashring.State, error) {
	b, err := hashring.EncodeCommand(c)
	if err != nil {
		return nil, err
	}
	ask := proposeRequest{head: head{payloadFormat}, Command: b}
	if r := l.ring.Load(); r != nil && r.Feature >= hashring.FeatureMoves && !needsExactState[c.Kind] {
		ask.Have = r.Version
	}
	for range 2 {
		var out proposeResponse
		if err := l.ask(ctx, addr, methodPropose, ask, &out); err != nil {
			return nil, callFailed(err)
		}
		switch {
		case out.Refusal != nil:
			return nil, out.Refusal
		case out.Unknown != "":
			return nil, fmt.Errorf("%w: at %s: %s", ringraft.ErrUnknown, addr, out.Unknown)
		case len(out.State) > 0:
			return hashring.DecodeState(out.State)
		case len(out.Changes) > 0:
			return l.committed(ctx, addr, out.Changes)
		}
		l.hint(out.Leader, out.LeaderAt)
		if addr = out.LeaderAt; addr == "" {
			break
		}
	}
	return nil, fmt.Errorf("%w: the node that was asked knows no leader", hashring.ErrNotProposed)
}

// callFailed classifies a failed call as either not executed or possibly executed.
func callFailed(err error) error {
	var refused *peer.RefusedError
	var remote *peer.RemoteError
	var unreached *peer.UnreachedError
	var op *net.OpError
	switch {
	case errors.As(err, &refused), errors.As(err, &remote), errors.Is(err, errStarting),
		errors.As(err, &unreached), errors.As(err, &op) && op.Op == "dial":
		return fmt.Errorf("%w: %w", hashring.ErrNotProposed, err)
	}
	return fmt.Errorf("%w: %w", ringraft.ErrUnknown, err)
}
