package servers

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// WithSlowSyncs returns a program in dir that runs bin under the same process ID, and makes each of its syncs take at least
// 1 ms longer. It works from outside, so that any build can be measured. Errors: ErrMissing without strace.
func WithSlowSyncs(bin, dir string) (string, error) {
	if _, err := find("strace", "on Debian and Ubuntu: apt-get install strace"); err != nil {
		return "", err
	}
	const delay = "strace -D -f --seccomp-bpf -o /dev/null -e trace=fsync,fdatasync -e inject=fsync,fdatasync:delay_exit=1000"
	script := fmt.Sprintf("#!/bin/sh\nexec %s '%s' \"$@\"\n", delay, strings.ReplaceAll(bin, "'", `'\''`))
	path := filepath.Join(dir, "slow-syncs")
	return path, os.WriteFile(path, []byte(script), 0o755)
}
