//go:build !linux

package leveldisk

import "io"

// beginWriteback leaves all writing to the final sync.
func beginWriteback(io.Writer, int64, int64) {}
