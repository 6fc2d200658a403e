package step

import "bytes"

// compareKeys orders keys as a listing in the given direction does.
func CompareKeys(a, b []byte, reverse bool) int {
	if reverse {
		return bytes.Compare(b, a)
	}
	return bytes.Compare(a, b)
}
