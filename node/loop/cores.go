package loop

import (
	"runtime"
	"time"
)

var cores = runtime.GOMAXPROCS(0)

// Cores returns how many cores the process may use: GOMAXPROCS at its start.
func Cores() int { return cores }

// ReserveProcessor raises GOMAXPROCS to one more than Cores. A busy loop keeps one of Go's processors even while it waits
// for a socket or the disk, and the other goroutines should still be able to use every core.
func ReserveProcessor() { runtime.GOMAXPROCS(cores + 1) }

// partTimeFor returns how long the runner works on the fibers, or on a stage, before it hands the rest to other goroutines.
// That pays only where cores are free to run them.
func partTimeFor(cores int) time.Duration {
	if cores <= 2 {
		return 5 * time.Millisecond
	}
	return 250 * time.Microsecond
}
