package leveldisk

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/syndtr/goleveldb/leveldb/storage"

	"github.com/quoratedb/quorate/internal/testing/crashfs"
)

// Real journals are preallocated while open and trimmed when closed. A copy taken in between opens with
// all records.
func TestAheadOnDisk(t *testing.T) {
	dir, copied := t.TempDir(), t.TempDir()
	db, st, err := Open(dir, Options{Format: true, DB: small()})
	if err != nil {
		t.Fatal(err)
	}
	const n, size = 20, 100
	for i := range n {
		if err := db.Put(key(i), value(i, size), synced); err != nil {
			t.Fatal(err)
		}
	}
	journals, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil || len(journals) != 1 {
		t.Fatalf("got journals %v, %v; want exactly one", journals, err)
	}
	_, fills := any(journalFile{}).(aheadFile) // not on every system
	if length(t, journals[0]) >= aheadPieces*minPiece != fills {
		t.Fatalf("the journal has %d bytes", length(t, journals[0]))
	}
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if length(t, journals[0]) > n*(size+100) {
		t.Fatalf("the journal of a closed database has %d bytes", length(t, journals[0]))
	}
	if err := st.Close(); err != nil {
		t.Fatal(err)
	}
	db, st, err = Open(copied, Options{DB: small()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = db.Close(), st.Close() }()
	if got := present(t, db, n, size); got != n || len(st.Report().Cuts) != 0 {
		t.Fatalf("%d of %d records, %+v", got, n, st.Report())
	}
}

func length(t *testing.T, path string) int64 {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// Most syncs do not change the journal's length.
func TestAheadGrowsSeldom(t *testing.T) {
	d := crashfs.New(1).Dir("db")
	db, st, err := OpenOn(d, Options{Format: true, DB: Defaults()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	const n = 400
	grown, last := 0, -1
	for i := range n {
		if err := db.Put(key(i), value(i, 4000), synced); err != nil {
			t.Fatal(err)
		}
		name := newest(t, d, storage.TypeJournal)
		if now := d.Size(name); now != last {
			grown, last = grown+1, now
		}
	}
	if want := n*4000/(aheadPieces*minPiece) + 2; grown > want || st.Stats().Syncs < n {
		t.Fatalf("the journal grew %d times in %d syncs, %d at most were needed", grown, st.Stats().Syncs, want)
	}
}

// zeroWrites is a journal that notes the sizes of its writes of zeros.
type zeroWrites struct {
	aheadFile
	sizes []int
}

func (f *zeroWrites) WriteAt(p []byte, _ int64) (int, error) {
	f.sizes = append(f.sizes, len(p))
	return len(p), nil
}

// A lone client's write dirties one small page, and a busy journal needs no more calls for each sync than a quiet one.
func TestAheadFollowsTheSizeOfWrites(t *testing.T) {
	for write, piece := range map[int]int{250: 4 << 10, 3000: 8 << 10, 7000: 16 << 10, 15_000: 16 << 10} {
		file := &zeroWrites{}
		a := ahead{file: file}
		const writes = 2000
		for range writes {
			if err := a.wrote(write); err != nil || a.pos > a.end {
				t.Fatalf("writes of %d bytes: %v, with records up to %d and zeros up to %d", write, err, a.pos, a.end)
			}
		}
		if largest := slices.Max(file.sizes); largest != piece || len(file.sizes) > writes {
			t.Errorf("writes of %d bytes: %d pieces of up to %d bytes, want fewer than %d of %d", write, len(file.sizes), largest, writes, piece)
		}
	}
}

// The write that uses up the zeros is likely to be a large one. The small ones after it must not pay for that.
func TestAheadIgnoresOneLargeWrite(t *testing.T) {
	file := &zeroWrites{}
	a := ahead{file: file}
	for _, write := range append(slices.Repeat([]int{250}, 800), 70<<10) {
		if err := a.wrote(write); err != nil {
			t.Fatal(err)
		}
	}
	if largest := slices.Max(file.sizes); largest != minPiece || len(file.sizes) < 2*aheadPieces {
		t.Errorf("%d pieces of up to %d bytes, want two rounds of %d bytes", len(file.sizes), largest, minPiece)
	}
}

// noZeros is a journal that takes records and fails to take zeros.
type noZeros struct {
	aheadFile
	err error
}

func (f noZeros) WriteAt([]byte, int64) (int, error) { return 0, f.err }

// A full disk or quota during preallocation does not fail the write.
func TestAheadWithoutSpace(t *testing.T) {
	for _, err := range []error{syscall.ENOSPC, syscall.EDQUOT} {
		a := ahead{file: noZeros{err: err}}
		if got := a.wrote(100); got != nil {
			t.Errorf("got %v, want no error when filling ahead fails with %v", got, err)
		}
	}
	a := ahead{file: noZeros{err: syscall.EIO}}
	if got := a.wrote(100); !errors.Is(got, syscall.EIO) {
		t.Errorf("got %v, want the disk's EIO", got)
	}
}
