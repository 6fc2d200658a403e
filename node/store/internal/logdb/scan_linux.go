package logdb

import (
	"io"

	"golang.org/x/sys/unix"
)

// willRead asks the operating system to fetch a range of a file in the background.
func willRead(file io.ReaderAt, offset, size int64) {
	if f, ok := file.(interface{ Fd() uintptr }); ok {
		_ = unix.Fadvise(int(f.Fd()), offset, size, unix.FADV_WILLNEED) // it is only advice
	}
}
