package store

import (
	"errors"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// A rolled-back store (D6) is old but intact, and after a restore of the whole cluster it may be the
// newest copy of its data. Holdings describes it to the operator (`quorate ring recover`), and TakeBack
// returns it to service once a ring allows that.

// Holdings summarizes a store's contents.
type Holdings struct {
	Ring  *hashring.State // the newest saved ring, or nil
	Keys  uint64          // live keys of eventual buckets
	Bytes uint64          // size of their records
	Logs  map[uint32]step.StrongLog
}

// Holdings reads the database of a rolled-back store. It returns a *DamagedError or any error from opening
// the database.
func (w *Suspect) Holdings() (h Holdings, err error) {
	err = w.database(func(s *Store) error {
		h.Ring, err = s.RingState()
		if err != nil || h.Ring == nil {
			return err
		}
		h.Logs = map[uint32]step.StrongLog{}
		for p := range uint32(len(h.Ring.Partitions)) {
			if h.Ring.Partitions[p].Strong != nil {
				h.Logs[p] = s.LogEnd(p)
			}
		}
		if err := s.openTallies(Options{}); err != nil {
			return err
		}
		h.Keys, h.Bytes = s.Size(len(h.Ring.Partitions))
		return nil
	})
	return h, err
}

// Size counts the live keys of eventual buckets and their bytes, given the number of partitions.
func (s *Store) Size(partitions int) (keys, bytes uint64) {
	for p := range uint32(partitions) {
		for _, bucket := range s.Buckets(p) {
			keys += bucket.Keys
			bytes += bucket.Bytes
		}
	}
	return keys, bytes
}

// LogEnd returns where a strong partition's log ends on disk. LogIntact is false if the log is unreadable. No
// shard may be writing to it.
func (s *Store) LogEnd(p uint32) (end step.StrongLog) {
	if !s.inUse.enter() {
		return end
	}
	defer s.inUse.leave()
	hard, err := s.hard(p)
	if err != nil {
		return end
	}
	lg, err := s.logs.logOf(p)
	if err != nil {
		return end
	}
	end.LogIntact = true
	if hard != nil {
		end.Last, end.Commit = hard.Base, hard.Commit
	}
	if n := len(lg.locations); n > 0 {
		end.Last = strong.Position{Epoch: lg.locations[n-1].head.Epoch, Index: lg.first + uint64(n) - 1}
	}
	return end
}

// database opens the database of a rolled-back store for f, without counting a start.
func (w *Suspect) database(f func(*Store) error) error {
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
		err = s.logs.load(s, s.db)
	}
	if err == nil {
		err = f(s)
	}
	return errors.Join(err, s.db.Close(), s.history.close())
}

// TakenBack reports whether the registration st lets this rolled-back store serve again, which means that
// an operator approved this exact directory after it was quarantined.
func (id *Identity) TakenBack(st *hashring.Store) bool {
	return id.Quarantine != nil && id.Damage == nil && st.State == hashring.StoreUp &&
		st.Boot > id.Quarantine.Registered && st.Nonce == hashring.TakenBack(id.Nonce())
}

// ErrNotTakenBack means that the ring does not end the store's quarantine.
var ErrNotTakenBack = errors.New("no ring has taken this store back")

// TakeBack ends the quarantine of a store that ring has taken back. It saves the ring first, so that the
// next start cannot use an older one.
func (w *Suspect) TakeBack(ring *hashring.State) error {
	next := w.Identity()
	st, ok := ring.Store(next.SID)
	if !ok || !next.TakenBack(st) {
		return ErrNotTakenBack
	}
	if err := w.database(func(s *Store) error { return s.SaveRingState(ring) }); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	next.Quarantine = nil
	next.Boot = st.Boot
	next.Starts = []Start{{Boot: st.Boot, Nonce: st.Nonce}}
	if err := saveIdentity(w.disk, next); err != nil {
		return err
	}
	w.id = next
	return nil
}
