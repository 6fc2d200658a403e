package core

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// A coordinator guesses which stores will answer soon. The guess decides whom to ask first and when to use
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

// suspicion lasts until it expires or a message from the store arrives.
type suspicion struct {
	until time.Duration
	lost  bool // the connection failed; otherwise the store is only late
}

// suspect briefly marks a store as late.
func (k *kernel) suspect(s hashring.SID) {
	k.suspects[s] = suspicion{k.now.Mono + suspectFor, k.suspects[s].lost}
	k.stats.Suspicions++
}

// markGone briefly marks a store as gone, after its connection failed.
func (k *kernel) markGone(s hashring.SID) {
	k.suspects[s] = suspicion{k.now.Mono + suspectFor, true}
	k.stats.Suspicions++
}

// reachable reports whether a store is neither late nor gone.
func (k *kernel) reachable(s hashring.SID) bool {
	if u, ok := k.suspects[s]; ok && s != k.cfg.Self {
		if k.now.Mono < u.until {
			return false
		}
		delete(k.suspects, s)
	}
	return k.notGone(s)
}

// notGone reports whether a store is reachable or merely late.
func (k *kernel) notGone(s hashring.SID) bool {
	if s == k.cfg.Self {
		return true
	}
	if u, ok := k.suspects[s]; ok && k.now.Mono < u.until && (u.lost || plant.Is(plant.LateIsGone)) {
		return false
	}
	if k.view == nil {
		return true
	}
	alive, known := k.view.Alive[s]
	return alive || !known // try stores that gossip has not seen yet
}

func (k *kernel) isLate(s hashring.SID) bool { return !k.reachable(s) && k.notGone(s) }

// alive reports gossip's view of s. It ignores suspicions, which must not change a fill's source.
func (k *kernel) alive(s hashring.SID) bool {
	if s == k.cfg.Self || k.view == nil {
		return true
	}
	up, known := k.view.Alive[s]
	return up || !known
}
