package bench

import (
	"strconv"

	"github.com/quoratedb/quorate/internal/workload"
)

// newChooser chooses among n ordinary keys. With a hot key, that has index 0 and the others follow it.
func newChooser(o *Options, n int) workload.Keys {
	keys := workload.Uniform(n)
	if o.Dist == Zipfian {
		keys = workload.Zipf(n)
	}
	if o.Hot > 0 {
		return workload.Hot(o.Hot, keys)
	}
	return keys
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
