package store

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
)

// MaxStarts bounds the starts that an identity remembers (D6). Starts before a registered one are
// forgotten, so a store reaches the limit only by starting this often without seeing a registration. It
// then reuses its newest nonce, because forgetting one that may be registered would lock it out.
const MaxStarts = 64

// Start is one start of a store. Its random nonce is durable before any peer sees it. A copy of the
// directory draws different nonces, however often it starts.
type Start struct {
	Boot  uint64 `json:"boot"`
	Nonce uint64 `json:"nonce"` // never 0
}

// Quarantine says that the store was rolled back or cloned (D6). Only an operator ends it (D7).
type Quarantine struct {
	Boot       uint64 `json:"boot"`       // this store's boot count at detection
	Registered uint64 `json:"registered"` // boot count of the other copy's registered start
}

// QuarantinedError refuses a quarantined store. Nothing was changed.
type QuarantinedError struct {
	Dir string
	SID hashring.SID
	Quarantine
}

func (e *QuarantinedError) Error() string {
	at := ""
	if e.Dir != "" {
		at = " in " + e.Dir
	}
	return fmt.Sprintf("store %v%s was rolled back or cloned and is quarantined: "+
		"it was at boot %d when the cluster had registered boot %d, "+
		"which did not come from this directory. It may lack writes that it acknowledged, so it serves nothing, "+
		"and restarting does not help. "+
		"Once its peers hold all the data, a new store replaces it automatically. "+
		"If the whole cluster was restored and the peers are waiting "+
		"as well, see `quorate ring recover`. If this is a copy of a store that runs elsewhere, remove it. "+
		"A copy of one node's disk is not a backup: use `quorate backup create` and `quorate backup restore`", e.SID,
		at, e.Boot, e.Registered)
}

// Nonce returns the current start's nonce, or 0 before Open.
func (id *Identity) Nonce() uint64 {
	if len(id.Starts) == 0 {
		return 0
	}
	return id.Starts[len(id.Starts)-1].Nonce
}

// Drew reports whether the current start drew its own nonce.
func (id *Identity) Drew() bool {
	return len(id.Starts) > 0 && id.Starts[len(id.Starts)-1].Boot == id.Boot
}

// Foreign reports whether the start registered in the ring came from another copy of the directory. The
// ring must be at least as new as the saved one, because earlier starts are forgotten. For a registration
// without a nonce, only the boot count is compared.
func (id *Identity) Foreign(boot, nonce uint64) bool {
	if boot > id.Boot {
		return true
	}
	return nonce != 0 && !slices.ContainsFunc(id.Starts, func(s Start) bool { return s.Nonce == nonce })
}

// count advances id to the next start. reg is the store's entry in the saved ring, or nil.
func (id *Identity) count(reg *hashring.Store) {
	id.Boot++
	starts := id.Starts
	if reg != nil {
		starts = since(starts, reg)
	}
	if len(starts) < MaxStarts {
		starts = append(slices.Clone(starts), Start{Boot: id.Boot, Nonce: drawNonce()})
	}
	id.Starts = starts
}

// since returns the starts that may still appear as registered, given that reg has.
func since(starts []Start, reg *hashring.Store) []Start {
	if reg.Nonce != 0 {
		i := slices.IndexFunc(starts, func(s Start) bool { return s.Nonce == reg.Nonce })
		return starts[max(i, 0):]
	}
	i := slices.IndexFunc(starts, func(s Start) bool { return s.Boot >= reg.Boot })
	if i < 0 {
		i = len(starts)
	}
	return starts[i:]
}

func drawNonce() (n uint64) {
	for n == 0 {
		var b [8]byte
		_, _ = rand.Read(b[:]) // never fails
		n = binary.BigEndian.Uint64(b[:])
	}
	return n
}

// checkStarts returns why Starts is invalid, or "".
func (id *Identity) checkStarts() string {
	if len(id.Starts) > MaxStarts {
		return fmt.Sprintf("it remembers %d starts", len(id.Starts))
	}
	last := uint64(0)
	for _, s := range id.Starts {
		if s.Nonce == 0 || s.Boot <= last || s.Boot > id.Boot {
			return fmt.Sprintf("start %d is out of order", s.Boot)
		}
		last = s.Boot
	}
	return ""
}

// savedRegistration returns the store's entry in the saved ring, or nil. It leaves reporting an unreadable
// ring to later readers.
func (s *Store) savedRegistration(sid hashring.SID) *hashring.Store {
	st, err := s.RingState()
	if err != nil || st == nil {
		return nil
	}
	if i, ok := slices.BinarySearchFunc(st.Stores, sid, func(st hashring.Store, sid hashring.SID) int { return st.SID.Compare(sid) }); ok {
		return &st.Stores[i]
	}
	return nil
}

// nextStart advances id without saving it. If the last process saw a foreign start but stopped before
// recording the quarantine, nextStart records it now.
func (s *Store) nextStart(id *Identity) error {
	reg := s.savedRegistration(id.SID)
	if reg == nil || !id.Foreign(reg.Boot, reg.Nonce) {
		id.count(reg)
		return nil
	}
	id.Quarantine = &Quarantine{Boot: id.Boot, Registered: reg.Boot}
	return errors.Join(id.quarantined(s.disk.Path()), saveIdentity(s.disk, *id))
}

func (id *Identity) quarantined(dir string) error {
	if id.Quarantine == nil {
		return nil
	}
	return &QuarantinedError{Dir: dir, SID: id.SID, Quarantine: *id.Quarantine}
}

// SetQuarantine durably blocks all later starts, because another copy's start is registered. It always
// returns a *QuarantinedError, joined with any error from writing the identity file.
func (s *Store) SetQuarantine(registered uint64) error {
	id := s.Identity()
	q := &Quarantine{Boot: id.Boot, Registered: registered}
	err := s.changeIdentity(func(i *Identity) error {
		if i.Quarantine == nil {
			i.Quarantine = q
		}
		return nil
	})
	return errors.Join(&QuarantinedError{Dir: s.disk.Path(), SID: id.SID, Quarantine: *q}, err)
}
