// Package backup creates, checks and restores backups (docs/BACKUP.md). It talks to a cluster through
// /v1/snapshots, and keeps its files in a Store.
package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/quoratedb/quorate/internal/atomicfile"
)

// Store holds the files of backups, under slash-separated names. It is safe for concurrent use.
type Store interface {
	// Put writes a file durably. Readers see all of it or none.
	Put(ctx context.Context, name string, data []byte) error
	// Get reads a file. The error wraps fs.ErrNotExist if there is none.
	Get(ctx context.Context, name string) ([]byte, error)
	// List returns the names in a directory, which is "" for the top. A missing directory is empty.
	List(ctx context.Context, dir string) ([]string, error)
	// Remove removes a directory's file, or the directory if it is empty.
	Remove(ctx context.Context, name string) error
	fmt.Stringer
}

// maxFile limits a file's bytes. Only the manifest of a backup of several terabytes comes near it.
const maxFile = 1 << 30

// Open returns the store at a location, which is a directory or s3://BUCKET/PREFIX. getenv reads the
// environment.
func Open(location string, getenv func(string) string) (Store, error) {
	switch scheme, rest, isURL := strings.Cut(location, "://"); {
	case location == "":
		return nil, errors.New("the location is empty")
	case !isURL:
		return Dir(location), nil
	case scheme == "s3":
		return openS3(rest, getenv)
	}
	return nil, fmt.Errorf("%s is neither a directory nor s3://BUCKET/PREFIX", location)
}

// Dir is a Store in a directory. Only its owner can read the files.
type Dir string

func (d Dir) String() string { return string(d) }

func (d Dir) path(name string) string { return filepath.Join(string(d), filepath.FromSlash(name)) }

func (d Dir) Put(_ context.Context, name string, data []byte) error {
	path := d.path(name)
	if err := atomicfile.MkdirAll(filepath.Dir(path)); err != nil {
		return err
	}
	return atomicfile.Write(path, data)
}

func (d Dir) Get(_ context.Context, name string) ([]byte, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxFile))
}

func (d Dir) List(_ context.Context, dir string) (names []string, err error) {
	entries, err := os.ReadDir(d.path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (d Dir) Remove(_ context.Context, name string) error { return os.Remove(d.path(name)) }
