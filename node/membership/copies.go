package membership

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

// One store, one process (D6b). A data directory copied by a machine image, a cloned disk or a snapshot
// has the same ids as the original. If the store is alone in its ring, the copy even has a working Raft
// group. Nothing on disk distinguishes the two. So before a start registers, it asks every address where
// its store may be running. If there are two processes, one of them exits with instructions for the
// operator.

// process identifies one run of a store.
type process struct {
	Run     hashring.SID `json:"run"`
	Serving bool         `json:"serving"` // confirmed, so it may have answered clients
	Home    bool         `json:"home"`    // runs at the store's registered address
	BeganMS int64        `json:"began_ms"`
}

func (l *Lifecycle) process() process {
	return process{Run: l.runID, Serving: l.confirmed.Load(), Home: l.registered().Peer == l.cfg.Peer, BeganMS: l.began.UnixMilli()}
}

// yields reports whether p must exit in favour of other. A process that already serves wins, then the one
// at the registered address, then the older one. Both sides compare the same values, so one of them
// continues.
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

// copyError stops a process because another one runs the same store.
type copyError struct {
	Store    hashring.SID
	At       string // peer address of the other process
	Answered bool   // this process may have answered clients
}

func (e *copyError) Error() string {
	kept := ""
	if e.Answered {
		kept = " Both have answered clients: writes that only this one received exist only in its data directory, so keep it until you have compared the two."
	}
	return fmt.Sprintf("another process runs this store: %s is also at %s, so one of the two data directories is a copy (a machine image, a cloned disk, "+
		"a restored snapshot).%s To make this machine a separate node, start it with an empty data directory and the other nodes' addresses in --join. "+
		"To continue with this directory instead, stop the other process first", e.Store, e.At, kept)
}

// ensureSole returns once no other process can be found running this store. Until then the node does not
// contact its peers and its Raft streams are cut. Otherwise peers would mistake this start for the store's
// newest, and its votes for the original's.
func (l *Lifecycle) ensureSole(ctx context.Context) error {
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

func (l *Lifecycle) awaitSole(ctx context.Context) error {
	parts := l.parts.Load()
	if l.soleStore() { // no peer tracks this store's starts, so look for copies at the --join addresses first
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
			return &copyError{Store: l.self, At: at}
		}
		l.logStatus(slog.LevelWarn, "another process runs a copy of this store and started later; waiting for it to exit", "store", l.self.Short(), "peer", at)
		if !l.sleep(ctx, l.cfg.Times.Poll) {
			return ctx.Err()
		}
	}
}

// soleStore reports whether the known ring has no other store.
func (l *Lifecycle) soleStore() bool {
	r := l.ring.Load()
	return r == nil || !slices.ContainsFunc(r.Stores, func(st hashring.Store) bool { return st.SID != l.self && st.State != hashring.StoreRetired })
}

// watchCopies looks for a second process that was not visible at start-up. Once a start is confirmed in a
// ring with other stores, they detect copies instead (D6).
func (l *Lifecycle) watchCopies(ctx context.Context) error {
	if len(l.parts.Load().gossip.Copies()) == 0 || l.confirmed.Load() && !l.soleStore() {
		return nil
	}
	other, at := l.otherProcess(ctx)
	if other == nil {
		return nil
	}
	if own := l.process(); own.yields(*other) {
		return &copyError{Store: l.self, At: at, Answered: own.Serving}
	}
	l.logStatus(slog.LevelError, "another process runs a copy of this store: stop it, and start it with an empty data directory", "store", l.self.Short(), "peer", at)
	return nil
}

// otherProcess looks for another process running this store, at its registered address and at those that
// gossip reports. It returns nil if there is none.
func (l *Lifecycle) otherProcess(ctx context.Context) (found *process, at string) {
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

// processAt returns the process that runs this store at addr, or nil if there is none or it is this one.
func (l *Lifecycle) processAt(ctx context.Context, addr string) *process {
	var out clusterResponse
	err := l.ask(ctx, addr, methodCluster, l.introduction(), &out)
	var no *peer.RefusedError
	switch {
	case errors.As(err, &no) && no.Remote.SID == l.self:
		return &process{Serving: !l.confirmed.Load()} // one of the two knows a later start of the store
	case err != nil || out.SID != l.self:
		return nil
	case out.Process == nil:
		return &process{Serving: !l.confirmed.Load()} // an older build, which never yields
	case out.Process.Run == l.runID:
		return nil
	}
	return out.Process
}
