package memory

import (
	"fmt"
	"math"

	"github.com/dustin/go-humanize"
)

// Size is a number of bytes in a setting.
type Size int64

// Auto leaves the choice of a size to the node.
const Auto Size = 0

// UnmarshalText accepts "auto", a number of bytes, or a number with a unit, such as 512MiB, 2Gi or 1.5GB.
func (s *Size) UnmarshalText(text []byte) error {
	if string(text) == "auto" {
		*s = Auto
		return nil
	}
	n, err := humanize.ParseBytes(string(text))
	if err != nil || n > math.MaxInt64/4 {
		return fmt.Errorf("%q is not a size such as 512MiB", text)
	}
	*s = Size(n)
	return nil
}

// MarshalText is String.
func (s Size) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// String returns the size exactly, in the largest binary unit that divides it.
func (s Size) String() string {
	if s == Auto {
		return "auto"
	}
	n, units := int64(s), []string{"", "KiB", "MiB", "GiB", "TiB"}
	for n%1024 == 0 && len(units) > 1 {
		n /= 1024
		units = units[1:]
	}
	return fmt.Sprint(n, units[0])
}
