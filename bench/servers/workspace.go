package servers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Workspace creates a directory for data and logs under parent, or under the system's temporary directory
// if parent is empty. It also returns the binary to measure: bin, or one built from repo. The caller must
// call done, which removes the directory or, if keep is set, prints its path.
func Workspace(ctx context.Context, parent, name, bin, repo string, keep bool) (dir, binary string, done func() error, err error) {
	none := func() error { return nil }
	if dir, err = os.MkdirTemp(parent, "quorate-"+name+"-"); err != nil {
		return "", "", none, err
	}
	done = func() error {
		if keep {
			fmt.Fprintln(os.Stderr, "data and logs are in", dir)
			return nil
		}
		return os.RemoveAll(dir)
	}
	if bin == "" {
		if bin, err = BuildQuorate(ctx, repo, dir); err != nil {
			return "", "", none, errors.Join(err, done())
		}
	}
	if binary, err = filepath.Abs(bin); err != nil {
		return "", "", none, errors.Join(err, done())
	}
	return dir, binary, done, nil
}
