package membership

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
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

var errPlanOutdated = errors.New("the ring or the Raft group has changed in the meantime: try again")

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

// refounder plans and carries out the founding of a new Raft group.
type refounder struct {
	cfg   *Config
	log   *statusLog
	self  *start
	rings *ringCopy
	links *links
	group *votingGroup
	// callSelf serves a control call without the network, for when this node is the founder.
	callSelf   func(ctx context.Context, from peer.Hello, method string, payload []byte) ([]byte, error)
	background *sync.WaitGroup // the goroutines that Stop waits for

	founding atomic.Bool // this node is founding a new Raft group
}

// refound implements Lifecycle.Refound.
func (rf *refounder) refound(ctx context.Context, apply bool) (*protocol.Refound, error) {
	if !rf.links.started() {
		return nil, errStarting
	}
	p, err := planRefound(rf.survey(ctx))
	if err != nil || p == nil {
		return nil, err
	}
	p.how.Seed = newSeed(rf.cfg)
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
	err = rf.askSlow(ctx, p.founder.Peer, methodFound, foundRequest{currentHead, p.founder.Known, b}, &foundResponse{})
	var remote *peer.RemoteError
	switch {
	case err == nil:
		rf.log.Warn("an operator has re-created the Raft group", "by", p.founder.Node, "ring_version", next.Version)
		return out, nil
	case errors.As(err, &remote):
		return nil, fmt.Errorf("node %s: %w", p.founder.Node, err)
	}
	return nil, fmt.Errorf("%w: node %s: %w", hashring.ErrMaybeProposed, p.founder.Node, err)
}

// survey queries every address known to the ring or to gossip. hanging lists the nodes that accept
// connections but do not answer.
func (rf *refounder) survey(ctx context.Context) (answers []*surveyResponse, hanging []string) {
	own := rf.holdings(ctx)
	answers = append(answers, own)
	nodes := map[string]string{} // by peer address
	if st, err := hashring.DecodeState(own.Ring); err == nil {
		for i := range st.Stores {
			if s := &st.Stores[i]; s.State != hashring.StoreRetired {
				nodes[s.Peer] = s.Node
			}
		}
	}
	for _, m := range rf.links.view().Members {
		if m.State == gossip.Alive && m.Cluster == rf.self.cluster() {
			nodes[m.Peer] = m.Node
		}
	}
	delete(nodes, rf.cfg.Peer)
	var mu sync.Mutex
	var wg sync.WaitGroup
	slots := make(chan struct{}, callsMax)
	for addr, node := range nodes {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			var a surveyResponse
			err := rf.askSlow(ctx, addr, methodSurvey, surveyRequest{currentHead}, &a)
			mu.Lock()
			defer mu.Unlock()
			var dial *net.OpError
			var refused *peer.RefusedError
			switch {
			case err == nil:
				answers = append(answers, &a)
			case errors.As(err, &dial) && dial.Op == "dial", errors.As(err, &refused): // no node there, or one of another cluster
			default:
				rf.log.Warn("a node did not report what its store holds", "other", node, "peer", addr, "error", err)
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
func (rf *refounder) askSlow(ctx context.Context, addr, method string, in, out versioned) error {
	b, err := encodePayload(in)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	var from peer.Hello
	if addr == rf.cfg.Peer {
		b, err = rf.callSelf(ctx, rf.self.hello(0, 0), method, b)
	} else {
		b, from, err = rf.links.peers().Ask(ctx, addr, method, b)
	}
	if err != nil {
		return err
	}
	return errors.Join(decodePayload(b, out), rf.links.checkAnswer(out, from))
}

// holdings returns this node's response to a survey.
func (rf *refounder) holdings(ctx context.Context) *surveyResponse {
	id, raft := rf.cfg.Store.Identity(), rf.links.raft()
	leader, _ := raft.Leader()
	a := &surveyResponse{
		head:   currentHead,
		SID:    rf.self.sid,
		Node:   rf.cfg.Name,
		Peer:   rf.cfg.Peer,
		State:  protocol.RefoundServes,
		Boot:   id.Boot,
		Led:    !leader.IsZero(),
		Voters: raft.Voters(),
	}
	for _, s := range id.Starts {
		a.Nonces = append(a.Nonces, s.Nonce)
	}
	h, err := rf.cfg.Holdings(ctx)
	if rf.self.unfit() != nil {
		a.State = protocol.RefoundDamaged
		if id.Quarantine != nil && err == nil {
			a.State, a.Boot = protocol.RefoundRolledBack, max(id.Boot, id.Quarantine.Registered)
		}
	}
	if err != nil {
		rf.log.Warn("cannot read what this node's store holds", "error", err)
	}
	newest := h.Ring
	if newest != nil {
		a.Own = newest.Version
	}
	if rf.rings.version() > a.Own {
		newest = rf.rings.current().State
	}
	if newest != nil {
		a.Known = newest.Version
		a.Ring, err = hashring.EncodeState(newest)
		if err != nil {
			rf.log.Error("cannot encode the ring state", "error", err)
		}
	}
	a.Keys = h.Keys
	a.Bytes = h.Bytes
	a.Logs = step.LogEnds(h.Logs)
	return a
}

func (rf *refounder) onSurvey(ctx context.Context, from peer.Hello, payload []byte) (versioned, error) {
	var in surveyRequest
	err := decodePayload(payload, &in)
	if !rf.self.cluster().IsZero() { // a node with an empty disk answers any caller
		err = errors.Join(err, rf.self.checkMember(from))
	}
	if err != nil {
		return nil, err
	}
	return rf.holdings(ctx), nil
}

// onFound leaves the old Raft group and makes this store the only voter of a new one.
func (rf *refounder) onFound(ctx context.Context, from peer.Hello, payload []byte) (versioned, error) {
	var in foundRequest
	if err := errors.Join(decodePayload(payload, &in), rf.self.checkMember(from)); err != nil {
		return nil, err
	}
	st, err := hashring.DecodeState(in.Ring)
	if err != nil {
		return nil, err
	}
	own := rf.holdings(ctx)
	beginsGroup := st.Group == st.Version
	if st.Cluster != rf.self.cluster() || !beginsGroup || st.Version <= own.Known {
		return nil, fmt.Errorf("%w: ring %d cannot follow ring %d", errPayload, st.Version, own.Known)
	}
	if own.Led || own.Known != in.Known {
		return nil, errPlanOutdated
	}
	alreadyFounding := rf.founding.Swap(true)
	if alreadyFounding {
		return nil, errPlanOutdated
	}
	if err := rf.group.leave(); err != nil {
		rf.log.Warn("the former Raft group did not shut down cleanly", "error", err)
	}
	if err := ringraft.Found(rf.group.dir, rf.self.sid, rf.cfg.Peer, st, rf.cfg.Spare); err != nil {
		rf.self.fatal(fmt.Errorf("this node could not re-create the Raft group: %w", err)) // it has already left the old one
		return nil, err
	}
	rf.log.Warn("this node has re-created the Raft group", "ring_version", st.Version)
	rf.background.Go(func() {
		sleep(context.Background(), rf.cfg.Times.Poll) // let the response go out before this node restarts
		rf.rings.learn(st)
	})
	return foundResponse{currentHead}, nil
}
