package leveldisk

import (
	"testing"

	"github.com/syndtr/goleveldb/leveldb/storage"
)

// journalCounter counts the bytes that are read from journals.
type journalCounter struct {
	Base
	read int64
}

func (c *journalCounter) Open(fd storage.FileDesc) (storage.Reader, error) {
	file, err := c.Base.Open(fd)
	if err != nil || fd.Type != storage.TypeJournal {
		return file, err
	}
	return countedFile{file, &c.read}, nil
}

type countedFile struct {
	storage.Reader
	read *int64
}

func (f countedFile) Read(p []byte) (int, error) {
	n, err := f.Reader.Read(p)
	*f.read += int64(n)
	return n, err
}

func (f countedFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.Reader.ReadAt(p, offset)
	*f.read += int64(n)
	return n, err
}

func TestAStartReadsTheJournalOnce(t *testing.T) {
	const records, size = 100, 1000
	counter := &journalCounter{Base: machine(t, records, size, 1<<20).Dir("db")}
	db, files, err := OpenOn(counter, Options{DB: small()})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if got := present(t, db, records, size); got != records {
		t.Errorf("got %d records, want %d", got, records)
	}
	if want := files.Report().Bytes; counter.read != want {
		t.Errorf("read %d bytes of a journal that has %d", counter.read, want)
	}
}

// D4: goleveldb must not replay bytes that the cut has taken from the disk.
func TestTheCopyOfATornJournalIsCutToo(t *testing.T) {
	dir := machine(t, 6, 40, 64<<10).Dir("db")
	name := newest(t, dir, storage.TypeJournal)
	dir.Truncate(name, dir.Written(name)-3)
	files := &Storage{base: dir}
	if err := files.recover(); err != nil {
		t.Fatal(err)
	}
	cut := files.Report().Cuts[0]
	journal, err := files.Open(cut.File)
	if err != nil {
		t.Fatal(err)
	}
	defer journal.Close()
	content, err := readWhole(journal)
	if err != nil || int64(len(content)) != cut.To {
		t.Errorf("got %d bytes and error %v, want %d bytes", len(content), err, cut.To)
	}
}
