package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Recovering a Raft group that has permanently lost its majority (D7), because machines are gone or were
// restored from backups of different ages. Rolled-back stores wait for the group to replace them, and the
// group waits for their votes. Only an operator can break this deadlock, by deciding which copies to keep
// (`quorate ring recover`).
//
// The node that receives the command surveys the others and makes a plan. One node then founds a new Raft
// group with the planned ring, in a single durable write. Nothing changes before that write, and after it
// the ring spreads as usual. A store with votes from the old group discards them and restarts. A
// rolled-back store that the new ring takes back serves again.

const (
	methodSurvey = "survey" // ask what the receiver's store holds
	methodFound  = "found"  // ask the receiver to found a new Raft group
)

// surveyTimeout exceeds the dial timeout, to distinguish a dead machine from a hung process.
const surveyTimeout = 4 * time.Second

// ErrRefounded stops a node whose votes and Raft log belong to a former Raft group. The next start
// discards them.
var ErrRefounded = errors.New("the Raft group was re-created by `quorate ring recover`")

type surveyRequest struct{ head }

// surveyResponse describes a node's store.
type surveyResponse struct {
	head
	SID    hashring.SID   `json:"sid"`
	Node   string         `json:"node"`
	Peer   string         `json:"peer"`
	State  string         `json:"state"`  // protocol.RefoundServes and so on
	Boot   uint64         `json:"boot"`   // the store's highest boot count known to the node
	Nonces []uint64       `json:"nonces"` // of the starts that it remembers, newest last
	Ring   []byte         `json:"ring"`   // the newest ring that it knows; empty if there is none yet
	Known  uint64         `json:"known"`  // version of Ring
	Own    uint64         `json:"own"`    // version of the ring saved in the directory, which shows the directory's age
	Keys   uint64         `json:"keys"`
	Bytes  uint64         `json:"bytes"`
	Logs   strongLogs     `json:"logs"`
	Led    bool           `json:"led"`    // it knows a current Raft leader
	Voters []hashring.SID `json:"voters"` // empty if it takes no part in the group
}

type strongLogs = map[uint32]protocol.LogEnd

type foundRequest struct {
	head
	Known uint64 `json:"known"` // the ring version that the plan assumes, for compare-and-swap
	Ring  []byte `json:"ring"`
}

type foundResponse struct{ head }

// refoundGap skips ring versions that may have been issued after the newest surviving one: bucket ids are
// ring versions and must not be reused. A random amount is added, because of two groups founded
// independently the one with the higher version wins.
const refoundGap = 1 << 20

// Refound plans the recovery of a cluster whose Raft group has lost its majority, and with apply carries
// it out. It returns nil if no recovery is needed. An error means that nothing has changed, unless it is
// hashring.ErrMaybeProposed.
func (l *Lifecycle) Refound(ctx context.Context, apply bool) (*protocol.Refound, error) {
	if l.parts.Load() == nil {
		return nil, errStarting
	}
	p, err := planRefound(l.survey(ctx))
	if err != nil || p == nil {
		return nil, err
	}
	p.how.Seed = l.seed()
	next, err := p.base.Refounded(p.base.Version+refoundGap+rand.Uint64N(refoundGap), &p.how)
	if err != nil {
		return nil, err
	}
	out := p.show(next)
	switch {
	case !apply:
		return out, nil
	case p.refused != "":
		return nil, errors.New(p.refused)
	}
	b, err := hashring.EncodeState(next)
	if err != nil {
		return nil, err
	}
	err = l.askSlow(ctx, p.founder.Peer, methodFound, foundRequest{head{payloadFormat}, p.founder.Known, b}, &foundResponse{})
	var remote *peer.RemoteError
	switch {
	case err == nil:
		l.log.Warn("an operator has re-created the Raft group", "by", p.founder.Node, "ring_version", next.Version)
		return out, nil
	case errors.As(err, &remote):
		return nil, fmt.Errorf("node %s: %w", p.founder.Node, err)
	}
	return nil, fmt.Errorf("%w: node %s: %w", hashring.ErrMaybeProposed, p.founder.Node, err)
}

// survey queries every address known to the ring or to gossip. hanging lists the nodes that accept
// connections but do not answer.
func (l *Lifecycle) survey(ctx context.Context) (answers []*surveyResponse, hanging []string) {
	own := l.holdings(ctx)
	answers = append(answers, own)
	nodes := map[string]string{} // by peer address
	if st, err := hashring.DecodeState(own.Ring); err == nil {
		for i := range st.Stores {
			if s := &st.Stores[i]; s.State != hashring.StoreRetired {
				nodes[s.Peer] = s.Node
			}
		}
	}
	for _, m := range l.parts.Load().gossip.View().Members {
		if m.State == gossip.Alive && m.Cluster == l.cluster() {
			nodes[m.Peer] = m.Node
		}
	}
	delete(nodes, l.cfg.Peer)
	var mu sync.Mutex
	var wg sync.WaitGroup
	slots := make(chan struct{}, callsMax)
	for addr, node := range nodes {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			var a surveyResponse
			err := l.askSlow(ctx, addr, methodSurvey, surveyRequest{head{payloadFormat}}, &a)
			mu.Lock()
			defer mu.Unlock()
			var dial *net.OpError
			var refused *peer.RefusedError
			switch {
			case err == nil:
				answers = append(answers, &a)
			case errors.As(err, &dial) && dial.Op == "dial", errors.As(err, &refused): // no node there, or one of another cluster
			default:
				l.log.Warn("a node did not report what its store holds", "other", node, "peer", addr, "error", err)
				hanging = append(hanging, node)
			}
		})
	}
	wg.Wait()
	slices.SortFunc(answers, func(a, b *surveyResponse) int { return a.SID.Compare(b.SID) })
	slices.Sort(hanging)
	return answers, hanging
}

// askSlow is like ask, but waits for surveyTimeout and can call this node itself.
func (l *Lifecycle) askSlow(ctx context.Context, addr, method string, in, out versioned) error {
	b, err := encodePayload(in)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	var from peer.Hello
	if addr == l.cfg.Peer {
		b, err = l.Control(ctx, l.Hello(0, 0), method, b)
	} else {
		b, from, err = l.parts.Load().peer.Ask(ctx, addr, method, b)
	}
	if err != nil {
		return err
	}
	return errors.Join(decodePayload(b, out), l.checkAnswer(out, from))
}

// holdings returns this node's response to a survey.
func (l *Lifecycle) holdings(ctx context.Context) *surveyResponse {
	id, raft := l.cfg.Store.Identity(), l.parts.Load().raft
	leader, _ := raft.Leader()
	a := &surveyResponse{head: head{payloadFormat}, SID: l.self, Node: l.cfg.Name, Peer: l.cfg.Peer, State: protocol.RefoundServes,
		Boot: id.Boot, Led: !leader.IsZero(), Voters: raft.Voters()}
	for _, s := range id.Starts {
		a.Nonces = append(a.Nonces, s.Nonce)
	}
	h, err := l.cfg.Holdings(ctx)
	if l.unfit() != nil {
		a.State = protocol.RefoundDamaged
		if id.Quarantine != nil && err == nil {
			a.State, a.Boot = protocol.RefoundRolledBack, max(id.Boot, id.Quarantine.Registered)
		}
	}
	if err != nil {
		l.log.Warn("cannot read what this node's store holds", "error", err)
	}
	newest := h.Ring
	if newest != nil {
		a.Own = newest.Version
	}
	if l.version() > a.Own {
		newest = l.ring.Load().State
	}
	if newest != nil {
		a.Known = newest.Version
		if a.Ring, err = hashring.EncodeState(newest); err != nil {
			l.log.Error("cannot encode the ring state", "error", err)
		}
	}
	a.Keys, a.Bytes, a.Logs = h.Keys, h.Bytes, step.LogEnds(h.Logs)
	return a
}

func (l *Lifecycle) onSurvey(ctx context.Context, _ *components, from peer.Hello, payload []byte) (versioned, error) {
	var in surveyRequest
	err := decodePayload(payload, &in)
	if !l.cluster().IsZero() { // a node with an empty disk answers any caller
		err = errors.Join(err, l.member(from))
	}
	if err != nil {
		return nil, err
	}
	return l.holdings(ctx), nil
}

// onFound leaves the old Raft group and makes this store the only voter of a new one.
func (l *Lifecycle) onFound(ctx context.Context, _ *components, from peer.Hello, payload []byte) (versioned, error) {
	var in foundRequest
	if err := errors.Join(decodePayload(payload, &in), l.member(from)); err != nil {
		return nil, err
	}
	st, err := hashring.DecodeState(in.Ring)
	if err != nil {
		return nil, err
	}
	switch own := l.holdings(ctx); {
	case st.Cluster != l.cluster() || st.Group != st.Version || st.Version <= own.Known:
		return nil, fmt.Errorf("%w: ring %d cannot follow ring %d", errPayload, st.Version, own.Known)
	case own.Led, own.Known != in.Known, !l.founding.CompareAndSwap(false, true):
		return nil, errors.New("the ring or the Raft group has changed in the meantime: try again")
	}
	if l.raft != nil {
		if err := l.raft.Shutdown(); err != nil {
			l.log.Warn("the former Raft group did not shut down cleanly", "error", err)
		}
	}
	if err := ringraft.Found(l.raftDir, l.self, l.cfg.Peer, st, l.cfg.Spare); err != nil {
		l.fatal(fmt.Errorf("this node could not re-create the Raft group: %w", err)) // it has already left the old one
		return nil, err
	}
	l.log.Warn("this node has re-created the Raft group", "ring_version", st.Version)
	l.wg.Go(func() {
		l.sleep(context.Background(), l.cfg.Times.Poll) // let the response go out before this node restarts
		l.learn(st)
	})
	return foundResponse{head{payloadFormat}}, nil
}

// regrouped returns ErrRefounded if the newest ring and this store's votes belong to different Raft
// groups. A store without votes simply joins the new group.
func (l *Lifecycle) regrouped() error {
	r, raft := l.ring.Load(), l.inRaft.Load()
	if raft == nil || r == nil || raft.Join(r.Group) {
		return nil
	}
	return ErrRefounded
}

// takenBack reports whether the ring lets this rolled-back store serve again.
func (l *Lifecycle) takenBack(st *hashring.Store) bool {
	id := l.cfg.Store.Identity()
	if !id.TakenBack(st) {
		return false
	}
	l.logStatus(slog.LevelWarn, "an operator has taken this node's store back: it serves what its directory holds", "store", l.self.Short())
	return true
}
