//go:build linux || darwin

package node

import (
	"time"

	"golang.org/x/sys/unix"
)

// BootTime reports whether the system has a clock that runs during suspend, which leases need (S11). Go's
// monotonic clock does not.
func BootTime() bool { return bootTime() > 0 }

// bootTime reads that clock. It returns 0 on failure.
func bootTime() time.Duration {
	var t unix.Timespec
	if unix.ClockGettime(bootClock, &t) != nil {
		return 0
	}
	return time.Duration(t.Nano())
}
