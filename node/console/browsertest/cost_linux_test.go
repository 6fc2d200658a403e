package browsertest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// BenchmarkCost measures what an open page costs an idle cluster, in percent of a core. One page disappears
// in the noise, so it makes the calls of many, and compares that with equal times without any.
//
//	go test -run NONE -bench Cost -benchtime 4x
func BenchmarkCost(b *testing.B) {
	for _, size := range []struct{ nodes, partitions int }{{5, 256}, {40, 4096}} {
		b.Run(fmt.Sprintf("%d nodes", size.nodes), func(b *testing.B) {
			c := startCluster(b, size.nodes, size.partitions)
			var serving, other float64 // seconds per poll
			for b.Loop() {
				for _, polling := range []bool{false, true} {
					s, o := c.spend(polling)
					if !polling {
						s, o = -s, -o
					}
					serving, other = serving+s, other+o
				}
			}
			percent := 100 / float64(b.N*polls) / (float64(c.last.RefreshMS) / 1000)
			b.ReportMetric(serving*percent, "%serving")
			b.ReportMetric(other*percent, "%other")
			b.ReportMetric(float64(c.last.RefreshMS), "refresh-ms")
		})
	}
}

const (
	polls        = 16
	pollEvery    = 200 * time.Millisecond
	hotKeysEvery = 8 // as in app.js
)

type cluster struct {
	b    *testing.B
	pids []int
	urls []string
	at   int // the node that serves the page
	last struct {
		Cluster struct {
			Partitions struct{ OK int }
			Nodes      []struct {
				Name, Version string
				Voter         bool
			}
		}
		Layout    struct{ Tag string }
		RefreshMS int `json:"refresh_ms"`
	}
}

func startCluster(b *testing.B, nodes, partitions int) *cluster {
	c, dir := &cluster{b: b}, b.TempDir()
	addr := func(node, port int) string { return "127.0.0.1:" + strconv.Itoa(27000+3*node+port) }
	for i := range nodes {
		cmd := exec.Command(*binary, "serve", "--name", strconv.Itoa(i), "--data", filepath.Join(dir, strconv.Itoa(i)),
			"--api", addr(i, 0), "--gossip", addr(i, 1), "--peer", addr(i, 2),
			"--join", addr(0, 1)+","+addr(1, 1)+","+addr(2, 1), "--bootstrap-expect", strconv.Itoa(nodes),
			"--partitions", strconv.Itoa(partitions), "--disk-reserve-bytes", "1")
		if err := cmd.Start(); err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
		c.pids, c.urls = append(c.pids, cmd.Process.Pid), append(c.urls, "http://"+addr(i, 0))
	}
	if !eventually(func() bool { return c.poll(1) == nil && c.last.Cluster.Partitions.OK == partitions }) {
		b.Fatal("the cluster did not start")
	}
	c.spend(true) // settles, and opens the connections
	for _, n := range c.last.Cluster.Nodes {
		if !n.Voter { // the worse case: it must ask the others who votes
			c.at, _ = strconv.Atoi(n.Name)
		}
	}
	return c
}

func (c *cluster) poll(turn int) error {
	paths := []string{"/v1/overview?layout=" + c.last.Layout.Tag}
	if turn%hotKeysEvery == 0 {
		paths = append(paths, "/v1/hotkeys")
	}
	for _, path := range paths {
		resp, err := http.Get(c.urls[c.at] + path)
		if err != nil {
			return err
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err := json.Unmarshal(body, &c.last); err != nil {
			return err
		}
	}
	return nil
}

// spend returns the processor seconds that the serving node and the mean other node use in the time of some polls.
func (c *cluster) spend(polling bool) (serving, other float64) {
	add := func(sign float64) {
		for i, pid := range c.pids {
			if i == c.at {
				serving += sign * cpuSeconds(pid)
			} else {
				other += sign * cpuSeconds(pid) / float64(len(c.pids)-1)
			}
		}
	}
	add(-1)
	start := time.Now()
	for turn := range polls {
		if polling {
			if err := c.poll(turn); err != nil {
				c.b.Fatal(err)
			}
		}
		<-time.After(time.Until(start.Add(time.Duration(turn+1) * pollEvery)))
	}
	add(1)
	return serving, other
}

func cpuSeconds(pid int) (total float64) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	for _, path := range threads {
		text, _ := os.ReadFile(path)
		first, _, _ := strings.Cut(string(text), " ")
		ns, _ := strconv.ParseFloat(first, 64)
		total += ns / 1e9
	}
	return total
}
