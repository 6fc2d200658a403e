package sim

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// longPause is longer than any timeout in the protocol.
const longPause = 27 * time.Second

// resumed updates the probes for a resumed process, which may wrongly believe it is a primary.
func (p *probes) resumed(n *node) {
	p.hitIf(n.w.now-n.stopped > longPause, pLongPause)
	if n.ring == nil {
		return
	}
	for i := range n.ring.Partitions {
		known, is := &n.ring.Partitions[i], &n.w.auth.state.Partitions[i]
		if known.Strong != nil && known.Primary == n.sid && is.Primary != n.sid {
			p.hit(pOldPrimary)
		}
	}
}

// manyPrimaries is the number of primaries on a crashing node that triggers pManyPrimaries.
const manyPrimaries = 3

// dies updates the probes for a crash: the partitions that n led, and its unsynced entries.
func (p *probes) dies(n *node) {
	led := 0
	for i := range n.w.auth.state.Partitions {
		if part := &n.w.auth.state.Partitions[i]; part.Strong != nil && part.Primary == n.sid {
			led++
		}
	}
	p.hitIf(led >= manyPrimaries, pManyPrimaries)
	for _, s := range n.shards {
		for _, b := range slices.Concat(s.inFlight, s.pending) {
			p.hitIf(slices.ContainsFunc(b.Strong, func(w step.StrongWrite) bool {
				return w.Kind == strong.PutEntry && n.w.auth.state.Partitions[w.Partition].Primary == n.sid
			}), pPrimaryLostEntries)
		}
	}
}

// comes updates the probes for an incoming message.
func (p *probes) comes(n *node, m step.Message) {
	for _, s := range step.StrongOf(m) {
		id := m.Head().Partition
		if m.Kind() == step.MsgBeats {
			id = s.Partition
		}
		r := n.eng.parts[id].strong
		p.hitIf(s.Kind == strong.MsgAppend && r != nil && s.Epoch < r.hard.Promised, pLateAppend)
		p.hitIf(s.History && len(s.Entries) > 0, pFromHistory)
	}
}

// named updates the probes for a new primary.
func (p *probes) named(w *World, old hashring.SID, c *hashring.StrongChange) {
	p.hit(pPrimaryMoved)
	if n := w.holder(c.Primary); n != nil {
		p.hitIf(n.eng.boots > 1, pRestartLeads)
	}
	if n := w.holder(old); n != nil {
		p.hitIf(n.up && n.disk.stalled > w.now, pStalledPrimary)
	}
}
