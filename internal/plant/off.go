//go:build !planted

package plant

// On reports whether this build can plant bugs.
const On = false

// Is reports whether b is planted: never, in this build.
func Is(Bug) bool { return false }
