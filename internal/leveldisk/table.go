package leveldisk

import (
	"bufio"
	"time"
)

const (
	// tableBuffer saves system calls: goleveldb writes a table block by block.
	tableBuffer = 128 << 10
	// writebackBytes are handed to the disk at a time. Clients' syncs would queue behind a whole table.
	writebackBytes = 512 << 10
	// yieldingPiece is the work between two pauses while Options.Yielding holds.
	yieldingPiece = 500 * time.Microsecond
)

// Appendix is made from a table as it is written, and follows it in its file. goleveldb takes the size of a table from
// the manifest, and so never reads what comes after.
type Appendix interface {
	// Add receives the table in the pieces that goleveldb writes. It must not keep them.
	Add(piece []byte)
	// Finish is called after the last piece, and returns the bytes to append.
	Finish() []byte
}

// tableWriter buffers and paces the writes of one table.
type tableWriter struct {
	file     *writer
	buffer   *bufio.Writer
	since    time.Time // of the last pause
	appendix Appendix  // or nil
	sample   sample
	onItsWay int64 // bytes that the disk has been asked to write
}

func newTableWriter(file *writer) *tableWriter {
	w := &tableWriter{file: file, buffer: bufio.NewWriterSize(file, tableBuffer), since: time.Now()}
	if file.s.appendix != nil {
		w.appendix = file.s.appendix()
	}
	return w
}

func (w *tableWriter) Write(p []byte) (int, error) {
	if pace := w.file.s.pace; pace != nil && w.pieceEnds(len(p)) {
		pace(time.Since(w.since))
		w.since = time.Now()
	}
	if w.appendix != nil {
		w.appendix.Add(p)
	}
	w.sample.add(p)
	if waiting := w.file.ahead.pos - w.onItsWay; waiting >= writebackBytes {
		beginWriteback(w.file.Writer, w.onItsWay, waiting)
		w.onItsWay += waiting
	}
	return w.buffer.Write(p)
}

// pieceEnds reports whether a pause is due before the next n bytes.
func (w *tableWriter) pieceEnds(n int) bool {
	if n > w.buffer.Available() {
		return true
	}
	yielding := w.file.s.yielding
	return yielding != nil && yielding() && time.Since(w.since) >= yieldingPiece
}

// Sync ends the table: goleveldb calls it once.
func (w *tableWriter) Sync() error {
	w.file.s.compression.follow(&w.sample)
	if w.appendix != nil {
		if _, err := w.buffer.Write(w.appendix.Finish()); err != nil {
			return err
		}
	}
	if err := w.buffer.Flush(); err != nil {
		return err
	}
	return w.file.Sync()
}

// Close drops what is buffered: a table that was not synced is being discarded.
func (w *tableWriter) Close() error { return w.file.Close() }
