package core

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	notCounterDetail = "the key holds a value that is not a counter"
	overflowDetail   = "the counter would overflow 64 bits"
	stripedDetail    = "the key holds a striped counter, which can only be deleted, without a context or condition"
)

// purgeable reports whether an owner may drop a record (E5). A deleted counter stays until its claims no
// longer matter (E14b), which also gives increments that raced with the delete the time to meet it.
func (k *kernel) purgeable(p uint32, o *version.Object) bool {
	if !antientropy.Purgeable(o, k.purgeClock(p)) || k.awaitsRetries(p, o) {
		return false
	}
	state := o.Counter()
	return state == nil || max(state.Claims[0].UpToMS, o.MaxHLC().MS()) <= k.claimsPurged(p)
}

// claimsPurged returns the timestamp up to which a partition's claims may have been purged.
func (k *kernel) claimsPurged(p uint32) int64 {
	return k.ring.Purge(p).TimeMS - step.CounterKeptFor.Milliseconds()
}

// tooNew reports whether o must not be stored yet: this store's ring, and so the format of its directory,
// is from before counters.
func (k *kernel) tooNew(o *version.Object) bool {
	return k.ring.Feature < hashring.FeatureHot && o.Counter() != nil
}

// onCounter reports whether a write changes the key's counter, given the local object.
func onCounter(r *step.Request, local *version.Object) bool {
	return r.Op == protocol.OpIncrement || r.Op == opClaim || r.Op == protocol.OpDelete && (r.Context.Counter != nil || local.Counter() != nil)
}

// opClaim writes a claim up to the timestamp of the request's StrongID (E14b). It never leaves the shard.
const opClaim protocol.Op = 0xff
