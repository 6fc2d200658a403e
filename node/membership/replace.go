package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// replacing is what a new store knows about the store that holds its node name.
type replacing struct {
	alive    bool // gossip sees the other store alive
	answered bool // a process has just answered under its id
	waited   time.Duration
	patience time.Duration
}

type replaceVerdict uint8

const (
	replaceWait replaceVerdict = iota
	replaceNow                 // the other store is dead: replace it
	replaceEnd                 // the name stays taken: stop with an error
)

// verdict decides what a node does when it returns with an empty data directory. It replaces its dead
// store as soon as no process answers under the old id. If one does, it waits for patience and then stops.
// The ring makes the final check: the old store's boot count must be the one seen here, and every
// partition must keep a full owner.
func (r replacing) verdict() replaceVerdict {
	switch {
	case !r.alive && !r.answered:
		return replaceNow
	case r.waited >= r.patience:
		return replaceEnd
	}
	return replaceWait
}

// nameTaken handles a registration that was refused because another store has the node name.
func (rg *registrar) nameTaken(ctx context.Context, other hashring.Store) (bool, error) {
	now := time.Now()
	if rg.takenSince.IsZero() {
		rg.takenSince = now
	}
	r := replacing{alive: rg.links.view().Alive(other.SID), waited: now.Sub(rg.takenSince), patience: rg.cfg.Times.Name}
	if !r.alive {
		r.answered = rg.links.answers(ctx, &other)
	}
	switch r.verdict() {
	case replaceNow:
		return rg.replace(ctx, &other)
	case replaceEnd:
		return false, &nameTakenError{Node: rg.cfg.Name, Other: other}
	}
	rg.log.status(slog.LevelWarn, "the node name is taken; waiting for it to become free",
		"name", rg.cfg.Name, "other_store", other.SID.Short(),
		"other_peer", other.Peer, "other_alive", r.alive || r.answered, "at_most", rg.cfg.Times.Name)
	return false, nil
}

// replace proposes that this store replace the dead one.
func (rg *registrar) replace(ctx context.Context, old *hashring.Store) (bool, error) {
	_, err := rg.proposer.propose(ctx, hashring.Command{Kind: hashring.KindReplaceStore,
		ReplaceStore: &hashring.ReplaceStore{Old: old.SID, Boot: old.Boot, Store: rg.self.entry()}})
	switch {
	case err == nil:
		rg.log.Info("this store replaces the node's dead store", "dead_store", old.SID.Short(), "store", rg.self.sid.Short())
	case errors.Is(err, hashring.ErrSame):
		return true, nil
	case errors.Is(err, hashring.ErrLastFull):
		rg.log.status(slog.LevelWarn,
			"the dead store of this node cannot be replaced yet: bring its data directory back, or wait for the other replicas",
			"dead_store", old.SID.Short(), "reason", err)
		return false, nil
	case errors.Is(err, hashring.ErrUnknownStore), errors.Is(err, hashring.ErrNameTaken):
		return false, nil // the ring has changed; the next try sees it
	}
	return rg.registerAnswer(ctx, err)
}

// errReplaced stops a process whose store was presumed dead and replaced.
var errReplaced = errors.New("another store has taken this store's place in the ring")

// ErrRemoved stops a process whose store an operator has removed from the cluster.
var ErrRemoved = errors.New("this node was removed from its cluster")

// replacedError returns the error that stops a retired store.
func replacedError(me *hashring.Store) error {
	if me.Successor.IsZero() {
		return fmt.Errorf("%w: store %s of node %s is retired, and its data directory is no longer needed. "+
			"To run a node here again, start it with an "+
			"empty data directory", ErrRemoved, me.SID.Short(), me.Node)
	}
	return fmt.Errorf("%w: store %s of node %s was presumed dead, and store %s replaced it. "+
		"This data directory is no longer of use to the "+
		"cluster: to run a node here, start it with an empty data directory, and with another --name if the replacement runs elsewhere",
		errReplaced, me.SID.Short(), me.Node, me.Successor.Short())
}
