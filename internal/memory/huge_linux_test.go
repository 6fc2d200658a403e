package memory

import (
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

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

func TestOnlyTouchedMemoryIsResident(t *testing.T) {
	memory, err := unix.Mmap(-1, 0, hugePage, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(memory) }()
	address := uintptr(unsafe.Pointer(&memory[0]))
	if mostlyResident(address) {
		t.Error("new memory is resident")
	}
	clear(memory)
	if !mostlyResident(address) {
		t.Error("written memory is not resident")
	}
}
