package converge

import (
	"cmp"
	"maps"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
)

// agreement is what the exchanges that this store has led say about the histories of a pair (D14). With it, a reader of
// one history knows where to begin in the other.
type agreement struct {
	// sent is the end of this store's history when the last exchange began that ran to its end. The peer has the changes
	// before it, but for a few that were moving.
	sent step.HistoryPosition

	// The last complete exchange, in this epoch, has brought all changes up to theirs in the peer's history. What they
	// changed here is in this store's history up to the stamp ours.
	epoch  uint64
	theirs step.HistoryPosition
	ours   uint64
	// movingSince is since when exchanges have left keys that were being written; 0: the last one has not.
	movingSince time.Duration
}

// refreshAfter is how long busy keys may keep the exchanges of a watched partition from being complete.
const refreshAfter = 30 * time.Second

// noteAgreement records the result of an exchange, once that is durable.
func (c *repairer) noteAgreement(l *lead, result *antientropy.Result) {
	a := c.agreements[l.pair]
	if result.Reason == antientropy.ReasonNone {
		a.sent = l.ours
		a.movingSince = cmp.Or(a.movingSince, max(c.Mono(), 1))
		if result.Moving == 0 || result.Damaged > 0 {
			a.movingSince = 0
		}
	}
	if result.Complete || plant.Is(plant.WatchSpareTooNew) {
		a.epoch = l.epoch
		a.theirs = l.theirs
		a.ours = c.HistoryEnd().Stamp
	}
	c.agreements[l.pair] = a
}

// keepAgreements forgets the agreements of all but these pairs.
func (c *repairer) keepAgreements(pairs []antientropy.Pair) {
	kept := make(map[antientropy.Pair]bool, len(pairs))
	for _, pair := range pairs {
		kept[pair] = true
	}
	maps.DeleteFunc(c.agreements, func(pair antientropy.Pair, _ agreement) bool { return !kept[pair] }) // order-free: each by itself
}

// Received implements eventual.Convergence.
func (c *Converger) Received(p uint32, n int, peer hashring.SID) (theirs step.HistoryPosition, ours uint64) {
	a := c.repair.agreements[antientropy.Pair{Partition: p, N: n, Peer: peer}]
	if a.epoch != c.repair.Ring().Partitions[p].PlanEpoch() { // its tree may have had other buckets
		return step.HistoryPosition{}, 0
	}
	return a.theirs, a.ours
}

// Refresh implements eventual.Convergence. A routine exchange leaves a key alone while it is being written, so beside a hot
// key none is ever complete. A thorough one is.
func (c *Converger) Refresh(p uint32, n int, peer hashring.SID) {
	r, pair := c.repair, antientropy.Pair{Partition: p, N: n, Peer: peer}
	a := r.agreements[pair]
	if a.movingSince == 0 || r.Mono() < a.movingSince+refreshAfter {
		return
	}
	a.movingSince = 0
	r.agreements[pair] = a
	r.sched.Want(r.Mono(), pair)
	r.due = true
}

// Sent returns a position in this store's history up to which peer has nearly all its changes of p, or zero if no exchange
// since the start has shown that.
func (c *Converger) Sent(p uint32, peer hashring.SID) (oldest step.HistoryPosition) {
	for _, n := range c.repair.sharedWith(p, peer) {
		sent := c.repair.agreements[antientropy.Pair{Partition: p, N: n, Peer: peer}].sent
		if sent.Run != 0 && (oldest.Run == 0 || sent.Stamp < oldest.Stamp) {
			oldest = sent
		}
	}
	return oldest
}

// Sum returns a hash of the records of p that this store shares with peer. It is the same there if they have the same.
func (c *Converger) Sum(p uint32, peer hashring.SID) (sum uint64) {
	for _, n := range c.repair.sharedWith(p, peer) {
		if tree := c.repair.exchangeView(antientropy.Pair{Partition: p, N: n, Peer: peer}).Tree; tree != nil {
			sum += tree.Root().Sum
		}
	}
	return sum
}
