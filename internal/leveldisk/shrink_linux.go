package leveldisk

import (
	"os"
	"path/filepath"
	"syscall"

	"github.com/syndtr/goleveldb/leveldb/storage"
)

// Remove unlinks a file immediately. The shrinker frees the space of a large one.
func (d dirBase) Remove(fd storage.FileDesc) error {
	f, err := os.OpenFile(filepath.Join(d.dir, fd.String()), os.O_WRONLY, 0)
	if err != nil {
		return d.Storage.Remove(fd)
	}
	err = d.Storage.Remove(fd)
	// A file that still has a name, as in a backup made of hard links, must keep its content.
	if info, _ := f.Stat(); info != nil && info.Sys().(*syscall.Stat_t).Nlink == 0 && info.Size() > shrinkStep {
		d.shrinker.free(f, info.Size())
	} else {
		_ = f.Close() // nothing was written
	}
	return err
}
