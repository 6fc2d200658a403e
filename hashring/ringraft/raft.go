// Package ringraft runs the small Raft group that commits ring commands (PROTOCOLS.md, 1). The data path
// never waits for it: if the group loses its quorum, requests continue with the last known ring.
//
// # The steps of a change
//
//  1. The leader's Propose appends a command to Raft's log. A follower refuses it, and names the leader.
//  2. Once it is committed, every member applies it with hashring.State.Apply, which may still refuse it.
//  3. The new state goes to Config.OnState.
//
// # Invariants
//
//  1. A state's version is the Raft index of its command, and a published state never changes.
//  2. A command carries its preconditions, so it may be proposed again after ErrUnknown.
//  3. A member that has lost its log does not vote again (Config.MustExist), since it has forgotten its votes.
//
// # What is left out
//
// It avoids three features of hashicorp/raft: VerifyLeader, which a reply sent before the call can satisfy
// (use Barrier); LeadershipTransfer, which can leave the group leaderless; and pipelined replication,
// which can deadlock a follower.
package ringraft

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/syndtr/goleveldb/leveldb"
	lverrors "github.com/syndtr/goleveldb/leveldb/errors"
	"github.com/syndtr/goleveldb/leveldb/opt"
)

// Config configures Open. SID, PeerAddr, Dir, Layer, AddrOf and Log are required.
type Config struct {
	SID      hashring.SID
	PeerAddr string // the advertised host:port of this node's peer port
	Dir      string // the database directory; created if missing
	// MustExist refuses a missing or empty Dir. A cluster member that has forgotten its votes must not
	// vote again.
	MustExist bool
	// Group is the Raft group of the saved ring (hashring.State.Group). Open drops data of older groups
	// from Dir.
	Group uint64
	Layer Layer
	// AddrOf returns a store's current peer address, or "" if it is unknown.
	AddrOf func(hashring.SID) string
	// OnState receives new states in order, on a dedicated goroutine. If it is slow, it misses
	// intermediate states.
	OnState func(*hashring.State)
	// OnFatal is called at most once, when a log write fails or hangs; the process must then exit. It must
	// not block. If it is nil, the error is only logged.
	OnFatal func(error)
	// Paused, if set, cuts this node's Raft streams while it returns true. Tests use it to remove the
	// quorum while the data path keeps running.
	Paused func() bool
	// Spare, if set, supplies space when the disk is full.
	Spare *leveldisk.Spare
	Log   *slog.Logger

	Fast          bool          // shorter timeouts, for tests
	SnapshotEvery uint64        // log entries; 0: snapshotEvery
	WriteBound    time.Duration // 0: writeBound
}

const (
	// snapshotEvery and trailingLogs limit the log's length. The state is a few KiB and rarely changes, so
	// sending a snapshot to a lagging follower is cheap.
	snapshotEvery = 512
	trailingLogs  = 128
	// writeBound is how long a synced write of the log may take.
	writeBound = 10 * time.Second
	// rpcTimeout is the deadline of one read or write on a stream.
	rpcTimeout = 5 * time.Second
	streamsMax = 3 // idle streams kept per voter
)

// ErrMissing means that Config.MustExist is set and the directory is missing or empty.
var ErrMissing = errors.New("raft directory is missing or empty")

// Damaged reports whether an error from Open indicates damage that a crash cannot cause (D4). The store
// may have lost votes and entries, so it must never vote under its id again.
func Damaged(err error) bool {
	var d *leveldisk.ErrDamaged
	if errors.As(err, &d) || errors.Is(err, ErrCorrupt) {
		return true
	}
	var table *lverrors.ErrCorrupted
	return errors.As(err, &table)
}

// Raft is this store's Raft instance, whether or not it votes. Besides the library's goroutines it runs
// publish until Shutdown, and one goroutine per waiting call.
type Raft struct {
	cfg       Config
	log       *slog.Logger
	raft      *raft.Raft
	fsm       *fsm
	disk      *disk
	closeDB   func() error
	streams   *streams
	transport *transport

	fatalOnce sync.Once
	stop      chan struct{}
	wg        sync.WaitGroup
	reconcile sync.Mutex // one ReconcileVoters at a time

	mu      sync.Mutex
	pending int           // the number of unresolved raft futures
	idle    chan struct{} // closed when that number reaches 0; nil if there is no waiter

	shutdown sync.Once
	stopErr  error
}

// Open starts Raft from the state in Dir. Without state, the store waits for a leader to add it or for
// Bootstrap.
func Open(cfg Config) (*Raft, error) {
	r := &Raft{cfg: cfg, log: cfg.Log, fsm: newFSM(), stop: make(chan struct{})}
	if err := r.openDisk(); err != nil {
		return nil, err
	}
	r.openTransport()
	var err error
	r.raft, err = raft.NewRaft(r.config(), r.fsm, r.disk, r.disk, snapshots{r.disk}, r.transport)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("raft: %w", err), r.transport.Close(), r.closeDB())
	}
	r.wg.Add(1)
	go r.publish()
	return r, nil
}

func (r *Raft) openDisk() error {
	db, storage, err := r.openDB()
	if err != nil {
		return fmt.Errorf("raft store %s: %w", r.cfg.Dir, err)
	}
	r.closeDB = func() error { return errors.Join(db.Close(), storage.Close()) }
	bound := r.cfg.WriteBound
	if bound == 0 {
		bound = writeBound
	}
	r.disk, err = openDisk(db, bound, r.fatal)
	if err == nil {
		err = r.disk.enter(r.cfg.Group)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("raft store %s: %w", r.cfg.Dir, err), r.closeDB())
	}
	return nil
}

// openDB opens or creates the database. It restarts an interrupted creation.
func (r *Raft) openDB() (*leveldb.DB, *leveldisk.Storage, error) {
	o := leveldisk.Options{OnFatal: r.fatal, Spare: r.cfg.Spare, DB: &opt.Options{
		WriteBuffer: 1 << 20, DisableBlockCache: true, OpenFilesCacheCapacity: 16, DisableSeeksCompaction: true,
	}}
	db, storage, err := leveldisk.Open(r.cfg.Dir, o)
	if !errors.Is(err, leveldisk.ErrMissing) {
		return db, storage, err
	}
	if r.cfg.MustExist {
		return nil, nil, fmt.Errorf("%w: this store has been part of a cluster, restore the directory: %w", ErrMissing, err)
	}
	o.Format = true
	return leveldisk.Open(r.cfg.Dir, o)
}

func (r *Raft) fatal(err error) {
	r.fatalOnce.Do(func() {
		if r.cfg.OnFatal != nil {
			r.cfg.OnFatal(err)
			return
		}
		r.log.Error("raft store failed", "error", err)
	})
}

func (r *Raft) openTransport() {
	r.streams = newStreams(r.cfg.Layer, r.cfg.Paused, r.disk.group.Load)
	c := &raft.NetworkTransportConfig{
		Stream:          r.streams,
		MaxPool:         streamsMax,
		Timeout:         rpcTimeout,
		Logger:          newLogger(r.log),
		MaxRPCsInFlight: 1, // pipelining can deadlock a follower until the leader changes
	}
	c.ServerAddressProvider = addresses{r.addrOf}
	r.transport = &transport{NetworkTransport: raft.NewNetworkTransportWithConfig(c), matched: map[raft.ServerID]uint64{}}
}

// addrOf returns a store's address, falling back to the Raft configuration. Voters that restart together
// need the fallback, because they learn the ring's addresses only after electing a leader.
func (r *Raft) addrOf(id raft.ServerID) string {
	sid, err := hashring.ParseSID(string(id))
	if err != nil {
		return ""
	}
	if addr := r.cfg.AddrOf(sid); addr != "" {
		return addr
	}
	c, err := r.disk.configuration()
	if i := slices.IndexFunc(c.servers, func(s raft.Server) bool { return s.ID == id }); err == nil && i >= 0 {
		return string(c.servers[i].Address)
	}
	return ""
}

// config returns settings that elect a new leader about 0.7 to 1.6 s after the old one fails.
func (r *Raft) config() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = serverID(r.cfg.SID)
	c.Logger = newLogger(r.log)
	c.HeartbeatTimeout, c.ElectionTimeout = 650*time.Millisecond, 650*time.Millisecond
	// A heartbeat follows the answer to the last one within 130 ms, so at 300 ms of round trip the leader hears
	// from a follower every 430 ms. The library allows no longer lease than the heartbeat timeout.
	c.LeaderLeaseTimeout = c.HeartbeatTimeout
	c.CommitTimeout = 100 * time.Millisecond
	c.SnapshotInterval = time.Minute
	c.SnapshotThreshold, c.TrailingLogs = snapshotEvery, trailingLogs
	c.ShutdownOnRemove = false // a removed voter may be added again
	c.NoLegacyTelemetry = true
	if r.cfg.Fast {
		c.HeartbeatTimeout, c.ElectionTimeout = 250*time.Millisecond, 250*time.Millisecond
		c.LeaderLeaseTimeout = 200 * time.Millisecond
		c.CommitTimeout = 20 * time.Millisecond
		c.SnapshotInterval = 100 * time.Millisecond
	}
	if r.cfg.SnapshotEvery > 0 {
		c.SnapshotThreshold, c.TrailingLogs = r.cfg.SnapshotEvery, r.cfg.SnapshotEvery/4
	}
	return c
}

func serverID(s hashring.SID) raft.ServerID { return raft.ServerID(s.String()) }

// publish passes the latest state to OnState after each change.
func (r *Raft) publish() {
	defer r.wg.Done()
	var last uint64
	for {
		select {
		case <-r.stop:
			return
		case <-r.fsm.changed:
		}
		if s := r.fsm.state.Load(); s.Version > last && r.cfg.OnState != nil {
			last = s.Version
			r.cfg.OnState(s)
		}
	}
}

// HasState reports whether any Raft state is on disk, in which case Bootstrap would fail.
func (r *Raft) HasState() bool {
	has, err := raft.HasExistingState(r.disk, r.disk, snapshots{r.disk})
	return has || err != nil
}

// Bootstrap creates a group with this store as its only voter. It fails if Raft state exists.
func (r *Raft) Bootstrap() error {
	err := r.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{
		Suffrage: raft.Voter, ID: serverID(r.cfg.SID), Address: raft.ServerAddress(r.cfg.PeerAddr),
	}}}).Error()
	if err != nil {
		return fmt.Errorf("raft bootstrap: %w", err)
	}
	return nil
}

// State returns the latest state that this store has applied, without contacting peers. Before the first
// command it is an empty state with Version 0.
func (r *Raft) State() *hashring.State { return r.fsm.state.Load() }

// IsLeader reports whether this store believes that it is the leader.
func (r *Raft) IsLeader() bool { return r.raft.State() == raft.Leader }

// Leader returns the id and address of the last known leader, or zero values.
func (r *Raft) Leader() (hashring.SID, string) {
	addr, id := r.raft.LeaderWithID()
	sid, err := hashring.ParseSID(string(id))
	if err != nil {
		return hashring.SID{}, ""
	}
	return sid, string(addr)
}

// Status is this store's view of the Raft group. A store that takes no part in one has the zero value.
type Status struct {
	Leader, Voter                        bool // this store's role
	Term                                 uint64
	LastIndex, CommitIndex, AppliedIndex uint64 // the newest entries that it has stored, knows committed, and has applied
}

// Status returns the current status, without contacting peers.
func (r *Raft) Status() Status {
	return Status{
		Leader:       r.IsLeader(),
		Voter:        slices.Contains(r.Voters(), r.Voter()),
		Term:         r.raft.CurrentTerm(),
		LastIndex:    r.raft.LastIndex(),
		CommitIndex:  r.raft.CommitIndex(),
		AppliedIndex: r.raft.AppliedIndex(),
	}
}

// LeaderCh delivers true when this store gains leadership and false when it loses it. It supports one
// reader, which sees the latest value.
func (r *Raft) LeaderCh() <-chan bool { return r.raft.LeaderCh() }

// Shutdown stops Raft. To avoid hanging, it signals raft, closes the streams, and only then waits.
func (r *Raft) Shutdown() error {
	r.shutdown.Do(func() {
		r.settle()
		f := r.raft.Shutdown()
		closed := r.transport.Close()
		r.transport.CloseStreams()
		stopped := f.Error()
		close(r.stop)
		r.wg.Wait()
		r.settle()
		r.disk.over.Store(true)
		if err := errors.Join(closed, stopped, r.closeDB()); err != nil {
			r.stopErr = fmt.Errorf("raft: %w", err)
		}
	})
	return r.stopErr
}

// settleTimeout limits the wait for raft's futures at shutdown.
const settleTimeout = 300 * time.Millisecond

// settle waits for pending futures. If raft stops between committing and applying an entry, that future
// never resolves, so Shutdown lets it finish first. Futures that wait for a quorum resolve when raft
// stops.
func (r *Raft) settle() {
	timeout := time.NewTimer(settleTimeout)
	defer timeout.Stop()
	for {
		r.mu.Lock()
		idle := r.idle
		if r.pending == 0 {
			r.mu.Unlock()
			return
		}
		if idle == nil {
			idle = make(chan struct{})
			r.idle = idle
		}
		r.mu.Unlock()
		select {
		case <-idle:
		case <-timeout.C:
			return
		}
	}
}

func (r *Raft) answered() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending--
	if r.pending == 0 && r.idle != nil {
		close(r.idle)
		r.idle = nil
	}
}

// wait waits until f resolves or ctx ends.
func (r *Raft) wait(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	r.mu.Lock()
	r.pending++
	r.mu.Unlock()
	go func() {
		defer r.answered()
		done <- f.Error()
	}()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err := <-done:
		return err
	}
}
