package version

import "slices"

// Median is the lower median of clocks, which it sorts; there is at least one. As long as
// most of them are right, it lies between two right ones, or, of an even number, at most
// below them: one wrong clock moves it nowhere.
func Median(clocks []int64) int64 {
	slices.Sort(clocks)
	return clocks[(len(clocks)-1)/2]
}
