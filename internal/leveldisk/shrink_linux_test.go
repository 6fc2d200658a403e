package leveldisk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/syndtr/goleveldb/leveldb/storage"
)

func TestRemoveShrinksOnlyFilesWithoutOtherNames(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for linked, want := range map[bool]int64{false: shrinkStep, true: 3 * shrinkStep} {
		dir, fd := t.TempDir(), storage.FileDesc{Type: storage.TypeTable, Num: 1}
		base, err := OpenDir(dir, false)
		check(err)
		f, err := os.Create(filepath.Join(dir, fd.String()))
		check(err)
		check(f.Truncate(3 * shrinkStep))
		if linked {
			check(os.Link(f.Name(), filepath.Join(dir, "backup")))
		}
		check(base.Remove(fd))
		base.(dirBase).shrinker.running.Wait()
		info, err := f.Stat()
		check(errors.Join(err, f.Close(), base.Close()))
		if _, err := os.Stat(f.Name()); err == nil || info.Size() != want {
			t.Errorf("linked %v: %d bytes are left, want %d; its name: %v", linked, info.Size(), want, err)
		}
	}
}
