package memory

import (
	"testing"
	"testing/fstest"
)

func TestDefaultFollowsMachineAndGroup(t *testing.T) {
	const machine = "MemTotal:       33554432 kB\nMemFree:         1024 kB\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  Size
	}{
		"no Linux":   {nil, 2 << 30},
		"a machine":  {map[string]string{"proc/meminfo": machine}, 8 << 30},
		"a tiny one": {map[string]string{"proc/meminfo": "MemTotal: 400000 kB\n"}, Least},
		"a limit on the parent group": {map[string]string{
			"proc/meminfo":                 machine,
			"proc/self/cgroup":             "0::/a/b\n",
			"sys/fs/cgroup/a/b/memory.max": "max\n",
			"sys/fs/cgroup/a/memory.max":   "2147483648\n",
		}, 1 << 30},
		"a container with groups of version 1": {map[string]string{
			"proc/meminfo":     machine,
			"proc/self/cgroup": "5:cpu:/docker/x\n4:memory:/docker/x\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "1073741824\n",
		}, 512 << 20},
	} {
		root := fstest.MapFS{}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := defaultIn(root); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestCachesLeaveRoomForGarbage(t *testing.T) {
	for setting := Least; setting <= 1<<40; setting += setting / 3 {
		b := Split(setting)
		buffers := max(12*b.WriteBuffer+4*b.Memtable, 6*b.Memtable)
		full := b.Indexes + b.OpenTables + b.RowCache + buffers + b.StrongLogs + b.History + b.Tallies
		if full > b.Total/2 {
			t.Errorf("with %v, full caches take %d bytes, want at most half", setting, full)
		}
	}
}

func TestSizeAsText(t *testing.T) {
	for text, want := range map[string]string{"auto": "auto", "512MiB": "512MiB", "2Gi": "2GiB", "1.5GiB": "1536MiB", "1001": "1001"} {
		var s Size
		if err := s.UnmarshalText([]byte(text)); err != nil || s.String() != want {
			t.Errorf("%q: got %v and error %v, want %s", text, s, err, want)
		}
	}
	for _, text := range []string{"", "-1", "much", "1 parsec", "9EiB"} {
		if err := new(Size).UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q was accepted as a size", text)
		}
	}
}
