package servers

import (
	"os"
	"path/filepath"
	"testing"
)

// Plain directories stand in for the two kinds of hierarchy.
func TestQuotas(t *testing.T) {
	v1 := t.TempDir()
	v2 := t.TempDir()
	bare := t.TempDir()
	if err := os.WriteFile(filepath.Join(v2, "cgroup.subtree_control"), []byte("cpuset cpu io\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	useless := "cgroup2 " + bare + " cgroup2 rw 0 0\ncgroup " + bare + " cgroup rw,cpuset 0 0\n"
	if q, err := findCPUController(useless); err == nil {
		t.Errorf("got %+v from mounts without a CPU controller, want an error", q)
	}
	for mount, files := range map[string]map[string]string{
		"cgroup " + v1 + " cgroup rw,cpu,cpuacct 0 0": {"cpu.cfs_period_us": "10000", "cpu.cfs_quota_us": "2500", "cgroup.procs": "42"},
		"cgroup2 " + v2 + " cgroup2 rw 0 0":           {"cpu.max": "2500 10000", "cgroup.procs": "42"},
	} {
		q, err := findCPUController(useless + mount)
		if err == nil {
			err = q.Limit([]int{42}, 0.25)
		}
		if err != nil {
			t.Fatal(err)
		}
		for name, want := range files {
			if got, err := os.ReadFile(filepath.Join(q.groups[0], name)); string(got) != want {
				t.Errorf("%s: %q, %v; want %q", name, got, err, want)
			}
		}
	}
}
