package memory

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// unknownMachine is assumed where the system does not tell its memory, which is everywhere but on Linux.
const unknownMachine Size = 8 << 30

func machineDefault() Size { return defaultIn(os.DirFS("/")) }

// defaultIn returns a quarter of the machine's memory, or half of the control group's limit if that is less. The
// rest is for the page cache, which serves all tables and values, and which a control group is charged for too.
func defaultIn(root fs.FS) Size {
	size := min(machineMemory(root)/4, groupLimit(root)/2)
	return max(Least, size>>20<<20)
}

func machineMemory(root fs.FS) Size {
	text, _ := fs.ReadFile(root, "proc/meminfo") // without it, the scan fails
	var kibibytes Size
	if _, err := fmt.Sscanf(string(text), "MemTotal: %d kB", &kibibytes); err != nil {
		return unknownMachine
	}
	return kibibytes << 10
}

// groupLimit returns the lowest memory limit of the process's control groups, of version 1 or 2.
func groupLimit(root fs.FS) Size {
	lowest := Size(math.MaxInt64)
	text, _ := fs.ReadFile(root, "proc/self/cgroup") // without it, there is no group
	for line := range strings.Lines(string(text)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		switch {
		case controllers == "":
			lowest = min(lowest, limitAbove(root, "sys/fs/cgroup", group, "memory.max"))
			lowest = min(lowest, limitAbove(root, "sys/fs/cgroup", group, "memory.high"))
		case slices.Contains(strings.Split(controllers, ","), "memory"):
			lowest = min(lowest, limitAbove(root, "sys/fs/cgroup/memory", group, "memory.limit_in_bytes"))
		}
	}
	return lowest
}

// limitAbove reads a file of a group and of all its parents. A container often sees its own group as the root.
func limitAbove(root fs.FS, mount, group, file string) Size {
	lowest := Size(math.MaxInt64)
	for group = path.Clean("/" + group); ; group = path.Dir(group) {
		text, _ := fs.ReadFile(root, path.Join(mount, group, file)) // a missing file sets no limit, like "max"
		if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
			lowest = min(lowest, Size(n))
		}
		if group == "/" {
			return lowest
		}
	}
}
