//go:build planted

package plant

// On reports whether this build can plant bugs.
const On = true

var planted Bug

// Is reports whether b is planted.
func Is(b Bug) bool { return b == planted }

// Set makes b the only planted bug. It must not be called while a simulation runs.
func Set(b Bug) { planted = b }
