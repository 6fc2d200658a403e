package kernel

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Kernel is the state that all components of a shard share. It is not safe for concurrent use.
type Kernel struct {
	Ops        Ops
	Peers      Peers
	Near       Nearness
	Records    Records
	Hints      Hints
	Quarantine Quarantine
	Pacer      Pacer
	Transfers  Transfers
	Turns      Turns
	KeyQueues  KeyQueues
	Hot        HotKeys
	Feeds      Feeds

	cfg    step.Config
	engine step.Engine
	now    step.Now

	ring       *hashring.Ring
	newestRing uint64 // the highest ring version seen in any message
	parked     []parkedMessage

	confirmed bool
	lowSpace  bool
	excluded  bool
	draining  bool

	partitions []*Partition        // by number; nil: not loaded
	backlog    antientropy.Backlog // of their trees
	clock      version.Clock
	boundSeq   uint64 // the batch with the clock's newest bound
	batches    batches
	timers     timers
	loads      map[uint64]func(*step.Loaded) // by token

	ready step.Ready
	stats step.Stats

	counted []hashring.SID // scratch for CountZones
}

// Config returns the shard's configuration, with its defaults filled in. It is read only.
func (k *Kernel) Config() *step.Config { return &k.cfg }

// Self returns this store's id.
func (k *Kernel) Self() hashring.SID { return k.cfg.Self }

// InShard reports whether partition p belongs to this shard.
func (k *Kernel) InShard(p uint32) bool { return int(p)%k.cfg.Shards == k.cfg.Shard }

// Now returns the time of the step in progress. It is read only.
func (k *Kernel) Now() *step.Now { return &k.now }

// Mono returns the step's monotonic time, in which all deadlines and timers are given.
func (k *Kernel) Mono() time.Duration { return k.now.Mono }

// Ring returns the newest ring state, or nil before the first has arrived.
func (k *Kernel) Ring() *hashring.Ring { return k.ring }

// Confirmed reports whether this store may answer as an owner. Until then it may have been rolled back (D6).
func (k *Kernel) Confirmed() bool { return k.confirmed }

// LowSpace reports whether the disk's free space is below the reserve (D3).
func (k *Kernel) LowSpace() bool { return k.lowSpace }

// Excluded reports whether the ring marks this store as suspect or retired, so that none of its answers count (D2).
func (k *Kernel) Excluded() bool { return k.excluded }

// Draining reports whether the node is stopping.
func (k *Kernel) Draining() bool { return k.draining }

// Stats returns the shard's counters, for a component to add to. No decision depends on them.
func (k *Kernel) Stats() *step.Stats { return &k.stats }

// StrongEngine returns the durable state of the strong partitions.
func (k *Kernel) StrongEngine() step.StrongEngine { return k.engine }

// Propose asks the driver to commit a change of the ring.
func (k *Kernel) Propose(p step.Proposal) { k.ready.Proposals = append(k.ready.Proposals, p) }

// Report asks the driver to pass a report to the failover controller.
func (k *Kernel) Report(r strong.Report) { k.ready.Reports = append(k.ready.Reports, r) }

// ReportDamage tells the driver that the local copy of a strong partition is damaged (D4).
func (k *Kernel) ReportDamage(err error) { k.ready.Damage = err }

// SortedKeys returns m's keys in order. The order of a map would differ between two runs of a seed.
func SortedKeys[K cmp.Ordered, V any](m map[K]V) []K {
	if len(m) == 0 {
		return nil
	}
	keys := slices.AppendSeq(make([]K, 0, len(m)), maps.Keys(m)) // order-free: sorted below
	slices.Sort(keys)
	return keys
}
