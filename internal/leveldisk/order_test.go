package leveldisk

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestKeysAreInTheOrderOfTheirBytes(t *testing.T) {
	piece := rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 0x80, 0xff}), 0, 12)
	rapid.Check(t, func(t *rapid.T) {
		shared := piece.Draw(t, "shared")
		a := slices.Concat(shared, piece.Draw(t, "a"))
		b := slices.Concat(shared, piece.Draw(t, "b"))
		if got, want := new(bytewise).Compare(a, b), bytes.Compare(a, b); got != want {
			t.Fatalf("%x against %x: got %d, want %d", a, b, got, want)
		}
	})
}
