package load

import (
	"os"
	"strconv"
	"strings"
	"syscall"
)

const clockTicks = 100 // USER_HZ, the unit of CPU time in /proc on every Linux port

// Procs is the cumulative resource usage of a set of processes.
type Procs struct {
	CPU, Sys   float64 // seconds; Sys is the part in the kernel
	RSS        []int64 // bytes resident, in the order of the pids; 0 when the process is gone
	WriteBytes int64   // bytes sent to the storage layer
	ReadBytes  int64   // bytes read from files, cached or not, and from sockets; includes children that have been waited for
}

// SampleProcs reads /proc for the given processes. Processes that have exited count as zero.
func SampleProcs(pids []int) (p Procs) {
	for _, pid := range pids {
		dir := "/proc/" + strconv.Itoa(pid)
		var rss int64
		if b, err := os.ReadFile(dir + "/stat"); err == nil {
			var user, sys float64
			user, sys, rss = parseStat(string(b))
			p.CPU += user + sys
			p.Sys += sys
		}
		p.RSS = append(p.RSS, rss)
		if b, err := os.ReadFile(dir + "/io"); err == nil {
			p.WriteBytes += field(string(b), "write_bytes:")
			p.ReadBytes += field(string(b), "rchar:")
		}
	}
	return p
}

// PeakRSS returns a process's peak resident bytes, or 0 if it has exited.
func PeakRSS(pid int) int64 {
	b, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/status")
	if err != nil {
		return 0
	}
	return field(string(b), "VmHWM:") * 1024
}

// parseStat extracts user seconds, system seconds and resident bytes from /proc/PID/stat. The process name
// may contain spaces and parentheses, so fields are counted from the last parenthesis (proc(5): utime is
// 14, stime 15, rss 24).
func parseStat(s string) (user, sys float64, rss int64) {
	f := strings.Fields(s[strings.LastIndexByte(s, ')')+1:])
	if len(f) < 22 {
		return 0, 0, 0
	}
	u, _ := strconv.ParseFloat(f[11], 64)
	k, _ := strconv.ParseFloat(f[12], 64)
	logs, _ := strconv.ParseInt(f[21], 10, 64)
	return u / clockTicks, k / clockTicks, logs * int64(os.Getpagesize())
}

// field returns the number after name at the start of a line, 0 when absent.
func field(text, name string) int64 {
	for l := range strings.SplitSeq(text, "\n") {
		if v, ok := strings.CutPrefix(l, name); ok {
			n, _ := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(v), " kB"), 10, 64)
			return n
		}
	}
	return 0
}

func selfCPU() float64 {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	t := func(v syscall.Timeval) float64 { return float64(v.Sec) + float64(v.Usec)/1e6 }
	return t(u.Utime) + t(u.Stime)
}

// machineCPU returns the busy and idle CPU seconds of the whole machine. stolen is the part of busy that its host has withheld.
func machineCPU() (busy, idle, stolen float64) {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, 0, 0
	}
	l, _, _ := strings.Cut(string(b), "\n")
	for i, f := range strings.Fields(l) {
		v, _ := strconv.ParseFloat(f, 64)
		switch {
		case i == 4 || i == 5: // idle, iowait
			idle += v / clockTicks
		case i == 8:
			stolen = v / clockTicks
		case i >= 1 && i < 8:
			busy += v / clockTicks
		}
	}
	return busy + stolen, idle, stolen
}

// meter is a snapshot of resource usage, taken before and after a run.
type meter struct {
	servers    Procs
	client     float64
	busy, idle float64
	stolen     float64
}

func readMeter(pids, beside []int) meter {
	m := meter{servers: SampleProcs(pids), client: selfCPU()}
	m.busy, m.idle, m.stolen = machineCPU()
	if len(beside) > 0 {
		m.busy -= SampleProcs(beside).CPU - m.servers.CPU
	}
	return m
}
