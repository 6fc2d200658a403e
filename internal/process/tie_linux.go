package process

import (
	"os/exec"
	"syscall"
)

// tie shields the child from Ctrl-C on the terminal. It also makes the kernel kill the child when
// the parent dies, even if the child is paused.
func tie(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
