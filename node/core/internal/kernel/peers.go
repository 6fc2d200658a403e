package kernel

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
)

// SuspectFor is how long a suspicion lasts.
const SuspectFor = time.Second

// Peers guesses which stores will answer soon. The guess decides whom to ask first and when to use
// a fallback, never which answers count. A store is in one of three states:
//
//	reachable   no sign of trouble
//	late        it was slow to answer, but is connected and alive according to gossip
//	gone        its connection failed, or it is dead according to gossip
//
// CPU starvation or a long disk queue can make several stores on one machine late at once, so lateness is
// no reason to refuse a request. A request that needs late stores for its quorum becomes *patient*: it
// asks them too and waits until its deadline. Always asking them would be simpler, but a hung store would
// then keep every write open until gossip declared it dead.
type Peers struct {
	k        *Kernel
	view     *step.View // nil until gossip has sent one
	suspects map[hashring.SID]suspicion
}

// suspicion lasts until it expires or a message from the store arrives.
type suspicion struct {
	until time.Duration
	lost  bool // the connection failed; otherwise the store is only late
}

// SetView replaces gossip's view of which stores are alive.
func (c Control) SetView(v *step.View) { c.k.Peers.view = v }

// MarkGone briefly marks a store as gone, after its connection failed.
func (c Control) MarkGone(s hashring.SID) { c.k.Peers.suspect(s, true) }

// MarkHeard ends the suspicion of a store that has sent a message, or is connected again.
func (c Control) MarkHeard(s hashring.SID) { delete(c.k.Peers.suspects, s) }

// Suspect briefly marks a store as late.
func (p *Peers) Suspect(s hashring.SID) { p.suspect(s, p.suspects[s].lost) }

func (p *Peers) suspect(s hashring.SID, lost bool) {
	p.suspects[s] = suspicion{until: p.k.now.Mono + SuspectFor, lost: lost}
	p.k.stats.Suspicions++
}

// AnySuspected reports whether some store may be late. If not, callers can skip asking about each.
func (p *Peers) AnySuspected() bool { return len(p.suspects) > 0 }

// Reachable reports whether a store is neither late nor gone.
func (p *Peers) Reachable(s hashring.SID) bool {
	if suspicion, ok := p.suspects[s]; ok && s != p.k.cfg.Self {
		if p.k.now.Mono < suspicion.until {
			return false
		}
		delete(p.suspects, s)
	}
	return p.Alive(s)
}

// NotGone reports whether a store is reachable or merely late.
func (p *Peers) NotGone(s hashring.SID) bool {
	if s == p.k.cfg.Self {
		return true
	}
	suspicion, suspected := p.suspects[s]
	lost := suspicion.lost || plant.Is(plant.LateIsGone)
	if suspected && lost && p.k.now.Mono < suspicion.until {
		return false
	}
	return p.Alive(s)
}

// IsLate reports whether a store was slow to answer, but is not gone.
func (p *Peers) IsLate(s hashring.SID) bool { return !p.Reachable(s) && p.NotGone(s) }

// Alive reports gossip's view of s. It ignores suspicions, which must not change a fill's source.
func (p *Peers) Alive(s hashring.SID) bool {
	if s == p.k.cfg.Self || p.view == nil {
		return true
	}
	alive, known := p.view.Alive[s]
	return alive || !known // try stores that gossip has not seen yet
}

// Pick returns the index of the first reachable store, or else of the first late one, or -1.
func (p *Peers) Pick(stores []hashring.SID) int {
	if i := slices.IndexFunc(stores, p.Reachable); i >= 0 {
		return i
	}
	return slices.IndexFunc(stores, p.NotGone)
}
