// Package process supervises servers that run as child processes. A child can be killed,
// paused, restarted and stopped gracefully.
//
// On Linux the kernel kills a child when its parent dies. On other systems a child must watch
// its standard input, which closes when the parent dies.
package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

// State is the state of a Child.
type State uint8

const (
	Unstarted State = iota
	Running
	Paused
	Killed // by Kill or Stop; the process may still be exiting
	Dead   // exited without being asked to
)

func (s State) String() string {
	return [...]string{"not started", "running", "paused", "killed", "dead"}[s]
}

// Alive reports whether s is Running or Paused.
func (s State) Alive() bool { return s == Running || s == Paused }

// Child is a program that can be started repeatedly, one process at a time. Set its fields
// before the first Start. Its methods are safe for concurrent use.
type Child struct {
	Name    string   // used in errors
	Command []string // the executable and its arguments
	Env     []string // nil inherits the environment
	Log     string   // the file that stdout and stderr are appended to
	// StopSignal is the signal that Stop sends. If it is nil, Stop closes standard input instead.
	StopSignal os.Signal
	// OnExit, if set, is called when the child becomes Dead, with the result of exec.Cmd.Wait.
	// Start, Stop and Wait block until it returns, so it must not call them.
	OnExit func(error)

	mu    sync.Mutex
	state State
	last  *run // nil until the first Start
}

// run is one process of a Child.
type run struct {
	cmd   *exec.Cmd
	stdin io.Closer
	done  chan struct{} // closed after the process has exited
	err   error         // valid once done is closed
}

func (c *Child) current() *run {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// State returns the child's current state.
func (c *Child) State() State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}

// Pid returns the id of the latest process, or 0 if none was started.
func (c *Child) Pid() int {
	if r := c.current(); r != nil {
		return r.cmd.Process.Pid
	}
	return 0
}

// Start starts a process, and fails if one is alive. It first waits for the previous process to
// exit and so release its ports and files.
func (c *Child) Start() error {
	if r := c.current(); r != nil && !c.State().Alive() {
		<-r.done
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state.Alive() {
		return fmt.Errorf("%s is already running", c.Name)
	}
	log, err := os.OpenFile(c.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // the child has its own descriptor
	r := &run{cmd: exec.Command(c.Command[0], c.Command[1:]...), done: make(chan struct{})}
	r.cmd.Env = c.Env
	r.cmd.Stdout = log
	r.cmd.Stderr = log
	tie(r.cmd)
	r.stdin, err = r.cmd.StdinPipe()
	if err != nil {
		return err
	}
	started := make(chan error)
	go c.supervise(r, started)
	if err := <-started; err != nil {
		return fmt.Errorf("starting %s: %w", c.Name, err)
	}
	c.state, c.last = Running, r
	return nil
}

// supervise starts a process and waits for it. Linux sends the parent-death signal when the
// thread that started the child exits, so supervise holds that thread for the child's lifetime.
func (c *Child) supervise(r *run, started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	err := r.cmd.Start()
	started <- err
	if err != nil {
		return
	}
	defer close(r.done)
	r.err = r.cmd.Wait()
	c.mu.Lock()
	unexpected := c.last == r && c.state.Alive()
	if unexpected {
		c.state = Dead
	}
	c.mu.Unlock()
	if unexpected && c.OnExit != nil {
		c.OnExit(r.err)
	}
}

// transition calls act and enters the state to. It fails unless the current state is in from.
// act runs under the lock, so an exit that it causes is never reported as unexpected.
func (c *Child) transition(to State, act func(*os.Process) error, from ...State) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Contains(from, c.state) {
		return fmt.Errorf("%s is %s", c.Name, c.state)
	}
	if err := act(c.last.cmd.Process); err != nil {
		return err
	}
	c.state = to
	return nil
}

// Kill sends SIGKILL to a live child. It does not wait for the process to exit.
func (c *Child) Kill() error { return c.transition(Killed, (*os.Process).Kill, Running, Paused) }

// Pause freezes a running child. Its sockets stay open.
func (c *Child) Pause() error { return c.transition(Paused, pause, Running) }

// Resume continues a paused child.
func (c *Child) Resume() error { return c.transition(Running, resume, Paused) }

// Wait waits for the most recent process to exit and returns the result of exec.Cmd.Wait. The
// child must have been started.
func (c *Child) Wait() error {
	r := c.current()
	<-r.done
	return r.err
}

// Stop asks the child to exit and waits until it has. It may be called in any state. If the
// timeout passes first, Stop kills the process and returns an error.
func (c *Child) Stop(timeout time.Duration) error {
	r := c.current()
	if r == nil {
		return nil
	}
	// If these fail, either they were unnecessary or the kill below takes over.
	_ = c.Resume()
	_ = c.transition(Killed, func(p *os.Process) error {
		if c.StopSignal != nil {
			return p.Signal(c.StopSignal)
		}
		return r.stdin.Close()
	}, Running, Paused)
	select {
	case <-r.done:
		return nil
	case <-time.After(timeout):
	}
	_ = r.cmd.Process.Kill() // fails only if it has just exited
	<-r.done
	return fmt.Errorf("%s did not stop within %v and was killed", c.Name, timeout)
}

// StopAll stops the children concurrently and joins their errors.
func StopAll[C interface{ Stop(time.Duration) error }](children []C, timeout time.Duration) error {
	var wg sync.WaitGroup
	errs := make([]error, len(children))
	for i, c := range children {
		wg.Go(func() { errs[i] = c.Stop(timeout) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Await calls probe at the given interval until it returns nil. If the process exits or the
// timeout passes first, the error names the condition, such as "ready", and quotes the log.
// The child must have been started.
func (c *Child) Await(ctx context.Context, condition string, timeout, interval time.Duration, probe func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r, last := c.current(), errors.New("no answer")
	for tick := time.Tick(interval); ; {
		err := probe(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil { // otherwise err only says that the probe was interrupted
			last = err
		}
		select {
		case <-tick:
		case <-r.done:
			return fmt.Errorf("%s exited before it was %s (%v)\n%s", c.Name, condition, r.cmd.ProcessState, c.Tail())
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.Canceled) {
				return ctx.Err()
			}
			return fmt.Errorf("%s was not %s within %v: %w\n%s", c.Name, condition, timeout, last, c.Tail())
		}
	}
}

// Tail returns the last lines of the log and its path, formatted for an error message.
func (c *Child) Tail() string {
	const maxBytes, maxLines = 4 << 10, 12
	f, err := os.Open(c.Log)
	if err != nil {
		return "(no log: " + err.Error() + ")"
	}
	defer f.Close()
	_, _ = f.Seek(-maxBytes, io.SeekEnd) // fails if the log is shorter, which leaves f at the start
	text, err := io.ReadAll(io.LimitReader(f, maxBytes))
	if err != nil {
		return "(no log: " + err.Error() + ")"
	}
	lines := strings.Split(strings.TrimRight(string(text), "\n"), "\n")
	return "  | " + strings.Join(lines[max(0, len(lines)-maxLines):], "\n  | ") + "\n  (full log: " + c.Log + ")"
}
