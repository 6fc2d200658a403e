package clustertime

import "slices"

// Median sorts clocks, which must not be empty, and returns the lower median. If most clocks are correct,
// the result lies between two correct ones. If exactly half are, it may be behind them but not ahead.
func Median[T ~int64](clocks []T) T {
	slices.Sort(clocks)
	return clocks[(len(clocks)-1)/2]
}
