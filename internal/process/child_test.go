//go:build unix

package process

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// shell returns a child that runs script. An unexpected exit fails the test.
func shell(t *testing.T, script string) *Child {
	c := &Child{Name: "c", Command: []string{"sh", "-c", script}, Log: filepath.Join(t.TempDir(), "log"),
		OnExit: func(err error) { t.Errorf("unexpected exit: %v", err) }}
	t.Cleanup(func() { _ = c.Stop(0) })
	return c
}

// expect checks that err contains want or, if want is empty, that err is nil.
func expect(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Fatalf("got error %v, want %q", err, want)
	}
}

func never(context.Context) error { return errors.New("not yet") }

func TestTransitions(t *testing.T) {
	c := shell(t, "exec cat")
	stop := func() error { return c.Stop(time.Minute) }
	for i, step := range []struct {
		do    func() error
		err   string
		state State
	}{
		{c.Kill, "c is not started", Unstarted},
		{stop, "", Unstarted},
		{c.Start, "", Running},
		{c.Start, "already running", Running},
		{c.Resume, "c is running", Running},
		{c.Pause, "", Paused},
		{c.Start, "already running", Paused},
		{c.Resume, "", Running},
		{c.Kill, "", Killed},
		{c.Pause, "c is killed", Killed},
		{c.Start, "", Running},
		{c.Pause, "", Paused},
		{stop, "", Killed},
		{c.Wait, "", Killed},
		{stop, "", Killed},
	} {
		expect(t, step.do(), step.err)
		if got := c.State(); got != step.state {
			t.Fatalf("step %d: state is %v, want %v", i, got, step.state)
		}
	}
}

func TestStartWaitsForThePreviousProcess(t *testing.T) {
	c := shell(t, "exec cat")
	expect(t, c.Start(), "")
	old := c.Pid()
	expect(t, errors.Join(c.Kill(), c.Start()), "")
	expect(t, syscall.Kill(old, 0), syscall.ESRCH.Error())
}

func TestFailedStart(t *testing.T) {
	c := shell(t, "")
	c.Command = []string{"/no/such/binary"}
	expect(t, c.Start(), "starting c")
	expect(t, c.Kill(), "not started")
}

func TestUnexpectedExit(t *testing.T) {
	c := shell(t, `echo "$WHY" >&2; exit 3`)
	var reported error
	c.Env, c.OnExit = []string{"WHY=out of luck"}, func(err error) { reported = err }
	expect(t, c.Start(), "")
	expect(t, c.Await(t.Context(), "ready", time.Minute, time.Millisecond, never),
		"c exited before it was ready (exit status 3)\n  | out of luck\n")
	expect(t, reported, "exit status 3")
	expect(t, c.Kill(), "c is dead")
}

func TestStopSignalAndTimeout(t *testing.T) {
	c := shell(t, "exec sleep 600") // ignores standard input
	expect(t, c.Start(), "")
	expect(t, StopAll([]*Child{c}, time.Millisecond), "was killed")
	c.StopSignal = syscall.SIGTERM
	expect(t, errors.Join(c.Start(), c.Stop(time.Minute)), "")
	expect(t, c.Wait(), "terminated")
}

func TestAwait(t *testing.T) {
	c := shell(t, "exec cat")
	expect(t, c.Start(), "")
	ctx, cancel := context.WithCancel(t.Context())
	expect(t, c.Await(ctx, "ready", time.Minute, time.Millisecond, context.Context.Err), "")
	expect(t, c.Await(ctx, "ready", 5*time.Millisecond, time.Millisecond, never), "c was not ready within 5ms")
	cancel()
	expect(t, c.Await(ctx, "ready", time.Minute, time.Millisecond, never), context.Canceled.Error())
}

func TestTailOfALongLog(t *testing.T) {
	c := shell(t, "")
	expect(t, os.WriteFile(c.Log, []byte(strings.Repeat("old\n", 5000)+"last\n"), 0o600), "")
	if got := c.Tail(); !strings.HasPrefix(got, strings.Repeat("  | old\n", 11)+"  | last\n") {
		t.Errorf("want the tail to begin with the last 12 lines of the log, got\n%s", got)
	}
}
