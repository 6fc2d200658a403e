//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package demo

import (
	"os"

	"golang.org/x/sys/unix"
)

// SingleKeys turns off line buffering and echo on a terminal. Ctrl-C still sends a signal. undo restores
// the previous settings.
func SingleKeys(f *os.File) (undo func(), err error) {
	old, err := unix.IoctlGetTermios(int(f.Fd()), getTermios)
	if err != nil {
		return nil, err
	}
	raw := *old
	raw.Lflag &^= unix.ICANON | unix.ECHO
	raw.Cc[unix.VMIN], raw.Cc[unix.VTIME] = 1, 0
	if err := unix.IoctlSetTermios(int(f.Fd()), setTermios, &raw); err != nil {
		return nil, err
	}
	return func() {
		_ = unix.IoctlSetTermios(int(f.Fd()), setTermios, old) // fails only if the terminal is gone
	}, nil
}
