package core

import (
	"encoding/binary"
	"slices"

	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/version"
)

// exactActors limits the actors created only to keep contexts exact. Only writes with old contexts need
// more than one, and each may add 16 bytes to the contexts of such keys.
const exactActors = 8

// maxActors limits all actors of a partition. A new one replaces the oldest.
const maxActors = 64

// mint returns the next dot for a key, given its local object and what the client has seen. Once
// exactActors are in use, it settles for an actor that has no surviving sibling. The client's next write
// then still removes nothing unseen. But its context may cover a value that was replaced by an unseen one,
// which weakens the session guarantee.
func (c *requests) mint(p *part, local *version.Object, seen version.Vector) version.Dot {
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
