package store

import (
	"fmt"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/quorum/strong"
)

// enter locks the logs for this commit.
func (l *logs) enter(c *commit) {
	if !c.logs {
		l.turn.Lock()
		c.logs = true
	}
}

// leave unlocks the logs. After a failed write it marks them broken, since memory and disk differ.
func (l *logs) leave(c *commit, err error) {
	if !c.logs {
		return
	}
	if err != nil {
		l.mu.Lock()
		l.broken = fmt.Errorf("a write has failed: %w", err)
		l.mu.Unlock()
	}
	c.logs = false
	l.turn.Unlock()
}

// freshBytes returns the size of the packs that the batch will contain.
func (l *logs) freshBytes() (n int) {
	for _, k := range l.fresh {
		n += len(k.body)
	}
	return n
}

// closePacks rewrites cut and sparse packs, and adds the fresh ones to the batch.
func (l *logs) closePacks(c *commit) error {
	for len(l.cut) > 0 {
		k := l.cut[len(l.cut)-1]
		l.cut = l.cut[:len(l.cut)-1]
		if k.live == 0 {
			continue // already deleted, or about to be
		}
		if err := l.move(c, k); err != nil {
			return l.host.damagedRow("a pack of log entries", err)
		}
	}
	for n := 0; n < movesMax && l.needsCompaction(); n++ {
		if err := l.move(c, l.oldest); err != nil {
			l.host.ReportDamage(err) // continue without compacting packs until the store is replaced
			l.stuck = true
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range l.fresh {
		k.body = layout.EndSeal(k.body, 0)
		c.key = layout.AppendPackKey(c.key[:0], k.number)
		c.batch.Put(c.key, k.body)
		if k.live == 0 { // it is written only for the history, which takes its entries from there
			l.unlink(k)
			c.batch.Delete(c.key)
		}
	}
	l.open = nil
	return nil
}

// needsCompaction reports whether dead bytes exceed live bytes by more than the slack. Moving all packs
// then frees more than it copies, which bounds the amortized write amplification at two.
func (l *logs) needsCompaction() bool {
	return !l.stuck && l.bytes-l.live > l.live+l.slack && l.oldest.body == nil
}

// written records that the batch's packs are durable.
func (l *logs) written(c *commit) {
	if !c.logs {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range l.fresh {
		if cap(k.body) <= 2*packBytes {
			l.spare = append(l.spare, k.body)
		}
		k.body = nil
	}
	clear(l.fresh)
	l.fresh = l.fresh[:0]
}

// move copies a pack's live entries to the open pack and deletes it.
func (l *logs) move(c *commit, k *pack) error {
	row, err := k.body, error(nil)
	if row == nil {
		c.key = layout.AppendPackKey(c.key[:0], k.number)
		row, err = l.host.row(c.key)
		if err == nil {
			row, err = openPack(row, k.number)
		}
		if err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	err = eachFrame(row, func(p uint32, at, size int) error {
		b := row[at : at+size]
		e, err := wire.DecodeStrongEntry(b)
		if err != nil {
			return err
		}
		if lg := l.parts[p]; lg != nil && lg.isLive(e.Index, k, at) {
			l.count(location{pack: k, size: uint32(size)}, -1)
			to := l.add(p, lg, b, strong.HeaderOf(e))
			if lg.err == nil {
				lg.locations[e.Index-lg.first] = to
			}
		}
		return nil
	})
	if err == nil && k.live != 0 {
		err = fmt.Errorf("%w: pack %d lacks %d entries", step.ErrCorrupt, k.number, k.live)
	}
	if err == nil {
		l.remove(c, k)
	}
	return err
}
