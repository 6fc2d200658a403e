package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/peer"
)

// handlers maps each control method to its handler.
var handlers = map[string]func(*Lifecycle, context.Context, *components, peer.Hello, []byte) (versioned, error){
	methodCluster:  (*Lifecycle).onCluster,
	methodPromise:  (*Lifecycle).onPromise,
	methodPropose:  (*Lifecycle).onPropose,
	methodRing:     (*Lifecycle).onRing,
	methodRingPush: (*Lifecycle).onRingPush,
	methodReports:  (*Lifecycle).onReports,
	methodMove:     (*Lifecycle).onMove,
	methodSurvey:   (*Lifecycle).onSurvey,
	methodFound:    (*Lifecycle).onFound,
}

// Control serves a control call from another node.
func (l *Lifecycle) Control(ctx context.Context, from peer.Hello, method string, payload []byte) ([]byte, error) {
	serve := handlers[method]
	if serve == nil {
		return nil, fmt.Errorf("no control method %.32q", method)
	}
	parts := l.parts.Load()
	if parts == nil {
		return nil, errStarting
	}
	switch method {
	case methodCluster, methodRing, methodSurvey: // a refused store needs these to learn that it was rolled back
	default:
		if err := l.check(from); err != nil {
			return nil, fmt.Errorf("%s: %w", method, err)
		}
	}
	answer, err := serve(l, ctx, parts, from, payload)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", method, err)
	}
	return encodePayload(answer)
}

// member refuses calls from outside the cluster.
func (l *Lifecycle) member(from peer.Hello) error {
	if own := l.cluster(); own.IsZero() || from.Cluster != own {
		return fmt.Errorf("node %s of cluster %s is not a member of %s", from.Node, from.Cluster, own)
	}
	return nil
}

// check refuses a peer whose store is retired, or whose boot count is below the newest one seen, which
// means that it was rolled back or cloned (D6).
func (l *Lifecycle) check(h peer.Hello) error {
	if r := l.ring.Load(); r != nil && h.Cluster == r.Cluster {
		if st, ok := r.Store(h.SID); ok {
			if st.State == hashring.StoreRetired {
				return fmt.Errorf("store %s is retired", h.SID.Short())
			}
			if h.Boot < st.Boot {
				return olderBoot(h.SID, h.Boot, st.Boot)
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s, ok := l.seenOf(h); ok && h.Boot < s.boot {
		return olderBoot(h.SID, h.Boot, s.boot)
	}
	return nil
}

// isMember reports whether there is a ring and it lists the store.
func (l *Lifecycle) isMember(sid hashring.SID) bool {
	r := l.ring.Load()
	if r == nil {
		return false
	}
	_, ok := r.Store(sid)
	return ok
}

func olderBoot(sid hashring.SID, boot, newest uint64) error {
	return fmt.Errorf("boot %d of store %s is below %d, the newest seen: it was rolled back or cloned", boot, sid.Short(), newest)
}

// seenMax bounds the tables of processes and verdicts, far above any cluster's size.
const seenMax = 1024

// recordProcess remembers which process runs a store. It refuses a second process with the same boot
// count, which must be running a copy or a restored image.
func (l *Lifecycle) recordProcess(h peer.Hello, in *clusterRequest) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	s, ok := l.seenOf(h)
	switch {
	case ok && h.Boot < s.boot:
		return olderBoot(h.SID, h.Boot, s.boot)
	case ok && h.Boot == s.boot && in.Run != s.run:
		return fmt.Errorf("two processes have run store %s at boot %d: it was rolled back or cloned", h.SID.Short(), h.Boot)
	case !ok && len(l.seen) >= seenMax:
		return fmt.Errorf("more than %d stores seen", seenMax)
	}
	next := seenProcess{boot: h.Boot, run: in.Run, node: h.Node}
	if n := len(in.Starts); n > 0 {
		next.nonce = in.Starts[n-1]
	}
	l.seen[h.SID] = next
	return nil
}

// acceptStart accepts or refuses a peer's start. A refused start is not recorded, so a copy never counts
// as the newest start seen.
func (l *Lifecycle) acceptStart(h peer.Hello, in *clusterRequest) error {
	if err := errors.Join(l.check(h), l.lineage(h, in)); err != nil {
		return err
	}
	return l.recordProcess(h, in)
}

func (l *Lifecycle) onCluster(_ context.Context, parts *components, from peer.Hello, payload []byte) (versioned, error) {
	var in clusterRequest
	if err := errors.Join(decodePayload(payload, &in), in.check()); err != nil {
		return nil, err
	}
	id := l.cfg.Store.Identity()
	out := clusterResponse{head: head{payloadFormat}, SID: l.self, Node: l.cfg.Name, Cluster: id.Cluster, Ring: l.version()}
	if id.Promise != nil {
		out.Set, out.Initiator = id.Promise.Set, id.Promise.Initiator
	}
	out.Leader, out.LeaderAt = l.Leader()
	out.Voters = l.votes(parts.raft)
	if from.Boot != in.Boot {
		return nil, fmt.Errorf("%w: two boot counts", errPayload)
	}
	if from.Max >= protocolFounders {
		p := l.process()
		out.Process = &p
	}
	if !id.Cluster.IsZero() && from.Cluster == id.Cluster && from.SID != l.self {
		if err := l.acceptStart(from, &in); err != nil {
			out.Refused = err.Error()
		}
	}
	return out, nil
}

// remoteKinds are the commands that other nodes may propose to the leader. The rest, such as creating the
// cluster and its first ring, come only from the leader itself.
var remoteKinds = map[hashring.CommandKind]bool{
	hashring.KindRegister: true, hashring.KindCreateBucket: true, hashring.KindUpdateBucket: true,
	hashring.KindDeleteBucket: true, hashring.KindSetStoreState: true, hashring.KindSetFeature: true,
	hashring.KindReplaceStore: true, hashring.KindFilled: true, hashring.KindPurge: true, hashring.KindStrong: true, hashring.KindForce: true,
	hashring.KindPlaces: true, hashring.KindRebalance: true, hashring.KindSetReplicas: true,
	hashring.KindCreateToken: true, hashring.KindRevokeToken: true, hashring.KindRequireTrust: true,
}

func (l *Lifecycle) onPropose(ctx context.Context, parts *components, from peer.Hello, payload []byte) (versioned, error) {
	var in proposeRequest
	if err := errors.Join(decodePayload(payload, &in), l.member(from)); err != nil {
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
	if err := errors.Join(checkName(&c, from), authorize(&c, from.SID, parts.gossip.View(), l.ring.Load())); err != nil {
		return nil, err
	}
	st, err := l.proposeHere(ctx, parts, c)
	if err == nil && in.Have != 0 {
		l.learn(st)
		if pushedLazily[c.Kind] {
			l.pusher.wake()
		}
		if changes := l.changes.since(in.Have); changes != nil {
			return proposeResponse{head: head{payloadFormat}, Changes: changes}, nil
		}
	}
	return proposed(st, err)
}

// authorize checks that the sender may propose c. A store may register only itself, and may not replace a
// store that this node sees alive. Only a full owner may declare another store full (E13).
func authorize(c *hashring.Command, from hashring.SID, v *gossip.View, r *hashring.Ring) error {
	about := from
	switch c.Kind {
	case hashring.KindRegister:
		about = c.Register.Store.SID
	case hashring.KindReplaceStore:
		if about = c.ReplaceStore.Store.SID; v.Alive(c.ReplaceStore.Old) {
			return fmt.Errorf("store %s is alive and cannot be replaced", c.ReplaceStore.Old.Short())
		}
	case hashring.KindFilled:
		if r == nil {
			return errStarting
		}
		for _, pl := range c.Filled.Places {
			if role, owner := r.Role(pl.Partition, from); pl.SID == from || !owner || role != hashring.Full {
				return fmt.Errorf("store %s is not a full owner of partition %d and cannot have filled store %s", from.Short(), pl.Partition, pl.SID.Short())
			}
		}
	case hashring.KindPlaces:
		return authorizePlaces(c.Places, from, r)
	}
	if about != from {
		return fmt.Errorf("%s: store %s may not act for store %s", c.Kind, from.Short(), about.Short())
	}
	return nil
}

// authorizePlaces is authorize for place changes. A store reports its own progress in giving up a place
// and dropping the data. A full owner reports that another store has handed over.
func authorizePlaces(c *hashring.Places, from hashring.SID, r *hashring.Ring) error {
	for i := range c.Changes {
		ch, own := &c.Changes[i], true
		switch ch.Kind {
		case hashring.PlaceJoint, hashring.PlaceGone, hashring.PlaceDropped, hashring.PlaceCleared:
			own = ch.From == from
		case hashring.PlaceReturned, hashring.PlaceShorter, hashring.PlaceResized:
			if r == nil {
				return errStarting
			}
			role, owner := r.Role(ch.Partition, from)
			own = ch.From != from && owner && role == hashring.Full
		}
		if !own {
			return fmt.Errorf("partition %d: store %s may not report %s for store %s", ch.Partition, from.Short(), ch.Kind, ch.From.Short())
		}
	}
	return nil
}

// proposed converts the result of a Raft proposal to a response.
func proposed(st *hashring.State, err error) (versioned, error) {
	out := proposeResponse{head: head{payloadFormat}}
	var not *ringraft.NotLeaderError
	switch {
	case err == nil:
		if out.State, err = hashring.EncodeState(st); err != nil {
			out.Unknown = err.Error() // committed, but the state cannot be sent
		}
	case errors.As(err, &out.Refusal):
	case errors.As(err, &not):
		out.NotLeader, out.Leader, out.LeaderAt = true, not.Leader, not.Addr
	case errors.Is(err, ringraft.ErrUnknown):
		out.Unknown = err.Error()
	default:
		return nil, err
	}
	return out, nil
}

func (l *Lifecycle) onRing(ctx context.Context, parts *components, from peer.Hello, payload []byte) (versioned, error) {
	var in ringRequest
	if err := errors.Join(decodePayload(payload, &in), l.member(from)); err != nil {
		return nil, err
	}
	if in.Newest && parts.raft.IsLeader() {
		if err := l.barriers.wait(ctx, parts.raft.Barrier); err == nil {
			l.learn(parts.raft.State())
		}
	}
	return l.ringResponse(in.Have, from.Max)
}

// ringResponse builds a response. It includes the state or its changes only if they are newer than have.
func (l *Lifecycle) ringResponse(have uint64, protocol uint16) (versioned, error) {
	out := ringResponse{head: head{payloadFormat}}
	out.Leader, out.LeaderAt = l.Leader()
	r := l.ring.Load()
	if r == nil {
		return out, nil
	}
	out.Version = r.Version
	if r.Version <= have {
		return out, nil
	}
	if protocol >= protocolChanges {
		out.Changes = l.changes.since(have)
	}
	var err error
	if out.Changes == nil {
		out.State, err = hashring.EncodeState(r.State)
	}
	return out, err
}

func (l *Lifecycle) onRingPush(_ context.Context, _ *components, from peer.Hello, payload []byte) (versioned, error) {
	var in ringPush
	if err := errors.Join(decodePayload(payload, &in), l.member(from)); err != nil {
		return nil, err
	}
	if len(in.Changes) > 0 {
		if err := l.follow(in.Changes); err != nil {
			l.log.Debug("ring changes not applied", "from", from.Node, "error", err) // the response carries this node's version
		}
	} else {
		st, err := hashring.DecodeState(in.State)
		if err != nil {
			return nil, err
		}
		l.learn(st)
	}
	return l.ringResponse(^uint64(0), from.Max)
}
