//go:build unix

package process

import (
	"os"
	"syscall"
)

// CanPause reports whether this system supports Pause and Resume.
const CanPause = true

func pause(p *os.Process) error { return p.Signal(syscall.SIGSTOP) }

func resume(p *os.Process) error { return p.Signal(syscall.SIGCONT) }
