package membership

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/peer"
)

// proposer commits ring commands, wherever the Raft leader is, and takes those of other nodes while this node leads.
// It keeps no state of its own.
type proposer struct {
	cfg     *Config
	log     *statusLog
	self    *start
	rings   *ringCopy
	links   *links
	group   *votingGroup
	fetcher *fetcher
	pusher  *pusher
}

// proposeMax bounds a proposal whose caller gave no deadline.
const proposeMax = 10 * time.Second

// propose implements Lifecycle.Propose.
func (pr *proposer) propose(ctx context.Context, c hashring.Command) (*hashring.State, error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, proposeMax)
		defer cancel()
	}
	st, err := pr.commit(ctx, c)
	if err != nil {
		return nil, err
	}
	pr.rings.learn(st)
	switch {
	case !pushedLazily[c.Kind]:
		pr.pusher.pushAndWait(ctx)
	case pr.links.raft().IsLeader():
		pr.pusher.wake()
	}
	return st, nil
}

// pushedLazily are the commands that no caller waits for on another node. They are frequent while places
// move, so the leader pushes them in the background, several at a time.
var pushedLazily = map[hashring.CommandKind]bool{hashring.KindFilled: true, hashring.KindPurge: true, hashring.KindPlaces: true}

// commit retries until the leader answers or ctx is done. It never retries a command that may have been
// accepted.
func (pr *proposer) commit(ctx context.Context, c hashring.Command) (*hashring.State, error) {
	last := errors.New("no other node can be reached")
	for {
		if !pr.links.started() {
			return nil, fmt.Errorf("%w: %w", hashring.ErrNotProposed, errStarting)
		}
		st, err := pr.proposeHere(ctx, c)
		var notLeader *ringraft.NotLeaderError
		if !errors.As(err, &notLeader) {
			return st, err
		}
		for _, addr := range pr.group.leaderAddrs(notLeader) {
			st, err := pr.proposeAt(ctx, addr, c)
			if err == nil || !errors.Is(err, hashring.ErrNotProposed) {
				return st, err
			}
			last = err
		}
		if !sleep(ctx, pr.cfg.Times.Poll) {
			return nil, fmt.Errorf("%w: %w", hashring.ErrNotProposed, last)
		}
	}
}

// proposeHere commits c if this node is the Raft leader. Its errors are those of ringraft.Raft.Propose.
func (pr *proposer) proposeHere(ctx context.Context, c hashring.Command) (*hashring.State, error) {
	c.Seed = newSeed(pr.cfg)
	return pr.links.raft().Propose(ctx, c)
}

// newSeed returns the time and the random number from which the ring issues an incarnation (S16).
func newSeed(cfg *Config) hashring.Seed {
	return hashring.Seed{TimeMS: cfg.ClusterMS(), Random: rand.Uint32()}
}

// needsExactState are the commands whose caller needs the state they produced, not a later one.
var needsExactState = map[hashring.CommandKind]bool{
	hashring.KindCreateBucket: true,
	hashring.KindUpdateBucket: true,
	hashring.KindStrong:       true,
}

// committed applies the changes returned for this node's command. If that fails, it fetches the ring from
// addr.
func (pr *proposer) committed(ctx context.Context, addr string, changes [][]byte) (*hashring.State, error) {
	if err := pr.rings.follow(changes); err != nil {
		pr.log.Debug("ring changes not applied", "error", err)
		if err := pr.fetcher.fetch(ctx, addr, false); err != nil {
			return nil, fmt.Errorf("%w: committed at %s, but this node could not fetch the new ring: %w", ringraft.ErrUnknown, addr, err)
		}
	}
	return pr.rings.current().State, nil
}

// proposeAt proposes c at addr and follows one redirect.
func (pr *proposer) proposeAt(ctx context.Context, addr string, c hashring.Command) (*hashring.State, error) {
	b, err := hashring.EncodeCommand(c)
	if err != nil {
		return nil, err
	}
	ask := proposeRequest{head: currentHead, Command: b}
	if r := pr.rings.current(); r != nil && !needsExactState[c.Kind] {
		ask.Have = r.Version
	}
	for range 2 {
		var out proposeResponse
		if err := pr.links.ask(ctx, addr, methodPropose, ask, &out); err != nil {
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
			return pr.committed(ctx, addr, out.Changes)
		}
		pr.group.hint(out.Leader, out.LeaderAt)
		addr = out.LeaderAt
		if addr == "" {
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
	dialFailed := errors.As(err, &op) && op.Op == "dial"
	notSent := dialFailed || errors.Is(err, errStarting) || errors.As(err, &unreached)
	turnedDown := errors.As(err, &refused) || errors.As(err, &remote)
	if notSent || turnedDown {
		return fmt.Errorf("%w: %w", hashring.ErrNotProposed, err)
	}
	return fmt.Errorf("%w: %w", ringraft.ErrUnknown, err)
}

// ensure commits a command. It also succeeds if the command has already taken effect.
func (pr *proposer) ensure(ctx context.Context, c hashring.Command) error {
	if _, err := pr.propose(ctx, c); err != nil && !errors.Is(err, hashring.ErrSame) {
		return err
	}
	return nil
}

func (pr *proposer) onPropose(ctx context.Context, from peer.Hello, payload []byte) (versioned, error) {
	var in proposeRequest
	if err := errors.Join(decodePayload(payload, &in), pr.self.checkMember(from)); err != nil {
		return nil, err
	}
	c, err := hashring.DecodeCommand(in.Command)
	if err != nil {
		return nil, err
	}
	if !remoteKinds[c.Kind] {
		return nil, fmt.Errorf("command %s is not accepted from another node", c.Kind)
	}
	if err := checkVerified(c.Kind, from); err != nil {
		return proposed(nil, err)
	}
	if err := errors.Join(checkName(&c, from), authorize(&c, from.SID, pr.links.view(), pr.rings.current())); err != nil {
		return nil, err
	}
	st, err := pr.proposeHere(ctx, c)
	if err == nil && in.Have != 0 {
		pr.rings.learn(st)
		if pushedLazily[c.Kind] {
			pr.pusher.wake()
		}
		if changes := pr.rings.changesSince(in.Have); changes != nil {
			return proposeResponse{head: currentHead, Changes: changes}, nil
		}
	}
	return proposed(st, err)
}

// commitAsLeader commits c only if this node is the Raft leader, and starts pushing the new ring. It does not wait
// for the push, so a hung node cannot delay later commands.
func (pr *proposer) commitAsLeader(ctx context.Context, c hashring.Command) error {
	st, err := pr.proposeHere(ctx, c)
	if err != nil {
		return err
	}
	pr.rings.learn(st)
	pr.pusher.wake()
	return nil
}

// proposed converts the result of a Raft proposal to a response.
func proposed(st *hashring.State, err error) (versioned, error) {
	out := proposeResponse{head: currentHead}
	var notLeader *ringraft.NotLeaderError
	switch {
	case err == nil:
		out.State, err = hashring.EncodeState(st)
		if err != nil {
			out.Unknown = err.Error() // committed, but the state cannot be sent
		}
	case errors.As(err, &out.Refusal):
	case errors.As(err, &notLeader):
		out.NotLeader = true
		out.Leader, out.LeaderAt = notLeader.Leader, notLeader.Addr
	case errors.Is(err, ringraft.ErrUnknown):
		out.Unknown = err.Error()
	default:
		return nil, err
	}
	return out, nil
}
