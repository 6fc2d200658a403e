package core

import (
	"encoding/binary"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/version"
)

// part is a shard's in-memory state for one partition.
type part struct {
	id       uint32
	counters Counters // includes staged writes; Hints is updated when the batch closes
	written  Counters // as last put into a batch
	dirty    bool
	staged   uint64  // records staged since the process started
	rehinted bool    // the hint lines changed in this step
	actors   []actor // they mint this store's dots in the partition
	stoodIn  bool    // minted as a fallback since the actors were drawn (E1b)
	trees    []treeOf

	scrubbedIn uint64 // epoch in which the last complete scrub began

	purge  *hashring.Purge // the purge state that clock was computed from
	clock  version.Vector
	rounds purgePart

	leftovers leftovers
}

// actor is an identity under which a store mints dots in a partition (E1). A write's reply carries the
// client's context plus the new dot, and that version vector must not cover anything the client has not
// seen. The write therefore needs an actor whose dots in the object the client has all seen. Most keys
// only use the first actor; exactActors limits the rest.
type actor struct {
	name   version.Actor
	minted uint64 // counter of the newest dot, over all keys of the partition
}

// part returns a partition's state, loading its counters on first use.
func (c *Core) part(id uint32) *part {
	p := c.parts[id]
	if p == nil {
		p = &part{id: id}
		counters, err := c.eng.Counters(id)
		assert.That(err == nil, "D4", "counters of partition %d: %v", id, err)
		p.counters, p.written = counters, counters
		for _, l := range counters.Hints {
			if l.Hints > 0 && l.OldestMS == 0 { // written by an older build
				l.OldestMS = c.now.ClusterMS
			}
			c.book.Restore(id, l)
		}
		c.parts[id] = p
	}
	return p
}

// forgetActors makes later writes use new actors. Every start does the same, since a crash may lose dots
// that other stores have seen (E1). So does a fallback that hands off what it minted (E1b).
func (p *part) forgetActors() { p.actors, p.stoodIn = p.actors[:0], false }

// exactActors limits the actors created only to keep contexts exact. Only writes with old contexts need
// more than one, and each may add 16 bytes to the contexts of such keys.
const exactActors = 8

// maxActors limits all actors of a partition. A new one replaces the oldest.
const maxActors = 64

// mint returns the next dot for a key, given its local object and what the client has seen. Once
// exactActors are in use, it settles for an actor that has no surviving sibling. The client's next write
// then still removes nothing unseen. But its context may cover a value that was replaced by an unseen one,
// which weakens the session guarantee.
func (c *Core) mint(p *part, local *version.Object, seen version.Vector) version.Dot {
	for i := range p.actors {
		if a := &p.actors[i]; !a.free(local, seen) {
			continue
		} else if local == nil || seen.Get(a.name) >= local.Context.Get(a.name) || plant.Is(plant.OneActor) {
			return a.mint(local)
		}
	}
	for i := range p.actors {
		if a := &p.actors[i]; len(p.actors) >= exactActors && a.free(local, seen) && !survives(local, seen, a.name) {
			return a.mint(local)
		}
	}
	if len(p.actors) == maxActors {
		p.actors = slices.Delete(p.actors, 0, 1)
	}
	p.actors = append(p.actors, actor{name: version.Actor(c.cfg.Rand.Uint64() | 1)})
	if plant.Is(plant.ActorSurvivesCrash) {
		p.actors[len(p.actors)-1].name = version.Actor(binary.BigEndian.Uint64(c.cfg.Self[:])) + version.Actor(len(p.actors))
	}
	return p.actors[len(p.actors)-1].mint(local)
}

// free reports whether no context covers the actor's next dot. A forged context may cover dots that are
// not minted yet, and a value with such a dot would look overwritten.
func (a *actor) free(local *version.Object, seen version.Vector) bool {
	next := a.minted + 1
	return seen.Get(a.name) < next && (local == nil || local.Context.Get(a.name) < next) || plant.Is(plant.ActorSurvivesCrash)
}

// survives reports whether a sibling minted by a would survive a write with context seen.
func survives(local *version.Object, seen version.Vector, a version.Actor) bool {
	if local == nil {
		return false
	}
	for i := range local.Siblings {
		if d := local.Siblings[i].Dot; d.Actor == a && !seen.Covers(d) {
			return true
		}
	}
	return false
}

func (a *actor) mint(local *version.Object) version.Dot {
	if plant.Is(plant.ActorSurvivesCrash) && local != nil {
		a.minted = max(a.minted, local.Context.Get(a.name))
	}
	a.minted++
	if local != nil {
		known := local.Context.Get(a.name)
		if known >= a.minted {
			assert.Fail("E1", "an actor about to mint %d meets its own %d", a.minted, known)
		}
	}
	return version.Dot{Actor: a.name, Counter: a.minted}
}

func (p *part) countRecord(o *version.Object, sign int64) { p.counters.count(o, sign) }

// count adds a record to the counters, or subtracts it if sign is -1.
func (c *Counters) count(o *version.Object, sign int64) {
	if o == nil {
		return
	}
	add(&c.Bytes, sign*int64(o.Size()))
	live, expiring := false, false
	for i := range o.Siblings {
		s := &o.Siblings[i]
		live = live || !s.Tombstone
		expiring = expiring || !s.Tombstone && s.ExpiryMS != 0
	}
	if expiring {
		add(&c.Expiring, sign)
	}
	switch {
	case live:
		add(&c.Keys, sign)
	case sign < 0 && plant.Is(plant.CountersDrift):
	default:
		add(&c.Tombstones, sign)
	}
}

func add(n *uint64, d int64) {
	if d < 0 && *n < uint64(-d) {
		assert.Fail("D5", "a counter of %d cannot lose %d", *n, -d)
	}
	*n += uint64(d)
}
