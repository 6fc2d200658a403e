//go:build !linux

package leveldisk

import (
	"io/fs"
	"os"

	"github.com/syndtr/goleveldb/leveldb/storage"
)

func allocated(fs.FileInfo) bool { return true }

// allocate allocates disk blocks for f.
func allocate(f *os.File, from, n int64) error { return fill(f, from, n) }

// claim does nothing: allocating beyond the end of a file is implemented only for Linux.
func claim(storage.Writer, int64, int64) bool { return false }

func unclaim(storage.Writer, int64) {}
