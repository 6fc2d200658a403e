package store

import (
	"errors"
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/quorum/strong"
)

// A store that was rolled back (D6) is sound as far as it goes, and after a restore of a
// whole cluster it may be the newest copy of its data. Holdings says what there is, for the
// operator who decides (`quorate ring recover`), and TakeBack lets the store serve again once
// a ring has it registered for that.

// Holdings is what a store holds.
type Holdings struct {
	Ring  *hashring.State // the newest that it has saved; nil: none
	Keys  uint64          // of eventual buckets, deleted ones not counted
	Bytes uint64          // of their records
	Logs  map[uint32]core.StrongLog
}

// Holdings reads the database of a rolled-back store. Errors: *DamagedError, or what keeps it
// from being opened.
func (w *Wreck) Holdings() (h Holdings, err error) {
	err = w.database(func(s *Store) error {
		if h.Ring, err = s.RingState(); err != nil || h.Ring == nil {
			return err
		}
		h.Logs = map[uint32]core.StrongLog{}
		for p := range uint32(len(h.Ring.Partitions)) {
			if h.Ring.Partitions[p].Strong != nil {
				h.Logs[p] = s.LogEnd(p)
			}
		}
		h.Keys, h.Bytes, err = s.Size(len(h.Ring.Partitions))
		return err
	})
	return h, err
}

// Size counts the live keys of eventual buckets in so many partitions, and their bytes.
func (s *Store) Size(partitions int) (keys, bytes uint64, err error) {
	for p := range uint32(partitions) {
		c, err := s.Counters(p)
		if err != nil {
			return 0, 0, fmt.Errorf("counters of partition %d: %w", p, err)
		}
		keys, bytes = keys+c.Keys, bytes+c.Bytes
	}
	return keys, bytes, nil
}

// LogEnd is where the log of a strong partition ends on disk; not Full when it cannot be
// read. Only while no shard writes to it.
func (s *Store) LogEnd(p uint32) (end core.StrongLog) {
	if !s.inUse.enter() {
		return end
	}
	defer s.inUse.leave()
	hard, err := s.hard(p)
	if err != nil {
		return end
	}
	lg, err := s.logOf(p)
	if err != nil {
		return end
	}
	end.Full = true
	if hard != nil {
		end.Last, end.Commit = hard.Base, hard.Commit
	}
	if n := len(lg.places); n > 0 {
		end.Last = strong.Position{Epoch: lg.places[n-1].head.Epoch, Index: lg.first + uint64(n) - 1}
	}
	return end
}

// database opens the database of a rolled-back store for f, without counting a start.
func (w *Wreck) database(f func(*Store) error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.id.damaged(w.disk.Path()); err != nil {
		return err
	}
	s, id := newStore(w.disk, Options{}), w.id
	s.identity.Store(&id)
	if err := s.openDatabase(w.id, Options{}); err != nil {
		return err
	}
	err := s.checkOwner(w.id)
	if err == nil {
		err = s.loadLogs()
	}
	if err == nil {
		err = f(s)
	}
	return errors.Join(err, s.db.Close())
}

// TakenBack tells whether st, this store as a ring has it registered, lets the rolled-back
// store serve again: an operator has seen this very directory, after it was found out.
func (id *Identity) TakenBack(st *hashring.Store) bool {
	return id.Quarantine != nil && id.Damage == nil && st.State == hashring.StoreUp &&
		st.Boot > id.Quarantine.Registered && st.Nonce == hashring.TakenBack(id.Nonce())
}

// ErrNotTakenBack is a store that goes on waiting for what becomes of it.
var ErrNotTakenBack = errors.New("no ring has taken this store back")

// TakeBack ends the quarantine of a store that ring has taken back. The ring is saved first:
// the next start must not go by an older one.
func (w *Wreck) TakeBack(ring *hashring.State) error {
	next := w.Identity()
	st, ok := ring.Store(next.SID)
	if !ok || !next.TakenBack(st) {
		return ErrNotTakenBack
	}
	if err := w.database(func(s *Store) error {
		err := s.SaveRingState(ring)
		next.Format = s.Identity().Format // the ring may need a newer one
		return err
	}); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	next.Quarantine, next.Boot, next.Starts = nil, st.Boot, []Start{{Boot: st.Boot, Nonce: st.Nonce}}
	if err := saveIdentity(w.disk, next); err != nil {
		return err
	}
	w.id = next
	return nil
}
