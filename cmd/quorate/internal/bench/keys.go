package bench

import (
	"strconv"

	"github.com/quoratedb/quorate/internal/workload"
)

func newChooser(dist string, n int) workload.Keys {
	if dist == Zipfian {
		return workload.Zipf(n)
	}
	return workload.Uniform(n)
}

// keyName returns a fixed-width key, so that all keys cost the same.
func keyName(prefix string, i int) string {
	digits := strconv.Itoa(i)
	const width = 8
	for len(digits) < width {
		digits = "0" + digits
	}
	return prefix + digits
}
