package converge

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
)

// pausedAfter is the gap between two steps that shows a pause of the process. A shard steps at least once per
// tickEvery, and after a longer gap its peers may have closed their connections and written without it.
const pausedAfter = 2 * kernel.TickEvery

// Replayer catches up from the histories of other owners (E24).
type Replayer interface {
	// Pays reports whether p is large enough for that.
	Pays(p uint32) bool
	// Begin replays p from one of the owners, and then calls done, possibly at once.
	Begin(p uint32, owners []hashring.SID, done func())
}

// lagTracker knows in which eventual partitions this store is behind: it is a full owner, but has a reason to
// think that it lacks acknowledged writes (E18). Quorum reads tolerate that. A listing reads one replica, and
// an operator who waits for a node is about to stop the next, so both need to know.
//
// A store falls behind when it restarts, is paused, loses contact with a majority of the owners, or is told of a
// mark. It has caught up once it has compared the partition with every other full owner that is in contact.
// One comparison would not do, because that owner may have been away too.
//
// Waiting to be told would be simpler, since the other stores hold hints or marks for all that this one missed.
// But their notices take seconds to arrive, and no message says that there are none.
type lagTracker struct {
	*kernel.Kernel
	repair   *repairer
	replayer Replayer

	started bool
	// behind holds the partitions that must be compared, with the exchanges requested so far.
	behind map[uint32][]ticket
	// replays holds those of them that first catch up from a history (E24). It is true once that has begun.
	replays map[uint32]bool
	// disconnected holds the stores whose connection was lost and that have not been heard since.
	disconnected map[hashring.SID]bool
}

// isBehind reports whether this store may lack writes of p.
func (c *lagTracker) isBehind(p uint32) bool {
	_, behind := c.behind[p]
	return behind
}

// onRing begins the comparisons after a restart. At its first start a store has missed nothing: it either
// founds the cluster or is filled.
func (c *lagTracker) onRing() {
	if c.started || !c.repair.enabled {
		return
	}
	c.started = true
	if c.Config().Starts > 1 {
		c.fallBehindEverywhere()
	}
}

// pausedUntil reports whether the process was paused between its last step and now.
func (c *lagTracker) pausedUntil(now time.Duration) bool {
	return now-c.Mono() > pausedAfter && c.started
}

func (c *lagTracker) fallBehindEverywhere() {
	for _, p := range c.repair.owned {
		c.fallBehind(p.ID())
	}
}

// fallBehind voids the exchanges requested so far, which may have passed the keys that are now missing.
func (c *lagTracker) fallBehind(p uint32) {
	c.startOver(p)
	c.advance(p)
}

// startOver forgets how far p has caught up. A replay that is running goes on.
func (c *lagTracker) startOver(p uint32) {
	c.behind[p] = nil
	if _, known := c.replays[p]; !known && c.replayer.Pays(p) {
		c.replays[p] = false
	}
}

// replayed reports whether p needs no replay, or has had it. It begins one that is due.
func (c *lagTracker) replayed(p uint32) bool {
	begun, needed := c.replays[p]
	if needed && !begun {
		c.replays[p] = true
		all := c.Ring().Filled(p, len(c.Ring().Partitions[p].Replicas))
		owners := slices.DeleteFunc(slices.Clone(all), func(s hashring.SID) bool { return s == c.Self() || !c.inContact(s) })
		c.Near.Sort(owners)
		c.replayer.Begin(p, owners, func() {
			delete(c.replays, p)
			c.advance(p)
		})
	}
	return !needed
}

// awaitsReplay reports whether an exchange must wait, because a replay is about to do most of its work for less. While
// this store is cut off no replay begins, and it goes on comparing with the few that it reaches.
func (c *lagTracker) awaitsReplay(pair antientropy.Pair) bool {
	begun, needed := c.replays[pair.Partition]
	return begun || needed && !(c.cutOff(pair.Partition) && c.inContact(pair.Peer))
}

func (c *lagTracker) onDown(store hashring.SID) {
	if !c.disconnected[store] {
		c.disconnected[store] = true
		c.review()
	}
}

func (c *lagTracker) onHeard(store hashring.SID) {
	if len(c.disconnected) > 0 {
		delete(c.disconnected, store)
	}
}

// review finds the partitions in which this store is cut off, and advances those in which it is behind.
func (c *lagTracker) review() {
	if !c.started {
		return
	}
	someAway := slices.ContainsFunc(c.Ring().Stores, func(s hashring.Store) bool {
		return s.State != hashring.StoreRetired && !c.inContact(s.SID)
	})
	for _, p := range c.repair.owned {
		if someAway && c.cutOff(p.ID()) {
			c.startOver(p.ID())
		}
	}
	for _, p := range kernel.SortedKeys(c.behind) {
		c.advance(p)
	}
}

func (c *lagTracker) inContact(s hashring.SID) bool { return c.Peers.Alive(s) && !c.disconnected[s] }

// ownedWidths returns each n for which this store holds the buckets of p.
func (c *lagTracker) ownedWidths(p uint32) []int {
	return slices.DeleteFunc(c.Ring().Widths(p), func(n int) bool { return !c.Ring().Owns(p, n, c.Self()) })
}

// cutOff reports whether the owners that are out of contact could acknowledge a write among themselves.
func (c *lagTracker) cutOff(p uint32) bool {
	for _, n := range c.ownedWidths(p) {
		full := c.Ring().Filled(p, n)
		away := 0
		for _, s := range full {
			if !c.inContact(s) {
				away++
			}
		}
		if away >= hashring.Majority(len(full)) {
			return true
		}
	}
	return false
}

// advance requests the exchanges that p still needs, and forgets p once it has caught up.
func (c *lagTracker) advance(p uint32) {
	if !c.isBehind(p) {
		return
	}
	role, owns := c.Ring().Role(p, c.Self())
	if !owns || role != hashring.Filled { // its fill will bring everything
		delete(c.behind, p)
		if !c.replays[p] {
			delete(c.replays, p)
		}
		return
	}
	if !c.Confirmed() || c.cutOff(p) {
		c.startOver(p)
		return
	}
	if !c.replayed(p) {
		return
	}
	caughtUp := true
	for _, n := range c.ownedWidths(p) {
		if !c.compareWithOwners(p, n) {
			caughtUp = false
		}
	}
	if caughtUp {
		delete(c.behind, p)
	}
}

// compareWithOwners reports whether the buckets with n owners have been compared with all other full owners
// that are in contact. If there are others, one at least must be in contact.
func (c *lagTracker) compareWithOwners(p uint32, n int) bool {
	others := 0
	inContact := 0
	compared := 0
	for _, peer := range c.Ring().Filled(p, n) {
		if peer == c.Self() {
			continue
		}
		others++
		if !c.inContact(peer) {
			continue
		}
		inContact++
		if c.compare(antientropy.Pair{Partition: p, N: n, Peer: peer}) {
			compared++
		}
	}
	return others == 0 || inContact > 0 && compared == inContact
}

// compare reports whether the pair's exchange has run. It requests one if necessary.
func (c *lagTracker) compare(pair antientropy.Pair) bool {
	sched := c.repair.sched
	tickets := slices.DeleteFunc(c.behind[pair.Partition], func(t ticket) bool { return !sched.Stands(t.pair, t.id) })
	c.behind[pair.Partition] = tickets
	for _, t := range tickets {
		if t.pair == pair {
			return sched.Covered(pair, t.id)
		}
	}
	id, ok := sched.Want(c.Mono(), pair)
	if ok {
		c.behind[pair.Partition] = append(tickets, ticket{pair, id})
		c.repair.due = true
	}
	return false
}
