package node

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
	"github.com/quoratedb/quorate/node/httpapi"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/node/store"
)

// A Raft group that has lost its majority for good (D7): machines never come back, or were
// set back to backups of different age. Rolled-back stores wait for the group to replace
// them, and the group waits for their votes; nobody breaks that circle but a person who says
// which copies go on (`quorate ring recover`).
//
// The node that is asked surveys all others and plans. One of them then founds the Raft group
// anew, with the ring that follows from the plan, in one durable write: before it nothing has
// happened, and after it the ring goes round as ever. A store whose votes are of the former
// group drops them and starts again; a rolled-back one that the ring takes back serves again.

const (
	methodSurvey = "survey" // what does your store hold
	methodFound  = "found"  // found the Raft group anew
)

// surveyPatience is longer than a connection may take, so that a machine that is gone can be
// told from a process that hangs.
const surveyPatience = 4 * time.Second

// errRefounded ends a node whose votes and Raft log are of a former Raft group: the next
// start drops them.
var errRefounded = errors.New("the Raft group was founded anew by `quorate ring recover`")

// Refounded tells whether a node ended for that alone.
func Refounded(err error) bool { return errors.Is(err, errRefounded) }

type surveyAsk struct{ head }

// surveyAnswer is what a node says of its store.
type surveyAnswer struct {
	head
	SID    hashring.SID   `json:"sid"`
	Node   string         `json:"node"`
	Peer   string         `json:"peer"`
	State  string         `json:"state"`  // httpapi.RefoundServes and so on
	Boot   uint64         `json:"boot"`   // the highest that is known there of this store
	Nonces []uint64       `json:"nonces"` // of the starts that it remembers, the newest last
	Ring   []byte         `json:"ring"`   // the newest known there; none: there is no ring yet
	Known  uint64         `json:"known"`  // its version
	Own    uint64         `json:"own"`    // version of the newest that the directory itself has: how old it is
	Keys   uint64         `json:"keys"`
	Bytes  uint64         `json:"bytes"`
	Logs   strongLogs     `json:"logs"`
	Led    bool           `json:"led"`    // it hears a leader of the Raft group
	Voters []hashring.SID `json:"voters"` // none: it has no part in the group
}

type strongLogs = map[uint32]httpapi.StrongLog

type foundAsk struct {
	head
	Known uint64 `json:"known"` // what the plan rests on: a compare-and-swap
	Ring  []byte `json:"ring"`
}

type foundAnswer struct{ head }

// refoundGap leaves room for ring versions that were given after the newest one that is left:
// a bucket's id is one, and no other bucket may get it. Of two groups that were founded apart
// the one with the higher version wins, so part of it is random.
const refoundGap = 1 << 20

// refound shows what is left of a cluster whose Raft group has lost its majority, and what
// would become of it; nil: it has not. apply does it. After an error nothing has happened,
// unless it is httpapi.ErrMaybeProposed.
func (l *lifecycle) refound(ctx context.Context, apply bool) (*httpapi.Refound, error) {
	if l.parts.Load() == nil {
		return nil, errStarting
	}
	p, err := planRefound(l.survey(ctx))
	if err != nil || p == nil {
		return nil, err
	}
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
	err = l.askPatiently(ctx, p.founder.Peer, methodFound, foundAsk{head{lifeFormat}, p.founder.Known, b}, &foundAnswer{})
	var remote *peer.RemoteError
	switch {
	case err == nil:
		l.log.Warn("an operator has had the Raft group founded anew", "by", p.founder.Node, "ring_version", next.Version)
		return out, nil
	case errors.As(err, &remote):
		return nil, fmt.Errorf("node %s: %w", p.founder.Node, err)
	}
	return nil, fmt.Errorf("%w: node %s: %w", httpapi.ErrMaybeProposed, p.founder.Node, err)
}

// survey asks whoever may run a store, at the addresses that the ring and gossip have.
// hanging are nodes where something accepts connections and gives no answer.
func (l *lifecycle) survey(ctx context.Context) (answers []*surveyAnswer, hanging []string) {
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
	slots := make(chan struct{}, askersMax)
	for addr, node := range nodes {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			var a surveyAnswer
			err := l.askPatiently(ctx, addr, methodSurvey, surveyAsk{head{lifeFormat}}, &a)
			mu.Lock()
			defer mu.Unlock()
			var dial *net.OpError
			var refused *peer.RefusedError
			switch {
			case err == nil:
				answers = append(answers, &a)
			case errors.As(err, &dial) && dial.Op == "dial", errors.As(err, &refused): // nobody, or a node of another cluster
			default:
				l.log.Warn("a node does not say what its store holds", "other", node, "peer", addr, "error", err)
				hanging = append(hanging, node)
			}
		})
	}
	wg.Wait()
	slices.SortFunc(answers, func(a, b *surveyAnswer) int { return a.SID.Compare(b.SID) })
	slices.Sort(hanging)
	return answers, hanging
}

// askPatiently calls another node, or this one.
func (l *lifecycle) askPatiently(ctx context.Context, addr, method string, in, out versioned) error {
	b, err := encodePayload(in)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, surveyPatience)
	defer cancel()
	if addr == l.cfg.Peer {
		b, err = l.control(ctx, l.hello(0, 0), method, b)
	} else {
		b, err = l.parts.Load().peer.Call(ctx, addr, method, b)
	}
	if err != nil {
		return err
	}
	return decodePayload(b, out)
}

// holdings is this node's own answer to a survey.
func (l *lifecycle) holdings(ctx context.Context) *surveyAnswer {
	id, raft := l.cfg.Store.Identity(), l.parts.Load().raft
	leader, _ := raft.Leader()
	a := &surveyAnswer{head: head{lifeFormat}, SID: l.self, Node: l.cfg.Name, Peer: l.cfg.Peer, State: httpapi.RefoundServes,
		Boot: id.Boot, Led: !leader.IsZero(), Voters: raft.Voters()}
	for _, s := range id.Starts {
		a.Nonces = append(a.Nonces, s.Nonce)
	}
	h, err := l.cfg.Holdings(ctx)
	if l.unfit() != nil {
		a.State = httpapi.RefoundDamaged
		if id.Quarantine != nil && err == nil {
			a.State, a.Boot = httpapi.RefoundRolledBack, max(id.Boot, id.Quarantine.Registered)
		}
	}
	if err != nil {
		l.log.Warn("what this node's store holds cannot be read", "error", err)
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
			l.log.Error("the ring state cannot be shown", "error", err)
		}
	}
	a.Keys, a.Bytes, a.Logs = h.Keys, h.Bytes, shownLogs(h.Logs)
	return a
}

func (l *lifecycle) onSurvey(ctx context.Context, _ *lifeParts, from peer.Hello, payload []byte) (versioned, error) {
	var in surveyAsk
	err := decodePayload(payload, &in)
	if !l.cluster().IsZero() { // else it has an empty disk, and says so
		err = errors.Join(err, l.member(from))
	}
	if err != nil {
		return nil, err
	}
	return l.holdings(ctx), nil
}

// onFound makes this store the first and only voter of a new Raft group. Its part in the
// former one ends first.
func (l *lifecycle) onFound(ctx context.Context, _ *lifeParts, from peer.Hello, payload []byte) (versioned, error) {
	var in foundAsk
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
		return nil, errors.New("the ring or the Raft group has changed meanwhile: look again")
	}
	if l.raft != nil {
		if err := l.raft.Shutdown(); err != nil {
			l.log.Warn("the former Raft group was not left in good order", "error", err)
		}
	}
	if err := ringraft.Found(l.raftDir, l.self, l.cfg.Peer, st, l.cfg.Spare); err != nil {
		l.fatal(fmt.Errorf("this node could not found the Raft group anew: %w", err)) // its part in the former one has ended
		return nil, err
	}
	l.log.Warn("this node has founded the Raft group anew", "ring_version", st.Version)
	l.wg.Go(func() {
		l.rest(context.Background(), l.cfg.Times.Poll) // the answer leaves before this node starts again
		l.learn(st)
	})
	return foundAnswer{head{lifeFormat}}, nil
}

// regrouped is errRefounded when the newest ring is of another Raft group than this store's
// votes. A store that has none joins the new group as it is.
func (l *lifecycle) regrouped() error {
	r, raft := l.ring.Load(), l.inRaft.Load()
	if raft == nil || r == nil || raft.Join(r.Group) {
		return nil
	}
	return errRefounded
}

// takenBack tells whether the ring has this rolled-back store serve again.
func (l *lifecycle) takenBack(st *hashring.Store) bool {
	id := l.cfg.Store.Identity()
	if !id.TakenBack(st) {
		return false
	}
	l.say(slog.LevelWarn, "an operator has taken this node's store back: it serves what its directory holds", "store", l.self.Short())
	return true
}

// holdingsOf is lifeConfig.Holdings of a store that must not serve: nothing changes it, so it
// is read once.
func holdingsOf(w *store.Wreck) func(context.Context) (store.Holdings, error) {
	read := sync.OnceValues(w.Holdings)
	return func(context.Context) (store.Holdings, error) { return read() }
}
