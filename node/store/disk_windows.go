package store

import (
	"math"

	"golang.org/x/sys/windows"
)

// fileLimit reports no limit: handles are bounded only by memory.
func fileLimit() (uint64, error) { return math.MaxUint64, nil }

func freeBytes(dir string) (uint64, error) {
	p, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return 0, err
	}
	var free uint64
	err = windows.GetDiskFreeSpaceEx(p, &free, nil, nil)
	return free, err
}

func totalBytes(dir string) (uint64, error) {
	p, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return 0, err
	}
	var total uint64
	err = windows.GetDiskFreeSpaceEx(p, nil, &total, nil)
	return total, err
}

// BlocksRead is not known on Windows.
func (*Store) BlocksRead() (n int64, ok bool) { return 0, false }
