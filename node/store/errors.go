package store

import (
	"errors"
	"fmt"
)

// Reasons for refusing a data directory. They are wrapped with the directory's name and advice.
var (
	ErrInUse       = errors.New("the data directory is in use")
	ErrOlderFormat = errors.New("this data directory was written by an older quorate")
	ErrNewerFormat = errors.New("this data directory was written by a newer quorate")
	ErrNoDatabase  = errors.New("the database is missing")
	ErrNoIdentity  = errors.New("the identity file is missing")
	ErrMismatch    = errors.New("identity mismatch")
	ErrForeign     = errors.New("the directory is not empty and not a data directory")
	ErrUnwritable  = errors.New("the data directory cannot be written")
	ErrTooFewFiles = errors.New("too few file descriptors")
	ErrClosed      = errors.New("the store is closed")
)

// DamagedError reports damage that a crash cannot explain (D4). Nothing was changed.
type DamagedError struct {
	Dir    string
	File   string // in Dir
	Offset int64  // of the first byte that cannot be trusted
	Reason string
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("the store in %s is damaged: %s at offset %d: %s; nothing was changed. "+
		"Once its peers hold all its data, the node sets the directory aside and starts as a new, empty store "+
		"that they refill; to do that by hand, move the directory away. "+
		"An old copy of the directory helps only if this was the only store: a cluster refuses it. "+
		"For backups, use `quorate backup create`",
		e.Dir, e.File, e.Offset, e.Reason)
}
