package kernel

import (
	"encoding/binary"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/version"
)

// exactActors limits the actors created only to keep contexts exact. Only writes with old contexts need
// more than one, and each may add 16 bytes to the contexts of such keys.
const exactActors = 8

// maxActors limits all actors of a partition. A new one replaces the oldest.
const maxActors = 64

// actor is an identity under which a store mints dots in a partition (E1). A write's reply carries the
// client's context plus the new dot, and that version vector must not cover anything the client has not
// seen. The write therefore needs an actor whose dots in the object the client has all seen. Most keys
// only use the first actor; exactActors limits the rest.
type actor struct {
	name   version.Actor
	minted uint64 // counter of the newest dot, over all keys of the partition
}

// Mint returns the next dot for a key, given its local object and what the client has seen. Once
// exactActors are in use, it settles for an actor that has no surviving sibling. The client's next write
// then still removes nothing unseen. But its context may cover a value that was replaced by an unseen one,
// which weakens the session guarantee.
func (p *Partition) Mint(local *version.Object, seen version.Vector) version.Dot {
	for i := range p.actors {
		a := &p.actors[i]
		if a.free(local, seen) && a.allSeen(local, seen) {
			return a.mint(local)
		}
	}
	if len(p.actors) >= exactActors {
		for i := range p.actors {
			a := &p.actors[i]
			if a.free(local, seen) && !a.survives(local, seen) {
				return a.mint(local)
			}
		}
	}
	return p.newActor().mint(local)
}

func (p *Partition) newActor() *actor {
	if len(p.actors) == maxActors {
		p.actors = slices.Delete(p.actors, 0, 1)
	}
	name := version.Actor(p.k.cfg.Rand.Uint64() | 1)
	if plant.Is(plant.ActorSurvivesCrash) {
		name = version.Actor(binary.BigEndian.Uint64(p.k.cfg.Self[:])) + version.Actor(len(p.actors)+1)
	}
	p.actors = append(p.actors, actor{name: name})
	return &p.actors[len(p.actors)-1]
}

// NextDot returns the dot that Mint will give to a write that has seen all of local, or the zero Dot if
// that takes a new actor.
func (p *Partition) NextDot(local *version.Object) version.Dot {
	for i := range p.actors {
		a := &p.actors[i]
		if a.free(local, nil) {
			return version.Dot{Actor: a.name, Counter: a.minted + 1}
		}
	}
	return version.Dot{}
}

// Minted returns the highest counter minted by each of the partition's actors, including staged writes.
func (p *Partition) Minted() (v version.Vector) {
	for _, a := range p.actors {
		if a.minted > 0 {
			v = append(v, version.Dot{Actor: a.name, Counter: a.minted})
		}
	}
	slices.SortFunc(v, version.Dot.Compare)
	return v
}

// MintedAsFallback records that some of the actors' dots are only in hints. The actors then end with the first hint
// that is dropped, and with the partition's stage (E1b).
func (p *Partition) MintedAsFallback() { p.wasFallback = true }

// ForgetActors makes later writes use new actors. That is needed whenever this store may no longer hold all that its
// actors have minted (E1). Every start does the same, since a crash may lose dots that other stores have seen.
func (p *Partition) ForgetActors() {
	p.actors = p.actors[:0]
	p.wasFallback = false
}

// renewActors discards actors where ownership has changed. A write must see every dot that its actor has
// minted for the key (E1). After a change, those dots may be in hints for a former owner, or this store
// may switch between records and hints and drop the old ones.
func (k *Kernel) renewActors(old *hashring.Ring) {
	for id := uint32(k.cfg.Shard); int(id) < len(old.Partitions); id += uint32(k.cfg.Shards) {
		p := k.loaded(id)
		if k.ring.Kept(id, old) || p == nil || len(p.actors) == 0 {
			continue
		}
		was, is := &old.Partitions[id], &k.ring.Partitions[id]
		if was.PlanEpoch() == is.PlanEpoch() {
			continue
		}
		placeChanged := slices.Index(was.Replicas, k.cfg.Self) != slices.Index(is.Replicas, k.cfg.Self)
		dropsRecords := (placeChanged || k.MustClear(id)) && !plant.Is(plant.LeaverKeepsActor)
		if p.wasFallback || dropsRecords {
			p.ForgetActors()
		}
	}
}

// free reports whether no context covers the actor's next dot. A forged context may cover dots that are
// not minted yet, and a value with such a dot would look overwritten.
func (a *actor) free(local *version.Object, seen version.Vector) bool {
	next := a.minted + 1
	covered := seen.Get(a.name) >= next || local != nil && local.Context.Get(a.name) >= next
	return !covered || plant.Is(plant.ActorSurvivesCrash)
}

// allSeen reports whether the client has seen every dot that the actor has in local.
func (a *actor) allSeen(local *version.Object, seen version.Vector) bool {
	return local == nil || seen.Get(a.name) >= local.Context.Get(a.name) || plant.Is(plant.OneActor)
}

// survives reports whether a sibling minted by the actor would survive a write with context seen.
func (a *actor) survives(local *version.Object, seen version.Vector) bool {
	if local == nil {
		return false
	}
	for i := range local.Siblings {
		dot := local.Siblings[i].Dot
		if dot.Actor == a.name && !seen.Covers(dot) {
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
