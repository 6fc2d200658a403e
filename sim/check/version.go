package check

import (
	"slices"
	"strconv"
	"strings"
)

// versionParts is the maximum length of a version: (incarnation, epoch, index) and one spare.
const versionParts = 4

// stamp is a parsed version. Stamps of equal length compare lexicographically.
type stamp [versionParts]uint64

func (s stamp) compare(o stamp) int { return slices.Compare(s[:], o[:]) }

// FormatVersion formats an Op.Version, most significant number first, for example (epoch, index). It takes
// at most four numbers, at least one of which must be nonzero.
func FormatVersion(numbers ...uint64) string {
	b := make([]byte, 0, 24)
	for i, n := range numbers {
		if i > 0 {
			b = append(b, '.')
		}
		b = strconv.AppendUint(b, n, 10)
	}
	return string(b)
}

// parseVersion accepts only valid output of FormatVersion. All zeros is reserved for the initial state.
func parseVersion(s string) (out stamp, parts int, ok bool) {
	for {
		part, rest, more := strings.Cut(s, ".")
		n, err := strconv.ParseUint(part, 10, 64)
		leadingZero := len(part) > 1 && part[0] == '0'
		if err != nil || parts == versionParts || part[0] == '+' || leadingZero {
			return stamp{}, 0, false
		}
		out[parts] = n
		parts++
		if !more {
			return out, parts, out != stamp{}
		}
		s = rest
	}
}
