package memory

import "testing"

// Advice splits the heap's mapping in two, and the reserved addresses behind it are not part of it.
func TestTheHeapIsARunOfWritableMappings(t *testing.T) {
	const maps = `1000-2000 rw-p 00000000 fe:00 12 /usr/bin/quorate
3000-4000 ---p 00000000 00:00 0
4000-5000 rw-p 00000000 00:00 0
5000-6000 rw-p 00000000 00:00 0
6000-7000 ---p 00000000 00:00 0
7000-8000 rw-p 00000000 00:00 0
`
	for _, c := range []struct{ address, start, end uintptr }{
		{0x4000, 0x4000, 0x6000},
		{0x5fff, 0x4000, 0x6000},
		{0x7800, 0x7000, 0x8000},
		{0x6000, 0, 0},
		{0x0800, 0, 0},
		{0x9000, 0, 0},
	} {
		if start, end := mappedAround(maps, "rw-p", c.address); start != c.start || end != c.end {
			t.Errorf("around %#x: got %#x to %#x, want %#x to %#x", c.address, start, end, c.start, c.end)
		}
	}
}
