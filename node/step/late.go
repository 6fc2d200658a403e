package step

import (
	"time"
)

// Echo is a reading of a process's monotonic clock that a peer sends back to it. Boot identifies the
// process, since the clock's origin changes with each start.
type Echo struct {
	Boot uint64
	At   time.Duration
}
