package leveldisk

import (
	"errors"
	"fmt"

	"github.com/syndtr/goleveldb/leveldb/journal"
	"github.com/syndtr/goleveldb/leveldb/storage"
)

// manifestWriter stands between goleveldb and its manifest. It reports each durable record, and replaces a manifest
// that is mostly obsolete by one that holds only the state.
//
// goleveldb can replace a manifest itself, but then forgets the journal and sequence numbers of the flush that it is
// committing, and may lose that flush at the next start. So it is never told: it goes on writing to what it takes for
// the same file, and each record is framed again for the real one.
type manifestWriter struct {
	s     *Storage
	state *manifest

	pending  []byte // the chunks of the record that goleveldb is writing
	received int64  // bytes before them in the file that goleveldb imagines

	file    *writer
	records *journal.Writer
	limit   int64 // the size at which file is replaced
}

func newManifestWriter(file *writer) *manifestWriter {
	return &manifestWriter{s: file.s, state: newManifest(), file: file, records: journal.NewWriter(file)}
}

func (w *manifestWriter) Write(p []byte) (int, error) {
	if err := w.s.ok(); err != nil {
		return 0, err
	}
	w.pending = append(w.pending, p...)
	return len(p), nil
}

// Sync commits one record: goleveldb syncs after each.
func (w *manifestWriter) Sync() error {
	if err := w.s.ok(); err != nil {
		return err
	}
	record, err := w.takeRecord()
	if err != nil {
		return w.s.fail("write", w.file.fd, err)
	}
	change, err := w.state.apply(record)
	if err != nil {
		return w.s.fail("write", w.file.fd, err)
	}
	if err := w.commit(record); err != nil {
		return err
	}
	if w.s.onChange != nil {
		w.s.onChange(change)
	}
	// A new manifest takes the number of the journal in use, since goleveldb gives only higher ones to later manifests.
	numberIsFree := w.state.journal > w.file.fd.Num
	if w.records.Size() > w.limit && numberIsFree {
		return w.replace(storage.FileDesc{Type: storage.TypeManifest, Num: w.state.journal})
	}
	return nil
}

// takeRecord joins the pending chunks.
func (w *manifestWriter) takeRecord() (record []byte, err error) {
	for len(w.pending) > 0 {
		n := blockSize - w.received%blockSize
		if isPadding := n < headerSize; !isPadding {
			c, why := parseChunk(w.pending)
			if why != "" {
				return nil, fmt.Errorf("%w: %s", errManifest, why)
			}
			record = append(record, c.payload...)
			n = c.size
		}
		w.pending = w.pending[min(n, int64(len(w.pending))):]
		w.received += n
	}
	w.pending = nil
	return record, nil
}

// commit makes a record durable. The first of a file holds the whole state, and so decides how large the file may get.
func (w *manifestWriter) commit(record []byte) error {
	if w.limit == 0 {
		w.limit = 2*int64(len(record)) + w.s.manifestSlack
	}
	out, err := w.records.Next()
	if err != nil {
		return err
	}
	if _, err := out.Write(record); err != nil {
		return err
	}
	if err := w.records.Flush(); err != nil {
		return err
	}
	return w.file.Sync()
}

// replace continues in a new file. Both files hold the same state when CURRENT changes, so a crash may leave either
// in force, and the next start removes the other.
func (w *manifestWriter) replace(fd storage.FileDesc) error {
	next, err := w.s.create(fd)
	if err != nil {
		return err
	}
	old := w.file
	w.file = next
	w.records = journal.NewWriter(next)
	w.limit = 0
	if err := errors.Join(w.commit(w.state.snapshot()), old.Close()); err != nil {
		return w.s.fail("replace", old.fd, err)
	}
	if err := w.s.SetMeta(fd); err != nil {
		return err
	}
	return w.s.Remove(old.fd)
}

func (w *manifestWriter) Close() error { return w.file.Close() }
