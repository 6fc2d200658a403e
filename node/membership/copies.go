package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/peer"
)

// One store, one process (D6b). A data directory copied by a machine image, a cloned disk or a snapshot
// has the same ids as the original. If the store is alone in its ring, the copy even has a working Raft
// group. Nothing on disk distinguishes the two. So before a start registers, it asks every address where
// its store may be running. If there are two processes, one of them exits with instructions for the
// operator.

// copyCheck looks for another process that runs this store.
type copyCheck struct {
	cfg    *Config
	log    *statusLog
	self   *start
	rings  *ringCopy
	links  *links
	onSole func() // called once when the search at the start has found none

	sole atomic.Bool
}

// process identifies one run of a store.
type process struct {
	Run     hashring.SID `json:"run"`
	Serving bool         `json:"serving"` // confirmed, so it may have answered clients
	Home    bool         `json:"home"`    // runs at the store's registered address
	BeganMS int64        `json:"began_ms"`
}

func (cc *copyCheck) process() process {
	return process{
		Run:     cc.self.runID,
		Serving: cc.self.isConfirmed(),
		Home:    cc.rings.registered().Peer == cc.cfg.Peer,
		BeganMS: cc.self.began.UnixMilli(),
	}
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
		kept = " Both have answered clients: writes that only this one received exist only in its data directory, " +
			"so keep it until you have compared the two."
	}
	return fmt.Sprintf("another process runs this store: %s is also at %s, "+
		"so one of the two data directories is a copy (a machine image, a cloned disk, "+
		"a restored snapshot).%s To make this machine a separate node, "+
		"start it with an empty data directory and the other nodes' addresses in --join. "+
		"To continue with this directory instead, stop the other process first", e.Store, e.At, kept)
}

// ensureSole returns once no other process can be found running this store. Until then the node does not
// contact its peers and its Raft streams are cut. Otherwise peers would mistake this start for the store's
// newest, and its votes for the original's.
func (cc *copyCheck) ensureSole(ctx context.Context) error {
	if cc.isSole() {
		return nil
	}
	if err := cc.awaitSole(ctx); err != nil {
		return err
	}
	cc.sole.Store(true)
	cc.onSole()
	return nil
}

func (cc *copyCheck) awaitSole(ctx context.Context) error {
	if cc.rings.soleStore() { // no peer tracks this store's starts, so look for copies at the --join addresses first
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-cc.links.gossip().JoinTried():
		}
	}
	for waited := cc.cfg.Times.Poll; ; waited += cc.cfg.Times.Poll {
		other, at := cc.otherProcess(ctx)
		switch {
		case other == nil || waited > cc.cfg.Times.Name:
			return ctx.Err()
		case cc.process().yields(*other):
			return &copyError{Store: cc.self.sid, At: at}
		}
		cc.log.status(slog.LevelWarn, "another process runs a copy of this store and started later; waiting for it to exit",
			"store", cc.self.sid.Short(), "peer", at)
		if !sleep(ctx, cc.cfg.Times.Poll) {
			return ctx.Err()
		}
	}
}

// watchCopies looks for a second process that was not visible at start-up. Once a start is confirmed in a
// ring with other stores, they detect copies instead (D6).
func (cc *copyCheck) watchCopies(ctx context.Context) error {
	if len(cc.links.gossip().Copies()) == 0 || cc.self.isConfirmed() && !cc.rings.soleStore() {
		return nil
	}
	other, at := cc.otherProcess(ctx)
	if other == nil {
		return nil
	}
	if own := cc.process(); own.yields(*other) {
		return &copyError{Store: cc.self.sid, At: at, Answered: own.Serving}
	}
	cc.log.status(slog.LevelError, "another process runs a copy of this store: stop it, and start it with an empty data directory",
		"store", cc.self.sid.Short(), "peer", at)
	return nil
}

// otherProcess looks for another process running this store, at its registered address and at those that
// gossip reports. It returns nil if there is none.
func (cc *copyCheck) otherProcess(ctx context.Context) (found *process, at string) {
	addrs := cc.links.gossip().Copies()
	if st := cc.rings.registered(); st.Peer != "" {
		addrs = append(addrs, st.Peer)
	}
	slices.Sort(addrs)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, addr := range slices.Compact(addrs) {
		if addr == cc.cfg.Peer {
			continue
		}
		wg.Go(func() {
			p := cc.processAt(ctx, addr)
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
func (cc *copyCheck) processAt(ctx context.Context, addr string) *process {
	var out clusterResponse
	err := cc.links.ask(ctx, addr, methodCluster, cc.links.introduction(), &out)
	var no *peer.RefusedError
	switch {
	case errors.As(err, &no) && no.Remote.SID == cc.self.sid:
		return &process{Serving: !cc.self.isConfirmed()} // one of the two knows a later start of the store
	case err != nil || out.SID != cc.self.sid:
		return nil
	case out.Process.Run == cc.self.runID:
		return nil
	}
	return &out.Process
}

// isSole reports whether no other process was found running the store when this one started.
func (cc *copyCheck) isSole() bool { return cc.sole.Load() }
