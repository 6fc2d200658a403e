package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/peer"
)

// One store, one process (D6b). A data directory that was copied, by a machine image, a
// cloned disk or a snapshot, goes on where the original was: with the same ids, and where
// the store is alone in its ring, with a Raft group of its own, whose only voter it is.
// Nothing that the copy has written down tells it from the original. So before a start is
// registered it asks, wherever its store may run, whether another process does. One of
// the two ends and says what to do.

// process is one run of a store, as its peers tell them apart.
type process struct {
	Run     hashring.SID `json:"run"`
	Serving bool         `json:"serving"` // confirmed: clients may have been answered
	Home    bool         `json:"home"`    // where the ring has the store
	BeganMS int64        `json:"began_ms"`
}

func (l *lifecycle) process() process {
	return process{Run: l.runID, Serving: l.confirmed.Load(), Home: l.registered().Peer == l.cfg.Peer, BeganMS: l.began.UnixMilli()}
}

// yields tells which of two processes of one store has to end: p, when the other serves
// already, or is where the store is registered, or began earlier. Both sides compare the
// same values, so that one goes on.
func (p process) yields(other process) bool {
	switch {
	case p.Serving != other.Serving:
		return other.Serving
	case p.Home != other.Home:
		return other.Home
	case p.BeganMS != other.BeganMS:
		return p.BeganMS > other.BeganMS
	}
	return p.Run.Compare(other.Run) > 0
}

// CopyError ends a process whose store another one runs.
type CopyError struct {
	Store    hashring.SID
	At       string // peer address of the other process
	Answered bool   // this process may have answered clients
}

func (e *CopyError) Error() string {
	kept := ""
	if e.Answered {
		kept = " Both have answered clients: what only this one was told is in its data directory and nowhere else, so keep that until you have compared."
	}
	return fmt.Sprintf("another process runs this store: %s is also at %s, so one of the two data directories is a copy (a machine image, a cloned disk, "+
		"a restored snapshot).%s To make this machine a node of its own, start it with an empty data directory and the addresses of the others in --join. "+
		"If this directory is the one to go on with, stop the other process first", e.Store, e.At, kept)
}

// makeSure returns once no other process runs this store, as far as can be seen. Until
// then its peers do not hear of this start and its Raft streams are cut: they would take
// it for the store's newest, and its votes for the original's.
func (l *lifecycle) makeSure(ctx context.Context) error {
	if l.sole.Load() {
		return nil
	}
	if err := l.awaitSole(ctx); err != nil {
		return err
	}
	l.sole.Store(true)
	l.setPeers()
	l.poke()
	return nil
}

func (l *lifecycle) awaitSole(ctx context.Context) error {
	parts := l.parts.Load()
	if l.soleStore() { // nobody else keeps count of its starts: those who might run it must be heard first
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-parts.gossip.JoinTried():
		}
	}
	for waited := l.cfg.Times.Poll; ; waited += l.cfg.Times.Poll {
		other, at := l.otherProcess(ctx)
		switch {
		case other == nil || waited > l.cfg.Times.Name:
			return ctx.Err()
		case l.process().yields(*other):
			return &CopyError{Store: l.self, At: at}
		}
		l.say(slog.LevelWarn, "another process runs a copy of this store and began later; waiting for it to end", "store", l.self.Short(), "peer", at)
		if !l.rest(ctx, l.cfg.Times.Poll) {
			return ctx.Err()
		}
	}
}

// soleStore tells whether the ring known here has no other store.
func (l *lifecycle) soleStore() bool {
	r := l.ring.Load()
	return r == nil || !slices.ContainsFunc(r.Stores, func(st hashring.Store) bool { return st.SID != l.self && st.State != hashring.StoreRetired })
}

// watchCopies looks for a second process that was not seen when this one started. Once a
// start is confirmed in a ring with other stores, these tell (D6).
func (l *lifecycle) watchCopies(ctx context.Context) error {
	if len(l.parts.Load().gossip.Copies()) == 0 || l.confirmed.Load() && !l.soleStore() {
		return nil
	}
	other, at := l.otherProcess(ctx)
	if other == nil {
		return nil
	}
	if own := l.process(); own.yields(*other) {
		return &CopyError{Store: l.self, At: at, Answered: own.Serving}
	}
	l.say(slog.LevelError, "another process runs a copy of this store: stop it, and start it with an empty data directory", "store", l.self.Short(), "peer", at)
	return nil
}

// otherProcess asks where the store is registered, and where gossip says it is, who runs
// it there. Nil: nobody, or this very process under another address.
func (l *lifecycle) otherProcess(ctx context.Context) (found *process, at string) {
	addrs := l.parts.Load().gossip.Copies()
	if st := l.registered(); st.Peer != "" {
		addrs = append(addrs, st.Peer)
	}
	slices.Sort(addrs)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, addr := range slices.Compact(addrs) {
		if addr == l.cfg.Peer {
			continue
		}
		wg.Go(func() {
			p := l.processAt(ctx, addr)
			mu.Lock()
			defer mu.Unlock()
			if p != nil && (found == nil || found.yields(*p)) {
				found, at = p, addr
			}
		})
	}
	wg.Wait()
	return found, at
}

// processAt is the process that runs this store at addr, if another one does.
func (l *lifecycle) processAt(ctx context.Context, addr string) *process {
	var out clusterAnswer
	err := l.ask(ctx, addr, methodCluster, l.introduction(), &out)
	var no *peer.RefusedError
	switch {
	case errors.As(err, &no) && no.Remote.SID == l.self:
		return &process{Serving: !l.confirmed.Load()} // it knows a later start of the store, or this node does
	case err != nil || out.SID != l.self:
		return nil
	case out.Process == nil:
		return &process{Serving: !l.confirmed.Load()} // of an older build, which does not yield
	case out.Process.Run == l.runID:
		return nil
	}
	return out.Process
}
