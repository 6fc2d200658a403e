//go:build unix && !linux

package process

import (
	"os/exec"
	"syscall"
)

// tie shields the child from Ctrl-C on the terminal.
func tie(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }
