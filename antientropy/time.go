package antientropy

import "time"

// Duration is a monotonic time, measured from an arbitrary origin.
type Duration = time.Duration
