package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/membership"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/node/status"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store"
	"github.com/quoratedb/quorate/protocol"
)

// raftDamage reports a Raft directory that cannot be trusted. The store must never vote under its id
// again, so it is replaced like a damaged store.
type raftDamage struct{ err error }

func (e *raftDamage) Error() string { return "the Raft directory is damaged: " + e.err.Error() }
func (e *raftDamage) Unwrap() error { return e.err }

func raftError(err error) error {
	if ringraft.Damaged(err) {
		err = &raftDamage{err}
	}
	return fmt.Errorf("raft: %w", err)
}

// Recoverable reports whether calling Start again can recover from err: a damaged or rolled-back store
// (D4, D6), or votes from a former Raft group.
func Recoverable(err error) bool {
	var damaged *store.DamagedError
	var quarantined *store.QuarantinedError
	var raft *raftDamage
	return errors.As(err, &damaged) || errors.As(err, &quarantined) || errors.As(err, &raft) || errors.Is(err, membership.ErrRefounded)
}

// suspect runs a node whose store must not serve. It has only the control plane, and an HTTP API that
// reports the problem.
type suspect struct {
	n           *Node // never started; supplies configuration, log, seams and testing
	why         error
	store       *store.Suspect
	membership  *membership.Lifecycle
	status      *status.Unfit
	peers       *peer.Transport
	gossip      *gossip.Gossip
	reg         *prometheus.Registry
	replaceable chan struct{}
	fatal       chan error
	rest        sync.WaitGroup
}

// setAside waits until a store that cannot be opened is replaceable, then moves its files aside and
// prepares a new store. If the directory's identity cannot be read, the error includes why.
func setAside(ctx context.Context, seams seams, cfg Config, log *slog.Logger, why error) error {
	n, err := newNode(seams, cfg, log)
	if err != nil {
		return err
	}
	if err := n.openTrust(); err != nil {
		return err
	}
	s := &suspect{n: n, why: why, reg: prometheus.NewRegistry(), replaceable: make(chan struct{}), fatal: make(chan error, 1)}
	s.store, err = store.OpenSuspect(n.cfg.Data)
	if err != nil {
		return errors.Join(why, err)
	}
	n.log.Error("this node's store must not serve; it keeps its data until its peers no longer need it", "reason", why)
	err = s.start()
	if err == nil {
		err = s.awaitReplaceable(ctx)
	}
	err = errors.Join(err, s.stop())
	if err == nil {
		err = s.takeBackOrSetAside()
	}
	return errors.Join(err, s.store.Close())
}

// awaitReplaceable waits until the cluster no longer needs the store, or has taken it back.
func (s *suspect) awaitReplaceable(ctx context.Context) error {
	ctx, stopFollowing := context.WithCancel(ctx)
	defer stopFollowing()
	s.rest.Go(func() { s.n.followTrust(ctx, func(context.Context) {}) })
	select {
	case <-s.replaceable:
		return nil
	case err := <-s.fatal:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// takeBackOrSetAside leaves a directory that the next start can open: this store, if an operator has taken it back,
// and otherwise a new one.
func (s *suspect) takeBackOrSetAside() error {
	err := s.store.TakeBack(s.membership.Ring().State)
	if !errors.Is(err, store.ErrNotTakenBack) {
		return err
	}
	folder, err := s.store.SetAside(s.why)
	if err != nil {
		return err
	}
	s.n.log.Warn("the store is set aside and a new one takes its place; "+
		"the folder can be deleted once the cluster shows no building partitions",
		"store", s.store.Identity().SID.Short(), "folder", folder)
	return nil
}

func (s *suspect) fail(err error) {
	select {
	case s.fatal <- err:
	default:
	}
}

func (s *suspect) start() (err error) {
	n := s.n
	ports, err := openPorts(n.cfg, n.seams, n.log)
	if err != nil {
		return err
	}
	s.membership = membership.New(s.membershipConfig(ports))
	n.membership = s.membership
	s.status = &status.Unfit{
		Why:        s.why,
		Store:      s.store.Identity().SID,
		ClusterID:  func() hashring.ClusterID { return s.store.Identity().Cluster },
		View:       func() *gossip.View { return s.gossip.View() },
		Membership: s.membership,
	}
	if err = n.loadTrustMode(s.store); err != nil {
		return errors.Join(err, ports.close())
	}
	s.peers = peer.New(ports.peer, s.peerConfig())
	if err = ports.closeOptional(); err != nil {
		return errors.Join(err, ports.api.Close())
	}
	if err = s.join(ports); err != nil {
		return errors.Join(err, ports.api.Close())
	}
	behind := suspectBackend{s.status, s}
	n.openGate(behind, s.reg)
	n.serveHTTP(&ports, s.store.Identity(), behind, s.reg)
	return nil
}

// membershipConfig is that of a whole node, but for the unfit store and without shards to tell.
func (s *suspect) membershipConfig(p ports) membership.Config {
	cfg := s.n.membershipConfig(p)
	cfg.Store = s.store
	cfg.Spare = s.store.Spare()
	cfg.Holdings = holdingsOf(s.store)
	cfg.Unfit = s.why
	cfg.OnReplaceable = func() { close(s.replaceable) }
	cfg.OnFatal = s.fail
	cfg.OnRing = nil
	cfg.OnConfirmed = nil
	return cfg
}

// peerConfig is that of a whole node, but drops all that would go to the shards.
func (s *suspect) peerConfig() peer.Config {
	cfg := s.n.peerConfig()
	cfg.Control = s.control
	cfg.Deliver = func(step.Message) {}
	cfg.Up = func(peer.Hello) {}
	cfg.Down = func(hashring.SID) {}
	return cfg
}

// join starts gossip and, if its log is intact, Raft.
func (s *suspect) join(p ports) (err error) {
	dir := filepath.Join(s.n.cfg.Data, "raft")
	var layer ringraft.Layer
	if errors.As(s.why, new(*store.DamagedError)) {
		layer = s.peers.Raft()
	}
	if err = s.membership.Open(s.peers, layer, dir); err != nil {
		s.n.log.Error("the Raft directory cannot be used either", "error", err)
		if err = s.membership.Open(s.peers, nil, dir); err != nil {
			return err
		}
	}
	gc := s.n.gossipConfig(p)
	gc.OnChange = s.membership.OnView
	s.gossip, err = gossip.Start(gc)
	if err != nil {
		return fmt.Errorf("--gossip %s: %w", s.n.cfg.Gossip, err)
	}
	return s.membership.Start(s.gossip)
}

// stop stops all components that were started.
func (s *suspect) stop() error {
	var errs []error
	if s.n.clients != nil {
		// An operator's command may have caused this stop, so let its response go out.
		ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
		_ = s.n.clients.Shutdown(ctx) // closing what is left is no failure here
		cancel()
	}
	if s.gossip != nil {
		if err := s.gossip.Leave(leaveTimeout); err != nil {
			s.n.log.Info("stopped without notifying the other nodes", "err", err)
		}
	}
	if s.membership != nil {
		errs = append(errs, s.membership.Stop())
	}
	if s.gossip != nil {
		errs = append(errs, s.gossip.Close())
	}
	if s.peers != nil {
		errs = append(errs, s.peers.Close())
	}
	s.rest.Wait()
	return errors.Join(errs...)
}

// control answers status calls and passes all others to membership.
func (s *suspect) control(ctx context.Context, from peer.Hello, method string, payload []byte) ([]byte, error) {
	if answer, handled, err := s.status.Serve(method); handled {
		return answer, err
	}
	return s.membership.Control(ctx, from, method, payload)
}

// holdingsOf returns membership.Config.Holdings for a suspect store, which never changes and is read once.
func holdingsOf(w *store.Suspect) func(context.Context) (store.Holdings, error) {
	read := sync.OnceValues(w.Holdings)
	return func(context.Context) (store.Holdings, error) { return read() }
}

// suspectBackend is a suspect node as its gate and its administration see it.
type suspectBackend struct {
	*status.Unfit
	s *suspect
}

func (b suspectBackend) Do(_ context.Context, req *step.Request) *step.Reply {
	return &step.Reply{Code: protocol.Starting, Outcome: fate(req, protocol.NotApplied), Detail: b.Reason()}
}

func (b suspectBackend) Admit(*step.Request) bool        { return true }
func (b suspectBackend) Ring() *hashring.Ring            { return b.s.membership.Ring() }
func (b suspectBackend) RefreshRing(ctx context.Context) { b.s.membership.Refresh(ctx) }

func (b suspectBackend) Alive(sid hashring.SID) bool { return b.s.gossip.View().Alive(sid) }

func (b suspectBackend) Propose(ctx context.Context, cmd hashring.Command) (*hashring.State, error) {
	return b.s.membership.Propose(ctx, cmd)
}

func (b suspectBackend) MovePrimary(ctx context.Context, partition uint32, to hashring.SID) error {
	return b.s.membership.MovePrimary(ctx, partition, to)
}

func (b suspectBackend) Ready() []protocol.Check {
	return []protocol.Check{{Name: "store", Detail: b.Reason()}}
}

// NoQuorum always gives a reason, because a suspect node coordinates nothing.
func (b suspectBackend) NoQuorum() string { return b.Reason() }

// Behind counts all partitions that still list the store.
func (b suspectBackend) Behind(context.Context) (partitions int) {
	if ring := b.Ring(); ring != nil {
		_, partitions = ring.Owned(b.s.store.Identity().SID)
	}
	return partitions
}

func (b suspectBackend) Refound(ctx context.Context, apply bool) (*protocol.Refound, error) {
	return b.s.membership.Refound(ctx, apply)
}
