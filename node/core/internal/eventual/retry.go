package eventual

import (
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// Retries in eventual buckets (E16, E16b). A coordinator that holds or remembers an earlier attempt of a
// write mints nothing. It replicates its object as it is, because the first attempt, or what has replaced
// it, may not have reached W stores yet.

// retryUntilMS returns Sibling.RetryUntilMS for a write that is minted now.
func (c *Requests) retryUntilMS(r *step.Request) int64 {
	if !r.Idempotent {
		return 0
	}
	return c.Now().Cluster.LatestMS + c.Config().RetryWindow.Milliseconds()
}

// mergeEarlier gives an owner the object in which the read of a delete has found an earlier attempt.
func (c *Requests) mergeEarlier(pl *plan, r *step.Request) (ok bool) {
	_, why := c.Records.Merge(pl.partition, pl.bucket, r.Key, pl.hash, r.Earlier)
	return why == quorum.ReasonNone || why == quorum.ReasonCorrupt // the caller's own read reports that
}

// retryReply returns the object and the context for the reply to a retry, whose first attempt has dot first.
// Both stand for that attempt: the client has seen nothing that was written since.
func retryReply(pl *plan, r *step.Request, local *version.Object, first version.Dot) (*version.Object, version.Context) {
	context := contextOf(pl, local.MaxHLC(), nil)
	own := local.Sibling(first)
	if own != nil {
		context.HLC = own.HLC
	}
	liveCounter := own != nil && own.Counter != nil && !own.Tombstone
	switch {
	case r.HasContext && !r.ReadFirst: // a retried delete may have read more than its first attempt deleted
		context.Seen = r.Context.Seen
		context.Counter = r.Context.Counter.Deletion()
	case own != nil && len(local.Siblings) == 1 && !liveCounter, plant.Is(plant.ResentContext):
		context.Seen = local.Context
		context.Counter = local.Counter()
	}
	// A dot also covers its actor's earlier ones. Only the writes of a counter leave such siblings alive.
	coversUnseen := func(s version.Sibling) bool {
		return s.Dot.Actor == first.Actor && s.Dot.Counter < first.Counter && !context.Seen.Covers(s.Dot)
	}
	if !liveCounter && !slices.ContainsFunc(local.Siblings, coversUnseen) {
		context.Seen = context.Seen.With(first)
	}
	if own != nil {
		return local.Brief(), context
	}
	// The ETag of the current object would tell the client that its own value is still the current one.
	return &version.Object{Context: context.Seen.With(first), Siblings: []version.Sibling{{Dot: first}}}, context
}

// earlierAttempt returns the dot of an earlier attempt of r, if local or the read of a delete shows one.
func earlierAttempt(r *step.Request, local *version.Object) (d version.Dot, found bool) {
	if r.Restore != nil || plant.Is(plant.ResentMintedAgain) {
		return version.Dot{}, false
	}
	d, found = local.Attempt(r.ID)
	if !found {
		return r.Earlier.Attempt(r.ID)
	}
	return d, true
}
