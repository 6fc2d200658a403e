//go:build linux || darwin

package store

import "syscall"

// fileLimit returns the limit on open files, which Go raises to the hard limit at start.
func fileLimit() (uint64, error) {
	var l syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l)
	return l.Cur, err
}

func freeBytes(dir string) (uint64, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return 0, err
	}
	return st.Bavail * uint64(st.Bsize), nil
}

func totalBytes(dir string) (uint64, error) {
	var st syscall.Statfs_t
	err := syscall.Statfs(dir, &st)
	return st.Blocks * uint64(st.Bsize), err
}

// BlocksRead counts the blocks this process has read from devices rather than the page cache. ok is false
// if the system does not provide the count.
func (*Store) BlocksRead() (n int64, ok bool) {
	var u syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return int64(u.Inblock), err == nil
}
