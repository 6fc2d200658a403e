package core

import (
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongs drives the shard's replicas of strong partitions (PROTOCOLS.md, 3). In a step, each touched
// replica gets Begin, its inputs and Finish. Its writes go into the step's batch, and its messages to the
// same store are combined. An ordinary step does not visit the other partitions.
type strongs struct {
	eng      StrongEngine
	parts    map[uint32]*strongPart
	touched  []*strongPart // touched in this step and not finished
	unsynced []*strongPart // have staged writes that are not durable
	wakes    wakes
	parcels  []Gated // scratch for outgoing messages
	out      bool    // the replicas have been told that this store is suspect
	records  int     // effects in the batch before
	stats    strongCounts
	scrub    strongScrub
	spread   strongSpread
	beats    beats
	holding  fifo[holding] // partitions with deferred rows, oldest first
	held     int           // total size of those rows

	peeks    map[uint64]peeker // outstanding peeks, by id
	lastPeek uint64
	downs    map[hashring.SID]time.Duration // stores whose connection was lost, and when that expires
	running  int                            // requests submitted to local replicas
	queue    strongQueue
}

// strongCounts is what strong partitions have come across since the process started.
type strongCounts struct {
	Epochs     uint64        // configurations of later epochs
	Broken     uint64        // partitions, or reads, that could not be trusted
	NoRoom     uint64        // messages that were not taken, or not in full: no room
	Refused    uint64        // eventual messages about strong buckets (S15)
	Commits    uint64        // writes committed by primaries here
	CommitTime time.Duration // from their arrival to their answer, together
}

func newStrongs(eng StrongEngine, cfg *Config) strongs {
	return strongs{eng: eng, parts: map[uint32]*strongPart{}, peeks: map[uint64]peeker{}, downs: map[hashring.SID]time.Duration{}, lastPeek: cfg.Starts << strongBoot, beats: newBeats(&cfg.Strong)}
}

// strongPart is a strong partition as this shard sees it.
type strongPart struct {
	c    *Core
	id   uint32
	seen *hashring.StrongConfig // the configuration that waiting requests last saw
	conf *hashring.StrongConfig // the configuration last given to the replica
	r    *strong.Replica        // nil: this store has no replica
	ops  []*strongOp            // requests that have had to wait or ask another store
	// broken is set if the saved state, including the promise, is damaged. The store then sends nothing
	// for the partition (D4).
	broken bool
	told   bool          // damage was reported to the driver
	open   bool          // touched in this step, not finished
	staged uint64        // the newest batch with one of its writes
	listed bool          // in unsynced
	leads  bool          // as of its last step
	wake   time.Duration // when it next needs a step; 0: never
	at     int           // index in wakes
	held   held          // applied, but not in a batch yet

	leftovers leftovers
}

// strongRing applies the configurations that changed since old. An unconfirmed store may have been rolled
// back, so it makes no promises and answers nothing (D6).
func (c *Core) strongRing(old *hashring.Ring) {
	if c.ring == nil || !c.ring.HasRing() {
		return
	}
	for id := c.cfg.Shard; id < len(c.ring.Partitions); id += c.cfg.Shards {
		p := &c.ring.Partitions[id]
		if p.Strong == nil || c.ring.Kept(uint32(id), old) {
			continue
		}
		sp := c.strong.parts[uint32(id)]
		if sp == nil {
			sp = &strongPart{c: c, id: uint32(id), leftovers: leftovers{maybe: true}}
			c.strong.parts[sp.id] = sp
		}
		if (c.confirmed || plant.Is(plant.StrongUnconfirmed)) && !sameStrong(sp.conf, p.Strong) {
			c.strongConfigure(sp, p)
		}
		if !sameStrong(sp.seen, p.Strong) {
			sp.seen = p.Strong
			c.strongKick(sp)
		}
	}
	if c.out && !c.strong.out {
		c.strong.out = true
		c.strongOut()
	}
}

// sameStrong reports whether two configurations of a partition are equal. The epoch determines the fields
// not compared here. Pointers are not enough, since a ring state from the network shares no memory with
// the previous one.
func sameStrong(a, b *hashring.StrongConfig) bool {
	return a == b || a != nil && b != nil && a.Epoch == b.Epoch && a.Activated == b.Activated && slices.Equal(a.Learners, b.Learners)
}

// strongConfigure passes a partition's newest configuration to its replica.
func (c *Core) strongConfigure(sp *strongPart, p *hashring.Partition) {
	if sp.conf != nil && sp.conf.Epoch != p.Strong.Epoch {
		c.strong.stats.Epochs++
	}
	sp.conf = p.Strong
	cfg, _ := strong.ConfigOf(p)
	if sp.r == nil && !sp.broken {
		c.strongOpen(sp, &cfg)
	}
	if sp.r != nil {
		c.touchStrong(sp)
		sp.r.Configure(cfg)
		if c.draining {
			sp.r.HandOver(hashring.SID{})
		}
	}
}

// strongOpen creates the replica if this store should hold the partition or has saved state for it. A
// former member must still keep its promises (3.5).
func (c *Core) strongOpen(sp *strongPart, cfg *strong.Config) {
	saved, err := c.strong.eng.StrongSaved(sp.id)
	if plant.Is(plant.StrongDamageIsBlank) && err != nil {
		saved, err = strong.Saved{}, nil
	}
	if err == nil && saved.Hard == (strong.Hard{}) && !cfg.Holds(c.cfg.Self) {
		return
	}
	saved.Suspect = saved.Suspect || c.out
	if err == nil {
		sp.r, err = strong.New(c.cfg.Self, c.cfg.Strong, sp, saved, c.cfg.Starts<<strongBoot, c.strongNow())
	}
	if err != nil {
		sp.r, sp.broken = nil, true
		c.strongDamage(sp, err)
	}
}

// strongDamage reports that a partition's promise or log is damaged.
func (c *Core) strongDamage(sp *strongPart, err error) {
	c.stats.Corrupt++
	c.strong.stats.Broken++
	if !sp.told {
		sp.told = true
		c.ready.Damage = fmt.Errorf("strong partition %d: %w", sp.id, err)
	}
}

// strongBoot is the bit position of the boot count in request numbers, which leaves a trillion per start.
const strongBoot = 40

func (c *Core) strongNow() strong.Now {
	return strong.Now{Mono: c.now.Mono, WallMS: c.now.WallMS, Boot: c.now.Boot}
}

// strongOut tells all replicas that the ring marks this store as suspect, which is permanent (D2).
func (c *Core) strongOut() {
	for _, id := range sortedKeys(c.strong.parts) {
		if sp := c.strong.parts[id]; sp.r != nil {
			c.touchStrong(sp)
			sp.r.Distrust()
		}
	}
}

// touchStrong begins a replica's step. Call it before giving the replica any input.
func (c *Core) touchStrong(sp *strongPart) {
	if sp.open {
		return
	}
	sp.open = true
	c.strong.touched = append(c.strong.touched, sp)
	seq := c.lastSeq + 1
	if c.batch != nil {
		seq = c.batch.Seq
	}
	sp.r.Begin(c.strongNow(), seq)
}

// strongDue touches the replicas whose timers are due.
func (c *Core) strongDue() {
	w := &c.strong.wakes
	for len(w.heap) > 0 && w.heap[0].wake <= c.now.Mono {
		sp := w.heap[0]
		w.remove(sp)
		c.touchStrong(sp)
	}
}

// strongSynced reports the durable batch to the replicas that have staged writes.
func (c *Core) strongSynced() {
	list := c.strong.unsynced
	kept := list[:0]
	for _, sp := range list {
		c.touchStrong(sp)
		if sp.r.Synced(c.durable); plant.Is(plant.StrongSyncedAhead) {
			sp.r.Synced(c.lastSeq)
		}
		if sp.staged > c.durable {
			kept = append(kept, sp)
		} else {
			sp.listed = false
		}
	}
	clear(list[len(kept):])
	c.strong.unsynced = kept
}

// strongFinish ends the step of every touched replica, including those touched along the way.
func (c *Core) strongFinish() {
	for i := 0; i < len(c.strong.touched); i++ {
		sp := c.strong.touched[i]
		sp.open = false
		out := sp.r.Finish()
		c.strongDone(sp, &out)
		sp.r.Recycle(out)
	}
	clear(c.strong.touched)
	c.strong.touched = c.strong.touched[:0]
}

// strongDone handles the output of a replica's step.
func (c *Core) strongDone(sp *strongPart, out *strong.Out) {
	if out.Staged {
		if sp.staged = c.batch.Seq; !sp.listed {
			sp.listed = true
			c.strong.unsynced = append(c.strong.unsynced, sp)
		}
	}
	if sp.full() {
		sp.carry()
	}
	c.strongSend(sp.id, out.Sends)
	for i := range out.Loads {
		c.strongLoad(sp, &out.Loads[i])
	}
	c.strongWords(sp, out.Proposals)
	if out.WantRing != 0 { // this is an epoch; its ring version is unknown
		c.want(c.ring.Version+1, hashring.SID{})
	}
	if out.Err != nil {
		if len(c.ring.StrongMembers(sp.id)) > 1 {
			c.strongDamage(sp, out.Err)
			c.touchStrong(sp)
			sp.r.Distrust()
		} else { // no other copy exists, so serve what is readable
			c.stats.Corrupt++
			c.strong.stats.Broken++
		}
	}
	c.strong.wakes.set(sp, out.Wake)
	c.strongReplies(out.Replies)
	if leads := sp.r.Leads(); leads != sp.leads {
		if sp.leads = leads; leads {
			c.strongKick(sp)
		}
	}
}

// strongWords says what a replica proposes.
func (c *Core) strongWords(sp *strongPart, proposals []strong.Proposal) {
	for i := range proposals {
		p := &proposals[i]
		c.ready.Words = append(c.ready.Words, strong.Report{Partition: sp.id, From: c.cfg.Self, Kind: p.Kind, Epoch: p.Epoch, Prefer: p.Prefer, Last: p.Last, Full: p.Full})
	}
}

// strongLoad reads a slice for a snapshot. MaxLoads does not apply: the replica limits these loads itself,
// and a receiver waits for each.
func (c *Core) strongLoad(sp *strongPart, l *strong.Load) {
	token := l.Token
	load := Load{Kind: LoadStrong, Partition: sp.id, Part: l.Part, Generation: l.Generation, After: l.After, MaxRows: l.Rows, MaxBytes: l.Bytes}
	sp.carry()
	c.whenDurable(c.lastSeq, func() {
		c.load(load, func(in *Loaded) {
			c.touchStrong(sp)
			sp.r.Loaded(token, in.Strong, in.Next, in.More, in.Err)
		})
	})
}

// strongDrain starts handing over all local primaries. They lead until successors are named, so a graceful
// stop needs no failover.
func (c *Core) strongDrain() {
	for _, id := range sortedKeys(c.strong.parts) {
		if sp := c.strong.parts[id]; sp.r != nil && sp.r.Leads() {
			c.touchStrong(sp)
			sp.r.HandOver(hashring.SID{})
		}
	}
}
