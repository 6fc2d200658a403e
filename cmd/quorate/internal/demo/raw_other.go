//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package demo

import (
	"errors"
	"os"
)

// SingleKeys is not supported on this system, so keystrokes take effect after Enter.
func SingleKeys(*os.File) (undo func(), err error) {
	return nil, errors.New("unbuffered terminal input is not supported")
}
