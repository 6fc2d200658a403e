package leveldisk

import (
	"bufio"
	"time"
)

// tableBuffer saves system calls: goleveldb writes a table block by block.
const tableBuffer = 128 << 10

// tableWriter buffers and paces the writes of one table.
type tableWriter struct {
	file   *writer
	buffer *bufio.Writer
	since  time.Time // of the last pause
}

func newTableWriter(file *writer) *tableWriter {
	return &tableWriter{file, bufio.NewWriterSize(file, tableBuffer), time.Now()}
}

func (w *tableWriter) Write(p []byte) (int, error) {
	if pace := w.file.s.pace; pace != nil && w.pieceEnds(len(p)) {
		pace(time.Since(w.since))
		w.since = time.Now()
	}
	return w.buffer.Write(p)
}

// pieceEnds reports whether a pause is due before the next n bytes.
func (w *tableWriter) pieceEnds(n int) bool {
	if n > w.buffer.Available() {
		return true
	}
	yielding := w.file.s.yielding
	return yielding != nil && yielding() && time.Since(w.since) >= time.Millisecond
}

func (w *tableWriter) Sync() error {
	if err := w.buffer.Flush(); err != nil {
		return err
	}
	return w.file.Sync()
}

// Close drops what is buffered: a table that was not synced is being discarded.
func (w *tableWriter) Close() error { return w.file.Close() }
