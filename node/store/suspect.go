package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/atomicfile"
)

// Damage records damage that the scan before opening would miss, such as a bad table. Open refuses a store
// whose identity has it (D4).
type Damage struct {
	File   string `json:"file"`
	Offset int64  `json:"offset"`
	Reason string `json:"reason"`
}

// Replaced describes the store that previously used this directory.
type Replaced struct {
	SID   hashring.SID `json:"sid"`
	Aside string       `json:"aside"` // the subdirectory that holds its files
}

// maxReason bounds the strings in a Damage, so that the identity file stays small.
const maxReason = 512

func (id *Identity) damaged(dir string) error {
	if id.Damage == nil {
		return nil
	}
	return &DamagedError{Dir: dir, File: id.Damage.File, Offset: id.Damage.Offset, Reason: id.Damage.Reason}
}

// marked returns the quarantine or damage recorded in the identity, or nil.
func (id *Identity) marked(dir string) error {
	if err := id.quarantined(dir); err != nil {
		return err
	}
	return id.damaged(dir)
}

func damageOf(d *DamagedError) *Damage {
	return &Damage{
		File:   d.File[:min(len(d.File), maxReason)],
		Offset: d.Offset,
		Reason: strings.ToValidUTF8(d.Reason[:min(len(d.Reason), maxReason)], "?"),
	}
}

// SetDamage durably blocks all later starts of the store.
func (s *Store) SetDamage(d *DamagedError) error {
	return s.changeIdentity(func(i *Identity) error {
		if i.Damage == nil {
			i.Damage = damageOf(d)
		}
		return nil
	})
}

// asidePrefix names the subdirectories of stores that were set aside. The program never deletes them, and
// a directory with nothing else counts as empty.
const asidePrefix = "set-aside-"

// Suspect is the locked directory of a store that is damaged (D4), rolled back or cloned (D6). It serves
// nothing and keeps its database closed. It has its identity, and holds in memory the ring state that it
// learns from peers.
type Suspect struct {
	disk *dirDisk

	mu   sync.Mutex
	id   Identity
	ring *hashring.State
}

// OpenSuspect locks the directory of a store that Open has refused. It fails if the identity file is
// unreadable or the store never joined a cluster.
func OpenSuspect(dir string) (*Suspect, error) {
	d, err := openDir(dir)
	if err != nil {
		return nil, err
	}
	b, err := d.ReadFile(identityName)
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	id, err := DecodeIdentity(b)
	if err == nil && (id.formatting || id.Cluster.IsZero()) {
		err = fmt.Errorf("store %v has not joined a cluster yet", id.SID)
	}
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return &Suspect{disk: d, id: id}, nil
}

// Identity returns the store's identity.
func (w *Suspect) Identity() Identity {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.id
}

var errSuspect = errors.New("this store must not serve: its identity cannot be changed")

// SetCluster always fails.
func (w *Suspect) SetCluster(hashring.ClusterID) error { return errSuspect }

// SetPromise always fails.
func (w *Suspect) SetPromise(Promise) error { return errSuspect }

// RingState returns the ring state that this process has learned, or nil.
func (w *Suspect) RingState() (*hashring.State, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ring, nil
}

// SaveRingState keeps st in memory only.
func (w *Suspect) SaveRingState(st *hashring.State) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ring = st
	return nil
}

// SaveRingChange is the same as SaveRingState.
func (w *Suspect) SaveRingChange(st *hashring.State, _ uint64, _ []byte) error {
	return w.SaveRingState(st)
}

// SetQuarantine returns a *QuarantinedError and writes nothing.
func (w *Suspect) SetQuarantine(registered uint64) error {
	id := w.Identity()
	return &QuarantinedError{Dir: w.disk.Path(), SID: id.SID, Quarantine: Quarantine{Boot: id.Boot, Registered: registered}}
}

// Spare returns the space reserved for a full disk.
func (w *Suspect) Spare() *Spare { return w.disk.spare }

// Close unlocks the directory.
func (w *Suspect) Close() error { return w.disk.Close() }

// SetAside moves the store's files to a subdirectory, returns its path, and writes the identity of a new
// store in the same cluster. It deletes nothing. Each step is durable before the next, and the old, marked
// identity stays until the last step, so a start after a crash resumes the work.
func (w *Suspect) SetAside(why error) (where string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	name := fmt.Sprintf("%s%s-%d", asidePrefix, w.id.SID.Short(), w.id.Boot)
	where = filepath.Join(w.disk.dir, name)
	if err := w.mark(why); err != nil {
		return "", err
	}
	if err := atomicfile.MkdirAll(where); err != nil {
		return "", unwritable(where, err)
	}
	b, err := EncodeIdentity(w.id)
	if err != nil {
		return "", err
	}
	if err := w.disk.spare.Try(func() error { return atomicfile.Write(filepath.Join(where, identityName), b) }); err != nil {
		return "", unwritable(where, err)
	}
	for _, part := range []string{databaseName, raftName} {
		if err := os.Rename(filepath.Join(w.disk.dir, part), filepath.Join(where, part)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", unwritable(where, err)
		}
	}
	if err := errors.Join(atomicfile.SyncDir(where), w.disk.SyncDir()); err != nil {
		return "", unwritable(where, err)
	}
	next := Identity{SID: newSID(), Cluster: w.id.Cluster, Replaces: &Replaced{SID: w.id.SID, Aside: name}, formatting: true}
	return where, saveIdentity(w.disk, next)
}

// mark records damage in the identity, so that no start opens a half-moved store after a crash.
func (w *Suspect) mark(why error) error {
	if w.id.marked("") != nil {
		return nil
	}
	var d *DamagedError
	if !errors.As(why, &d) {
		d = &DamagedError{Reason: why.Error()}
	}
	next := w.id
	next.Damage = damageOf(d)
	if err := saveIdentity(w.disk, next); err != nil {
		return err
	}
	w.id = next
	return nil
}
