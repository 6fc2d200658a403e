//go:build !unix

package process

import (
	"errors"
	"os"
	"os/exec"
)

var errNoPause = errors.New("this system cannot pause a process")

// CanPause reports whether this system supports Pause and Resume.
const CanPause = false

// tie does nothing on this system.
func tie(*exec.Cmd) {}

func pause(*os.Process) error { return errNoPause }

func resume(*os.Process) error { return errNoPause }
