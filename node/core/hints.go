package core

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// onHint keeps an object for an owner that cannot be reached, and acks once it is synced.
func (c *requests) onHint(m *step.Message) {
	bucket, why := c.admit(m)
	var seq uint64
	if why == quorum.ReasonNone {
		seq, why = c.mergeHint(m.Partition, bucket, m.Key, m.Target, m.Object)
	}
	c.ack(m, seq, why)
}

// mergeHint joins an object into the hint kept for target. The generation changes
// with every rewrite, so that a hand-off drops only what it delivered (E3).
func (c *requests) mergeHint(p uint32, b *hashring.Bucket, key []byte, target hashring.SID, in *version.Object) (uint64, quorum.Reason) {
	if b.Mode == hashring.Strong && !plant.Is(plant.StrongTakesWrites) {
		c.stats.Strong.Refused++ // S15
		return 0, quorum.ReasonNotOwner
	}
	if why := c.checkCapacity(in); why != quorum.ReasonNone {
		return 0, why
	}
	switch c.hintIndex.Admit(uint64(in.Size())) {
	case antientropy.Refuse:
		c.stats.HintsRefused++
		c.markMissed(c.part(p), target)
		return 0, quorum.ReasonHintBudget
	case antientropy.KeepAndSweep:
		c.overBudget()
	}
	old, _, seq, err := c.hint(p, b.ID, key, target)
	if err != nil {
		return 0, quorum.ReasonCorrupt
	}
	merged := version.Join(old, in)
	if plant.Is(plant.HintReplaced) {
		merged = in
	}
	if b.Conflict == hashring.LWW {
		merged = c.reduce(merged)
	}
	merged = c.forgetOld(merged)
	if unchanged(old, merged) {
		return seq, quorum.ReasonNone
	}
	c.stats.HintsKept++
	return c.stageHint(c.part(p), step.HintWrite{p, b.ID, key, target, c.generation(), merged}, old), quorum.ReasonNone
}

// hintsOf returns the join of all hints that this store holds for a key.
func (c *requests) hintsOf(pl *plan, key []byte) (o *version.Object, seq uint64, err error) {
	c.part(pl.partition)
	for _, l := range c.hintIndex.Lines(pl.partition) { // including hints for replaced stores
		if l.Hints == 0 {
			continue
		}
		h, _, s, err := c.hint(pl.partition, pl.bucket.ID, key, l.Target)
		if err != nil {
			return nil, 0, err
		}
		o, seq = version.Join(o, h), max(seq, s)
	}
	if pl.bucket.Conflict == hashring.LWW {
		o = c.reduce(o)
	}
	return o, seq, nil
}
