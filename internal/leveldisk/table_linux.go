package leveldisk

import (
	"io"

	"golang.org/x/sys/unix"
)

// beginWriteback has the operating system write a range of a file in the background. It must not wait for that: a call
// that waits also collects the file's write errors, which the final sync has to report (D4).
func beginWriteback(file io.Writer, offset, size int64) {
	if f, ok := file.(interface{ Fd() uintptr }); ok {
		_ = unix.SyncFileRange(int(f.Fd()), offset, size, unix.SYNC_FILE_RANGE_WRITE) // the sync does what this does not
	}
}
