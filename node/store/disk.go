package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gofrs/flock"

	"github.com/quoratedb/quorate/internal/atomicfile"
	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
)

// Disk is a locked data directory. Tests substitute one that simulates power loss.
type Disk interface {
	Path() string
	// Empty reports whether the directory is unused. If not, what names one of its entries.
	Empty() (empty bool, what string, err error)
	ReadFile(name string) ([]byte, error)
	// ReplaceFile atomically replaces name with a synced file. The change is durable after SyncDir.
	ReplaceFile(name string, b []byte) error
	SyncDir() error
	// Database opens the directories of goleveldb and the log, creating them if create is set.
	Database(create bool) (tree, log leveldisk.Base, err error)
	// History opens the directory of the history of changes, which is in that of the database. It creates a missing one.
	History() (leveldisk.Base, error)
	DropDatabase() error
	// Spare returns the space reserved for a full disk, or nil.
	Spare() *Spare
	FreeBytes() (uint64, error)
	TotalBytes() (uint64, error)
	Close() error
}

const (
	identityName = "identity"
	databaseName = "data"
	historyName  = "history"
	lockName     = "lock"
	raftName     = "raft"  // the Raft log's directory
	spareName    = "spare" // see Spare
)

// Spare is a file that reserves space for use when the disk is full.
type Spare = leveldisk.Spare

type dirDisk struct {
	dir   string
	lock  *flock.Flock
	spare *Spare
}

// openDir creates dir if necessary and locks it.
func openDir(dir string) (*dirDisk, error) {
	if err := atomicfile.MkdirAll(dir); err != nil {
		return nil, unwritable(dir, err)
	}
	d := &dirDisk{
		dir:   dir,
		lock:  flock.New(filepath.Join(dir, lockName), flock.SetPermissions(leveldisk.FileMode)),
		spare: leveldisk.OpenSpare(filepath.Join(dir, spareName)),
	}
	ok, err := d.lock.TryLock()
	if err != nil {
		return nil, unwritable(dir, err)
	}
	if !ok {
		return nil, fmt.Errorf("%w: another quorate process holds %s; stop it first, or give this node its own directory", ErrInUse, dir)
	}
	return d, nil
}

func unwritable(dir string, err error) error {
	return fmt.Errorf("%w: %s: %w; check its owner, mode and free space, or choose another data directory", ErrUnwritable, dir, err)
}

func (d *dirDisk) Path() string { return d.dir }

func (d *dirDisk) Empty() (bool, string, error) {
	entries, err := os.ReadDir(d.dir)
	if err != nil {
		return false, "", err
	}
	for _, e := range entries {
		if !harmless(e.Name()) {
			return false, e.Name(), nil
		}
	}
	return true, "", nil
}

// harmless reports whether a directory with only this entry still counts as empty.
func harmless(name string) bool {
	switch name {
	case lockName, spareName, "lost+found":
		return true
	}
	setAside := strings.HasPrefix(name, asidePrefix)
	leftByCrash := strings.HasPrefix(name, "."+identityName) // the temporary file of the first write
	return setAside || leftByCrash
}

func (d *dirDisk) ReadFile(name string) ([]byte, error) {
	return os.ReadFile(filepath.Join(d.dir, name))
}

func (d *dirDisk) ReplaceFile(name string, b []byte) error {
	if err := d.spare.Try(func() error { return atomicfile.Write(filepath.Join(d.dir, name), b) }); err != nil {
		return unwritable(d.dir, err)
	}
	return nil
}

func (d *dirDisk) SyncDir() error { return atomicfile.SyncDir(d.dir) }

func (d *dirDisk) Database(create bool) (tree, log leveldisk.Base, err error) {
	tree, err = leveldisk.OpenDir(filepath.Join(d.dir, databaseName), create)
	if err != nil {
		return nil, nil, err
	}
	// A missing log is created empty, so that the database reports its lost segments as damage.
	if err = d.spare.Try(func() (err error) {
		log, err = leveldisk.OpenDir(filepath.Join(d.dir, databaseName, logdb.SegmentsDir), true)
		return err
	}); err != nil {
		return nil, nil, errors.Join(err, tree.Close())
	}
	return tree, log, nil
}

func (d *dirDisk) History() (dir leveldisk.Base, err error) {
	err = d.spare.Try(func() (err error) {
		dir, err = leveldisk.OpenDir(filepath.Join(d.dir, databaseName, historyName), true)
		return err
	})
	return dir, err
}

func (d *dirDisk) DropDatabase() error {
	return errors.Join(os.RemoveAll(filepath.Join(d.dir, databaseName)), d.SyncDir())
}

func (d *dirDisk) Spare() *Spare { return d.spare }

func (d *dirDisk) FreeBytes() (uint64, error) { return freeBytes(d.dir) }

func (d *dirDisk) TotalBytes() (uint64, error) { return totalBytes(d.dir) }

// Close unlocks. The lock file stays: removing it would let two processes lock two files.
func (d *dirDisk) Close() error { return d.lock.Unlock() }

// otherFiles is for journals, logs and sockets.
const otherFiles = 256

func enoughFiles(limit uint64, need int) error {
	if limit >= uint64(need) {
		return nil
	}
	return fmt.Errorf("%w: the limit is %d and quorate needs %d; raise it (ulimit -n %d, or LimitNOFILE= in the service file)",
		ErrTooFewFiles, limit, need, need)
}

// loadIdentity reads the identity, or starts formatting an empty directory.
func loadIdentity(d Disk) (Identity, error) {
	b, err := d.ReadFile(identityName)
	if err == nil {
		id, err := DecodeIdentity(b)
		var damaged *DamagedError
		switch {
		case errors.As(err, &damaged):
			damaged.Dir = d.Path()
		case err != nil:
			return id, fmt.Errorf("%s: %w", d.Path(), err)
		default:
			err = id.marked(d.Path())
		}
		return id, err
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return Identity{}, unwritable(d.Path(), err)
	}
	empty, what, err := d.Empty()
	switch {
	case err != nil:
		return Identity{}, unwritable(d.Path(), err)
	case empty:
		id := Identity{SID: newSID(), formatting: true}
		return id, saveIdentity(d, id)
	case slices.Contains([]string{databaseName, raftName}, what):
		return Identity{}, fmt.Errorf("%w: %s has %q but no %q; restore the missing file, "+
			"or move the directory away to start as a new store that the peers refill",
			ErrNoIdentity, d.Path(), what, identityName)
	}
	return Identity{}, fmt.Errorf("%w: %s contains %q; choose a dedicated directory", ErrForeign, d.Path(), what)
}

// saveIdentity writes the identity file durably.
func saveIdentity(d Disk, id Identity) error {
	b, err := EncodeIdentity(id)
	if err != nil {
		return err
	}
	if err := d.ReplaceFile(identityName, b); err != nil {
		return fmt.Errorf("write the identity file: %w", err)
	}
	if err := d.SyncDir(); err != nil {
		return fmt.Errorf("sync the directory of the identity file: %w", err)
	}
	return nil
}
