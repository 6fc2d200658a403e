//go:build !linux && !darwin

package node

import "time"

// BootTime reports whether the system has a clock that runs during suspend, which leases need (S11).
func BootTime() bool { return false }

func bootTime() time.Duration { return 0 }
