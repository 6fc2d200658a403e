//go:build !linux

package logdb

import "io"

// willRead does nothing here.
func willRead(io.ReaderAt, int64, int64) {}
