package scale

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/internal/workload"
)

const (
	poll = 500 * time.Millisecond
	// stableFor is longer than a failover takes, so a primary that was falsely reported
	// silent shows as a ring change.
	stableFor = 5 * time.Second
)

var errUnstable = errors.New("the cluster did not stabilise")

// stability tracks how long a cluster has been healthy with an unchanged ring version.
type stability struct {
	version uint64
	since   time.Time // zero while unhealthy
}

// observe takes a sample and reports whether the cluster has been stable for long enough.
func (s *stability) observe(now time.Time, version uint64, healthy bool) bool {
	switch {
	case !healthy:
		*s = stability{}
	case s.since.IsZero() || version != s.version:
		*s = stability{version, now}
	}
	return healthy && now.Sub(s.since) >= stableFor
}

// awaitStable waits until all nodes are alive, the given number of partitions have an active primary, and
// the ring has stopped changing. It returns the time from began until that state started.
func awaitStable(ctx context.Context, q *servers.Quorate, began time.Time, patience time.Duration, active int) (time.Duration, error) {
	var s stability
	for time.Since(began) < patience+stableFor {
		var doc struct {
			Version uint64 `json:"ring_version"`
			Nodes   []struct{ Alive bool }
			Strong  struct{ Active int }
		}
		status, body, err := q.Get(ctx, 0, "/v1/cluster")
		healthy := err == nil && status == http.StatusOK && json.Unmarshal(body, &doc) == nil && doc.Strong.Active == active
		for _, n := range doc.Nodes {
			healthy = healthy && n.Alive
		}
		if s.observe(time.Now(), doc.Version, healthy) {
			return s.since.Sub(began), nil
		}
		if err := workload.Sleep(ctx, poll); err != nil {
			return 0, err
		}
	}
	return 0, errUnstable
}

// idle returns each cluster's CPU usage in milliseconds per second.
func idle(ctx context.Context, window time.Duration, clusters ...*servers.Quorate) ([]float64, error) {
	began, before := time.Now(), cpuTimes(clusters)
	if err := workload.Sleep(ctx, window); err != nil {
		return nil, err
	}
	seconds, ms := time.Since(began).Seconds(), cpuTimes(clusters)
	for i := range ms {
		ms[i] = (ms[i] - before[i]) / seconds
	}
	return ms, nil
}

// cpuTimes returns each cluster's CPU time in milliseconds. It reads scheduler statistics, because
// /proc/PID/stat has a resolution of 10 ms, about what an idle node uses per second.
func cpuTimes(clusters []*servers.Quorate) []float64 {
	ms := make([]float64, len(clusters))
	for i, q := range clusters {
		for _, pid := range q.Pids() {
			threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid)) // the pattern is valid
			for _, file := range threads {
				var ns float64
				text, _ := os.ReadFile(file) // skip threads that have exited
				if _, err := fmt.Sscan(string(text), &ns); err == nil {
					ms[i] += ns / 1e6
				}
			}
		}
	}
	return ms
}
