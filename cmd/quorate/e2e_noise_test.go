//go:build (prometheus && unix) || (mount && linux)

package main

import "math/rand/v2"

// noise returns a value that a node stores as it is, because it cannot be compressed.
func noise(size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return string(b)
}
