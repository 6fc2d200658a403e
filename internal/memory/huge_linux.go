package memory

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"reflect"
	"runtime/metrics"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	hugePage = 2 << 20
	// smallProcess is the resident size up to which a heap keeps its small pages, so that an idle node stays small.
	smallProcess = 96 << 20
	// adviseEvery is how often the heap's growth is looked for. Go maps each new piece afresh, without the advice.
	adviseEvery = time.Second
)

// UseHugePages asks the system to back Go's heap with huge pages as it grows, until ctx ends. Indexes, caches and write
// buffers are read at random, and with small pages nearly every such read also misses the processor's page tables.
//
// It does nothing unless the system leaves the choice to each process. A huge page is resident even where Go has given
// parts of it back, so only the heap's lower end, which Go fills first, gets them: half of the budget at most.
func UseHugePages(ctx context.Context, b Budget) {
	mode, _ := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled") // without it, there are none
	if !strings.Contains(string(mode), "[madvise]") {
		return
	}
	tick := time.NewTicker(adviseEvery)
	defer tick.Stop()
	inHeap := reflect.ValueOf(tick).Pointer()
	mapped := []metrics.Sample{{Name: "/memory/classes/total:bytes"}}
	var seen uint64
	var advised uintptr // up to this address
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		metrics.Read(mapped)
		size := mapped[0].Value.Uint64()
		if size <= seen || residentBytes() <= smallProcess {
			continue
		}
		seen = size
		maps, _ := os.ReadFile("/proc/self/maps") // without it, the range is empty
		if advised == 0 {
			adviseProgram(string(maps))
		}
		start, end := mappedAround(string(maps), "rw-p", inHeap)
		end = min(end, start+uintptr(b.Total/2))
		for advised = max(advised, start); advised+hugePage <= end; advised += hugePage {
			adviseHuge(advised)
			if mostlyResident(advised) { // collapsing an empty memtable would only make it resident
				collapse(advised)
			}
		}
	}
}

// adviseProgram asks for huge pages for the program's code and for its constants, which follow the code. A request runs
// through hundreds of their small pages.
func adviseProgram(maps string) {
	start, codeEnd := mappedAround(maps, "r-xp", reflect.ValueOf(adviseHuge).Pointer())
	_, end := mappedAround(maps, "r--p", codeEnd)
	for at := (start + hugePage - 1) &^ (hugePage - 1); at+hugePage <= end; at += hugePage {
		adviseHuge(at)
		collapse(at)
	}
}

// residentBytes leaves out what is allocated but untouched, such as an empty memtable. It is 0 if the system does not tell.
func residentBytes() int64 {
	text, _ := os.ReadFile("/proc/self/statm")
	var mapped, resident int64 // in pages
	_, _ = fmt.Sscan(string(text), &mapped, &resident)
	return resident * int64(os.Getpagesize())
}

// adviseHuge asks for a huge page at the first use of a range, or whenever the system gets round to it.
func adviseHuge(address uintptr) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, address, hugePage, unix.MADV_HUGEPAGE)
}

// collapse makes one huge page now. Its failure costs only speed: old kernels cannot collapse, and memory may be fragmented.
func collapse(address uintptr) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, address, hugePage, unix.MADV_COLLAPSE)
}

// mostlyResident reports whether at least half of the small pages in the range of a huge one are in memory.
func mostlyResident(address uintptr) bool {
	pages := make([]byte, hugePage/os.Getpagesize())
	_, _, _ = unix.Syscall(unix.SYS_MINCORE, address, hugePage, uintptr(unsafe.Pointer(&pages[0]))) // if it fails, none is
	return 2*bytes.Count(pages, []byte{1}) >= len(pages)
}

// mappedAround returns the run of adjacent mappings with the given permissions that holds an address, or zeros. maps has
// the format of proc_pid_maps(5).
func mappedAround(maps, permissions string, address uintptr) (start, end uintptr) {
	for line := range strings.Lines(maps) {
		var from, to uintptr
		if _, err := fmt.Sscanf(line, "%x-%x "+permissions, &from, &to); err != nil {
			continue
		}
		adjacent := from == end
		if !adjacent && from > address {
			break
		}
		if !adjacent {
			start = from
		}
		end = to
	}
	if address >= end {
		return 0, 0
	}
	return start, end
}
