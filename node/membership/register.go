package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
)

// nameTakenError stops a new store whose node name belongs to another store that is running.
type nameTakenError struct {
	Node  string
	Other hashring.Store
}

func (e *nameTakenError) Error() string {
	return fmt.Sprintf("node name %q is taken: store %s is running with it at %s (peer %s); give this node another --name",
		e.Node, e.Other.SID.Short(), e.Other.API, e.Other.Peer)
}

// registrar records this start in the ring. Only one goroutine uses it.
type registrar struct {
	cfg      *Config
	log      *statusLog
	self     *start
	rings    *ringCopy
	links    *links
	fetcher  *fetcher
	proposer *proposer

	attempted  bool      // an earlier attempt may have been committed
	takenSince time.Time // when the node name was first found taken
}

// register records this start in the ring state. It retries until it succeeds or is refused permanently.
func (rg *registrar) register(ctx context.Context) error {
	for {
		done, err := rg.registerOnce(ctx)
		if err != nil {
			return err
		}
		if done {
			rg.log.Info("registered", "store", rg.self.sid.String(), "boot", rg.self.boot, "ring_version", rg.rings.version())
			rg.self.confirm("registered through Raft")
			return nil
		}
		if !sleep(ctx, rg.cfg.Times.Poll) {
			return ctx.Err()
		}
	}
}

// mine reports whether this process made the registration st.
func (rg *registrar) mine(st *hashring.Store) bool {
	otherNonce := st.Nonce != 0 && st.Nonce != rg.self.nonce
	if st.Boot != rg.self.boot || otherNonce {
		return false
	}
	if st.Nonce != 0 && rg.self.drew {
		return true // no other process has this nonce
	}
	me := rg.self.entry()
	sameAddresses := st.API == me.API && st.Gossip == me.Gossip && st.Peer == me.Peer
	return rg.attempted && st.Node == me.Node && sameAddresses
}

func (rg *registrar) registerOnce(ctx context.Context) (bool, error) {
	rg.fetcher.refresh(ctx)
	old := rg.rings.registered()
	if old.State == hashring.StoreRetired {
		return false, replacedError(&old) // peers do not answer a retired store
	}
	if rg.mine(&old) {
		return true, nil
	}
	if old.Boot >= rg.self.boot || rg.self.foreign(&old) {
		return false, rg.self.rolledBack(old.Boot)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*rg.links.callTimeout())
	defer cancel()
	_, err := rg.proposer.propose(ctx, hashring.Command{Kind: hashring.KindRegister,
		Register: &hashring.Register{Store: rg.self.entry(), Expects: old.Boot, ExpectsNonce: old.Nonce}})
	return rg.registerAnswer(ctx, err)
}

// registerAnswer classifies the result of an attempt: done (true), retry (false) or fatal (an error).
func (rg *registrar) registerAnswer(ctx context.Context, err error) (bool, error) {
	var refusal *hashring.Refusal
	var other *hashring.Store // the entry that caused the refusal, if it names one
	refused := errors.As(err, &refusal)
	if refused {
		other = refusal.Other
	}
	switch {
	case err == nil:
		return true, nil
	case errors.Is(err, ringraft.ErrUnknown):
		rg.attempted = true
		rg.log.status(slog.LevelWarn, "the outcome of the registration is unknown; trying again", "error", err)
	case errors.Is(err, hashring.ErrBootNotNewer) && other != nil:
		if rg.mine(other) {
			return true, nil
		}
		return false, rg.self.rolledBack(other.Boot)
	case errors.Is(err, hashring.ErrNameTaken) && other != nil:
		return rg.nameTaken(ctx, *other)
	case errors.Is(err, hashring.ErrStaleEpoch) && other != nil && other.SID == rg.self.sid && rg.self.foreign(other):
		return false, rg.self.rolledBack(other.Boot)
	case errors.Is(err, hashring.ErrRetired) && other != nil:
		return false, replacedError(other)
	case errors.Is(err, hashring.ErrNoCluster), errors.Is(err, hashring.ErrStaleEpoch):
		// the cluster's first command, or a newer state, is about to arrive
	case refused:
		return false, fmt.Errorf("the cluster refused this node: %w", refusal)
	case errors.Is(err, hashring.ErrNotProposed):
		rg.log.status(slog.LevelInfo, "not registered yet: no Raft leader is reachable", "error", err)
	default:
		rg.attempted = true // assume it may have been committed, because a mistaken quarantine is permanent
		rg.log.status(slog.LevelWarn, "not registered yet", "error", err)
	}
	return false, nil
}
