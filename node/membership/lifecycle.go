package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/node/store"
	"github.com/quoratedb/quorate/quorum/failover"
)

// Lifecycle takes one start of a store to registered membership in a cluster, and then keeps its ring
// state current. The package comment describes the start-up order.
type Lifecycle struct {
	cfg   Config
	log   *slog.Logger
	self  hashring.SID
	boot  uint64
	nonce uint64
	drew  bool         // this start drew its own nonce instead of reusing an earlier one (store.MaxStarts)
	runID hashring.SID // identifies this process, to distinguish a restart from a reconnection
	began time.Time
	alias hashring.SID // temporary id under which peers see a node with an unfit store; otherwise zero

	transport transport                     // set by Open
	raft      *ringraft.Raft                // nil if the store takes no part in Raft
	raftDir   string                        // set by Open
	inRaft    atomic.Pointer[ringraft.Raft] // raft, for callers that may run before Open returns
	founding  atomic.Bool                   // this node is founding a new Raft group
	group     raftGroup                     // raft, or noRaft
	parts     atomic.Pointer[components]    // nil until Start
	ring      atomic.Pointer[hashring.Ring]
	adopt     sync.Mutex // serializes save, publish and OnRing; held during a disk write

	promise sync.Mutex // serializes changes of the promise and the cluster id

	mu        sync.Mutex // guards the fields below; never held during a call
	seen      map[hashring.SID]seenProcess
	wanted    map[hashring.SID]uint64
	verdicts  map[hashring.SID]string // why each peer refused this start; "" if it accepted
	leaderSID hashring.SID            // the leader that another node last named
	leaderAt  string

	reports *reportQueue                    // from this node's shards to the Raft leader
	session atomic.Pointer[failoverSession] // nil unless this node is the Raft leader
	pusher  *pusher
	changes ringChanges

	sole      atomic.Bool // no other process runs the store (D6b)
	confirmed atomic.Bool
	mayVote   atomic.Bool              // this start may take part in the Raft group (D6c)
	pokes     [loopCount]chan struct{} // one for each loop
	logged    statusLog
	barriers  *barriers              // used while this node is the Raft leader
	doing     atomic.Pointer[string] // see Progress

	fatalOnce sync.Once
	cancel    context.CancelFunc // set by Start
	wg        sync.WaitGroup
}

// The loops that poke wakes up.
const (
	loopRun = iota
	loopConfirm
	loopFollow
	loopLead
	loopCount
)

// seenProcess is the process that was last seen running a store.
type seenProcess struct {
	boot  uint64
	nonce uint64 // 0 if it sent none
	run   hashring.SID
	node  string
}

// Store holds the identity and the saved ring state. It is a *store.Store or a *store.Suspect.
type Store interface {
	Identity() store.Identity
	SetCluster(hashring.ClusterID) error
	SetPromise(store.Promise) error
	RingState() (*hashring.State, error)
	SaveRingChange(st *hashring.State, from uint64, change []byte) error
	SetQuarantine(registered uint64) error // always returns an error
}

// gossiper is the part of *gossip.Gossip that this package uses.
type gossiper interface {
	View() *gossip.View
	Refresh()
	JoinTried() <-chan struct{}
	Founders() (count int, found []hashring.SID)
	Copies() []string
}

// transport is the part of *peer.Transport that this package uses.
type transport interface {
	Ask(ctx context.Context, addr, method string, payload []byte) ([]byte, peer.Hello, error)
	SetPeers(map[hashring.SID]string)
}

// raftGroup is the part of *ringraft.Raft that this package uses.
type raftGroup interface {
	HasState() bool
	Bootstrap() error
	Propose(context.Context, hashring.Command) (*hashring.State, error)
	Leader() (hashring.SID, string)
	IsLeader() bool
	LeaderCh() <-chan bool
	Barrier(context.Context) error
	State() *hashring.State
	Voters() []hashring.SID
	ReconcileVoters(ctx context.Context, want []hashring.SID, addr func(hashring.SID) string) error
}

type components struct {
	gossip gossiper
	peer   transport
	raft   raftGroup
}

// Config configures a Lifecycle.
type Config struct {
	Name, Zone, Version string
	API, Gossip, Peer   string // advertised addresses
	Frames              string // advertised address; empty if disabled
	Join                bool   // --join was given
	Expect              int    // --bootstrap-expect as given
	Partitions          int
	Replicas            int
	Feature             uint16 // highest protocol version of this binary
	RequireTrust        bool   // a cluster that this node creates requires trust

	Store Store
	// OnRing receives each new ring after it is saved, one call at a time and in version order.
	OnRing func(*hashring.Ring)
	// OnConfirmed is called once, when this start of the store is known to be the newest (D6). From then
	// on the store may answer and attest as an owner.
	OnConfirmed func()
	// OnStrongChanges, if set, receives what this node's failover controller has committed.
	OnStrongChanges func([]hashring.StrongChange)
	// OnFatal is called at most once, when the node must stop. It must not block.
	OnFatal func(error)
	Log     *slog.Logger
	Times   Times // DefaultTimes if zero
	// Rebuild says that the data path can fill building replicas. Only then may this node replace its dead
	// store, or change replica lists as the Raft leader.
	Rebuild bool
	Fast    bool // shortens Raft's timeouts, for tests
	// Unfit is why the store must not serve (it is damaged or was rolled back), or nil. An unfit store
	// does not register. It waits until it can be replaced and then calls OnReplaceable once.
	Unfit         error
	OnReplaceable func()
	// Holdings summarizes the store's contents for an operator who must choose between copies.
	Holdings func(context.Context) (store.Holdings, error)
	// ReplaceAfter is how long a store may be silent before its places are rebuilt elsewhere; 0 means
	// forever. With Manual, rebalancing moves need an operator's approval.
	ReplaceAfter time.Duration
	Manual       bool
	Capacity     uint32 // see hashring.Store
	// ClusterMS returns the cluster time (E8) in Unix milliseconds. If nil, the local clock is used.
	ClusterMS func() int64
	// RoundTrip returns the distance to the farthest peer. Nil means one room.
	RoundTrip func() distance.RoundTrip
	// Room returns how many more places fit on each store's disk, if that is known. It may be nil.
	Room func(context.Context, *hashring.State) map[hashring.SID]int64
	// Reaches reports whether this node has a connection to a store. If nil, gossip alone decides.
	Reaches func(hashring.SID) bool
	// Spare is reserved space that the Raft log may use on a full disk. It may be nil.
	Spare *store.Spare
	// RaftPaused cuts this node's Raft streams while it returns true. It may be nil.
	RaftPaused func() bool

	// newController lets tests replace the failover controller.
	newController func() controller
}

// Times holds the configurable intervals and timeouts.
type Times struct {
	Poll          time.Duration // interval between retries
	RPC           time.Duration // timeout of a control call in one room
	Push          time.Duration // timeout of pushing a ring state to a node
	Quiet         time.Duration // the first ring is created once no new node has appeared for this long
	QuietMax      time.Duration // or, at the latest, this long after the election
	Name          time.Duration // how long a new store waits for a node name that is taken
	VoterPatience time.Duration // a voter that is down for this long loses its vote
	Reconcile     time.Duration // timeout of an attempt to change the voters
	Log           time.Duration // interval between repetitions of a status log line
	Report        time.Duration // interval between attempts to deliver reports on strong partitions
	Disk          time.Duration // interval between disk space checks while places move
	Silence       time.Duration // how long a store is silent before the ring records it
}

// DefaultTimes returns the production settings.
func DefaultTimes() Times {
	return Times{
		Poll: 250 * time.Millisecond, RPC: 2 * time.Second, Push: time.Second, Quiet: 2 * time.Second, QuietMax: 10 * time.Second,
		Name: 30 * time.Second, VoterPatience: 15 * time.Second, Reconcile: 15 * time.Second, Log: 10 * time.Second,
		Report: 100 * time.Millisecond, Disk: 5 * time.Second, Silence: time.Minute,
	}
}

// errStarting rejects a call that arrives before Start. The caller retries.
var errStarting = errors.New("this node is starting")

// New returns the Lifecycle for one start of a store. It starts no goroutines.
func New(cfg Config) *Lifecycle {
	if cfg.Times == (Times{}) {
		cfg.Times = DefaultTimes()
	}
	if cfg.ClusterMS == nil {
		cfg.ClusterMS = func() int64 { return time.Now().UnixMilli() }
	}
	if cfg.RoundTrip == nil {
		cfg.RoundTrip = distance.None
	}
	if cfg.newController == nil {
		cfg.newController = func() controller { return failover.New(failover.Options{RoundTrip: cfg.RoundTrip}) }
	}
	id := cfg.Store.Identity()
	l := &Lifecycle{cfg: cfg, log: cfg.Log, self: id.SID, boot: id.Boot, nonce: id.Nonce(), drew: id.Drew(), runID: randomSID(), began: time.Now(),
		seen: map[hashring.SID]seenProcess{}, wanted: map[hashring.SID]uint64{}, verdicts: map[hashring.SID]string{}, reports: newReportQueue(), pusher: newPusher(), barriers: newBarriers()}
	for i := range l.pokes {
		l.pokes[i] = make(chan struct{}, 1)
	}
	if cfg.Unfit != nil {
		l.alias = randomSID()
	}
	// At its first start a store cannot have a copy: this process formatted it. For an unfit store,
	// runsElsewhere does the check.
	l.sole.Store(l.boot <= 1 || cfg.Unfit != nil)
	l.note("starting")
	return l
}

// Open publishes the saved ring state, so that a restarted node can serve without Raft, and then joins the
// Raft group over the peer port. The order matters: Raft replays older states, which must not replace the
// saved one.
//
// A nil layer keeps the store out of the group, for when its Raft log cannot be trusted.
func (l *Lifecycle) Open(p transport, layer ringraft.Layer, dir string) error {
	st, err := l.cfg.Store.RingState()
	if err != nil {
		return fmt.Errorf("saved ring state: %w", err)
	}
	if st != nil {
		l.publish(hashring.NewRing(st))
	}
	l.transport, l.raftDir = p, dir
	if layer == nil {
		l.group = noRaft{}
		return nil
	}
	var group uint64
	if st != nil {
		group = st.Group
	}
	r, err := ringraft.Open(ringraft.Config{
		Group: group,
		SID:   l.self, PeerAddr: l.cfg.Peer, Dir: dir, MustExist: l.hasVoted(st), Layer: layer, AddrOf: l.PeerAddr,
		OnState: l.learn, OnFatal: l.fatal, Log: l.log, Fast: l.cfg.Fast, Paused: l.raftPaused, Spare: l.cfg.Spare,
	})
	if err != nil {
		return err
	}
	l.raft, l.group = r, r
	l.inRaft.Store(r)
	l.mayVote.Store(st == nil || l.unfit() != nil || l.vouchedFor())
	return nil
}

// voter returns this store's id in the Raft group, or zero if it takes no part in one.
func (l *Lifecycle) voter() (sid hashring.SID) {
	if r := l.inRaft.Load(); r != nil {
		sid = r.Voter()
	}
	return sid
}

// RaftStatus returns this store's view of the Raft group.
func (l *Lifecycle) RaftStatus() (s ringraft.Status) {
	if r := l.inRaft.Load(); r != nil {
		s = r.Status()
	}
	return s
}

func (l *Lifecycle) raftPaused() bool {
	return !l.sole.Load() || !l.mayVote.Load() || l.cfg.RaftPaused != nil && l.cfg.RaftPaused()
}

// hasVoted reports whether this store may have taken part in the Raft group, in which case its Raft
// directory must exist. A replacement store has a cluster id from the outset, but cannot have voted before
// the ring lists it.
func (l *Lifecycle) hasVoted(saved *hashring.State) bool {
	id := l.cfg.Store.Identity()
	if id.Cluster.IsZero() || id.Replaces == nil {
		return !id.Cluster.IsZero()
	}
	if saved == nil {
		return false
	}
	_, known := saved.Store(id.SID)
	return known
}

// Start starts the background loops.
func (l *Lifecycle) Start(g gossiper) error {
	if l.group == nil {
		return errors.New("membership: Start called before Open")
	}
	l.parts.Store(&components{gossip: g, peer: l.transport, raft: l.group})
	l.setPeers()
	g.Refresh()
	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	loops := []func(context.Context){l.run, l.confirmLoop, l.followLoop, l.leadLoop, l.reportLoop, l.pushLoop}
	if l.unfit() != nil {
		loops = []func(context.Context){l.suspectLoop, l.followLoop, l.leadLoop, l.pushLoop}
	}
	for _, loop := range loops {
		l.wg.Go(func() { loop(ctx) })
	}
	return nil
}

// Stop stops the loops and then Raft. It is safe to call after a partial start.
func (l *Lifecycle) Stop() error {
	if l.cancel != nil {
		l.cancel()
	}
	l.wg.Wait()
	if l.raft == nil {
		return nil
	}
	return l.raft.Shutdown()
}

// note sets the text that Progress returns.
func (l *Lifecycle) note(doing string) { l.doing.Store(&doing) }

// Progress briefly describes what keeps the node from serving.
func (l *Lifecycle) Progress() string {
	if !l.cluster().IsZero() && l.confirmed.Load() {
		return "registered; waiting for the first ring"
	}
	return *l.doing.Load()
}

func (l *Lifecycle) fatal(err error) {
	l.fatalOnce.Do(func() { l.cfg.OnFatal(err) })
}

// run takes a starting node to registered membership.
func (l *Lifecycle) run(ctx context.Context) {
	err := l.ensureSole(ctx)
	if err == nil {
		err = l.findCluster(ctx)
	}
	if err == nil {
		err = l.resume()
	}
	if err == nil {
		err = l.register(ctx)
	}
	if err != nil && ctx.Err() == nil {
		l.fatal(err)
	}
}

// cluster returns the id of this store's cluster, or zero if it has none yet.
func (l *Lifecycle) cluster() hashring.ClusterID { return l.cfg.Store.Identity().Cluster }

// Ring returns the newest ring this node knows, or nil.
func (l *Lifecycle) Ring() *hashring.Ring { return l.ring.Load() }

// version returns the newest ring version this node knows.
func (l *Lifecycle) version() uint64 {
	if r := l.ring.Load(); r != nil {
		return r.Version
	}
	return 0
}

// seenAs returns the id under which other nodes see this one.
func (l *Lifecycle) seenAs() hashring.SID {
	if !l.alias.IsZero() {
		return l.alias
	}
	return l.self
}

// meta returns this node's gossip metadata.
func (l *Lifecycle) meta() gossip.Meta {
	return gossip.Meta{
		Cluster: l.cluster(), SID: l.seenAs(), Node: l.cfg.Name, API: l.cfg.API, Peer: l.cfg.Peer, Zone: l.cfg.Zone,
		Version: l.cfg.Version, Boot: l.boot, RingVersion: l.version(), Feature: l.cfg.Feature, Expect: uint8(min(l.expect(), 255)),
	}
}

// Hello returns this node's handshake for the peer port.
func (l *Lifecycle) Hello(minVersion, maxVersion uint16) peer.Hello {
	return peer.Hello{Cluster: l.cluster(), SID: l.seenAs(), Node: l.cfg.Name, Boot: l.boot, Min: minVersion, Max: maxVersion}
}

// PeerHooks returns c with the callbacks that decide which peers are admitted.
func (l *Lifecycle) PeerHooks(c peer.Config) peer.Config {
	c.Check, c.Member, c.Voter, c.Owns = l.check, l.isMember, l.voter, l.owns
	return c
}

// GossipHooks returns c with the callbacks that describe this node and its ring.
func (l *Lifecycle) GossipHooks(c gossip.Config) gossip.Config {
	c.Meta, c.Ring = l.meta, l.ringGossip
	return c
}

// OnView must be called when gossip's view changes.
func (l *Lifecycle) OnView(*gossip.View) {
	l.setPeers()
	l.poke()
}

func (l *Lifecycle) poke() {
	for _, c := range l.pokes {
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

// pause waits for d or until the next poke. It returns false if ctx is done.
func (l *Lifecycle) pause(ctx context.Context, loop int, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-l.pokes[loop]:
	case <-t.C:
	}
	return true
}

// sleep waits for d, ignoring pokes. It returns false if ctx is done.
func (l *Lifecycle) sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

// statusLog keeps a waiting node from logging the same line on every retry.
type statusLog struct {
	mu   sync.Mutex
	last map[string]time.Time
}

// statusLogMax bounds the table. There are far fewer distinct messages.
const statusLogMax = 64

// logStatus makes msg the node's Progress and logs it, at most once per Times.Log.
func (l *Lifecycle) logStatus(level slog.Level, msg string, args ...any) {
	l.logged.mu.Lock()
	now := time.Now()
	again := now.Sub(l.logged.last[msg]) < l.cfg.Times.Log
	if !again {
		if l.logged.last == nil || len(l.logged.last) >= statusLogMax {
			l.logged.last = map[string]time.Time{}
		}
		l.logged.last[msg] = now
	}
	l.logged.mu.Unlock()
	l.note(msg)
	if !again {
		l.log.Log(context.Background(), level, msg, args...)
	}
}
