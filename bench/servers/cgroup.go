package servers

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// quotaPeriod is short, so that a process that has used up its quota pauses only briefly. The kernel's
// smallest quota is a millisecond.
const quotaPeriod = 10 * time.Millisecond

// MinCores is the smallest share that Quotas can enforce.
const MinCores = float64(time.Millisecond) / float64(quotaPeriod)

// Quotas holds processes to a share of processor time each, with one control group per process. Servers on
// one machine then behave like servers on several: a busy one cannot use the time of an idle one.
type Quotas struct {
	root   string // where the hierarchy with the cpu controller is mounted
	v2     bool
	groups []string
}

// NewQuotas finds the cpu controller of cgroup v1 or v2.
func NewQuotas() (*Quotas, error) {
	mounts, err := os.ReadFile("/proc/mounts")
	if err != nil {
		return nil, err
	}
	return findCPUController(string(mounts))
}

func findCPUController(mounts string) (*Quotas, error) {
	for line := range strings.Lines(mounts) {
		f := strings.Fields(line)
		switch {
		case len(f) < 4:
		case f[2] == "cgroup" && slices.Contains(strings.Split(f[3], ","), "cpu"):
			return &Quotas{root: f[1]}, nil
		case f[2] == "cgroup2":
			enabled, err := os.ReadFile(filepath.Join(f[1], "cgroup.subtree_control"))
			if err == nil && slices.Contains(strings.Fields(string(enabled)), "cpu") {
				return &Quotas{root: f[1], v2: true}, nil
			}
		}
	}
	return nil, errors.New("cannot limit processor time: no cgroup v1 hierarchy has the cpu controller, " +
		"and no cgroup v2 root lists cpu in cgroup.subtree_control")
}

// Limit holds each process to the given number of cores, at least MinCores.
func (q *Quotas) Limit(pids []int, cores float64) error {
	period := strconv.FormatInt(quotaPeriod.Microseconds(), 10)
	quota := strconv.Itoa(int(cores * float64(quotaPeriod.Microseconds())))
	for _, pid := range pids {
		dir := filepath.Join(q.root, "quorate-bench-"+strconv.Itoa(pid))
		if err := os.Mkdir(dir, 0o755); err != nil {
			return fmt.Errorf("cannot limit processor time, which needs root and a writable %s: %w", q.root, err)
		}
		q.groups = append(q.groups, dir)
		files := [][2]string{{"cpu.cfs_period_us", period}, {"cpu.cfs_quota_us", quota}}
		if q.v2 {
			files = [][2]string{{"cpu.max", quota + " " + period}}
		}
		for _, f := range append(files, [2]string{"cgroup.procs", strconv.Itoa(pid)}) {
			if err := os.WriteFile(filepath.Join(dir, f[0]), []byte(f[1]), 0o644); err != nil {
				return fmt.Errorf("cannot limit processor time: %w", err)
			}
		}
	}
	return nil
}

// Close removes the control groups. Their processes must have exited.
func (q *Quotas) Close() error {
	var errs []error
	for _, dir := range q.groups {
		errs = append(errs, os.Remove(dir))
	}
	q.groups = nil
	return errors.Join(errs...)
}
