package leveldisk

import (
	"bytes"
	"errors"
	"io"

	"github.com/syndtr/goleveldb/leveldb/storage"
)

// scannedJournals is a Base that keeps the journals which it has opened in memory. They are most of what a start reads,
// and goleveldb replays them right after the scan. There are two at most, each about as large as a memtable.
type scannedJournals struct {
	Base
	contents map[storage.FileDesc][]byte
}

func (j scannedJournals) Open(fd storage.FileDesc) (storage.Reader, error) {
	file, err := j.Base.Open(fd)
	if err != nil || fd.Type != storage.TypeJournal {
		return file, err
	}
	content, err := readWhole(file)
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, err
	}
	j.contents[fd] = content
	return memoryFile{bytes.NewReader(content)}, nil
}

func readWhole(file storage.Reader) ([]byte, error) {
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	content := make([]byte, size)
	_, err = io.ReadFull(io.NewSectionReader(file, 0, size), content)
	return content, err
}

type memoryFile struct{ *bytes.Reader }

func (memoryFile) Close() error { return nil }

// Open opens a file. While the database is being opened, that is the scan's copy of a journal.
func (s *Storage) Open(fd storage.FileDesc) (storage.Reader, error) {
	if fd.Type == storage.TypeJournal && s.journals[fd] != nil {
		return memoryFile{bytes.NewReader(s.journals[fd])}, nil
	}
	return s.base.Open(fd)
}
