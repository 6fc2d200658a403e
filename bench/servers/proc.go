// Package servers starts and stops the servers under test. They run on loopback with fresh data.
package servers

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/quoratedb/quorate/internal/process"
)

const (
	stopMax   = 10 * time.Second // for a graceful stop, before the server is killed
	readyMax  = 60 * time.Second // for a cluster to start serving
	probeMax  = 5 * time.Second  // for one readiness probe
	pollEvery = 10 * time.Millisecond
)

// start starts a server that logs to NAME.log in logDir. env is added to the environment.
func start(name, logDir string, env []string, path string, args ...string) (*process.Child, error) {
	c := &process.Child{
		Name:       name,
		Command:    append([]string{path}, args...),
		Env:        append(os.Environ(), env...),
		Log:        filepath.Join(logDir, name+".log"),
		StopSignal: syscall.SIGTERM,
	}
	return c, c.Start()
}

// await polls probe until it succeeds, the server exits or the timeout passes.
func await(ctx context.Context, c *process.Child, condition string, timeout time.Duration, probe func(context.Context) error) error {
	return c.Await(ctx, condition, timeout, pollEvery, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, probeMax)
		defer cancel()
		return probe(ctx)
	})
}

// procs holds the processes of a cluster. Entries are nil until they are started.
type procs []*process.Child

func (p procs) started() procs {
	return slices.DeleteFunc(slices.Clone(p), func(c *process.Child) bool { return c == nil })
}

// Pids returns the process IDs, in the order of the cluster's addresses.
func (p procs) Pids() (pids []int) {
	for _, c := range p.started() {
		pids = append(pids, c.Pid())
	}
	return pids
}

// Stop stops all servers.
func (p procs) Stop() {
	_ = process.StopAll(p.started(), stopMax) // a slow shutdown does not affect the results
}
