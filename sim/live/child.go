package live

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/process"
)

// stopTimeout limits a graceful stop. A node drains for up to 10 s.
const stopTimeout = 15 * time.Second

// child is a node that runs as a child process.
type child struct {
	process.Child
	api      string
	switches string // path of the file of testing switches

	leaving atomic.Bool // its removal was requested, so it may exit with code 0
	removed atomic.Bool
}

// start starts the node unless it has been removed from the cluster.
func (c *child) start() error {
	if c.removed.Load() {
		return nil
	}
	return c.Start()
}

// setPaused pauses or resumes the node. It does nothing if the node is already in that state.
func (c *child) setPaused(on bool) error {
	switch s := c.State(); {
	case on && s != process.Paused:
		return c.Pause()
	case !on && s != process.Running:
		return c.Resume()
	}
	return nil
}

// set replaces the file of testing switches. Switches that text omits are off.
func (c *child) set(text string) error {
	tmp := filepath.Join(filepath.Dir(c.switches), "."+filepath.Base(c.switches))
	if err := os.WriteFile(tmp, []byte(text), 0o600); err != nil {
		return err
	}
	return os.Rename(tmp, c.switches)
}
