//go:build !linux

package leveldisk

import (
	"io/fs"
	"os"

	"github.com/syndtr/goleveldb/leveldb/storage"
)

func allocated(fs.FileInfo) bool { return true }

// allocate gives f real bytes.
func allocate(f *os.File, from, n int64) error { return fill(f, from, n) }

// claim takes nothing: only Linux sets space apart behind the end of a file.
func claim(storage.Writer, int64, int64) bool { return false }

func unclaim(storage.Writer, int64) {}
