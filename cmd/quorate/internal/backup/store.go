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
	// Get reads a file. The error wraps fs.ErrNotExist if the store says that there is none.
	Get(ctx context.Context, name string) ([]byte, error)
	// List lists a directory, which is "" for the top. A missing directory is empty. A listing that is known to be cut
	// short is an error.
	List(ctx context.Context, dir string) (Listing, error)
	// Remove removes a file in a directory. It follows no link.
	Remove(ctx context.Context, name string) error
	// RemoveDir removes a directory if it is empty.
	RemoveDir(ctx context.Context, dir string) error
	fmt.Stringer
}

// Listing is the entries of a directory, by name.
type Listing map[string]Entry

func (l Listing) has(name string) bool {
	_, ok := l[name]
	return ok
}

// Entry describes a name in a directory.
type Entry struct {
	Kind  Kind
	Bytes int64 // of a RegularFile
}

// Kind is what a name stands for. It is zero for anything else, such as a link to a file.
type Kind int

const (
	RegularFile Kind = iota + 1
	Directory
	Link       // a symbolic link to a directory
	BrokenLink // a symbolic link whose target cannot be reached
)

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

func (d Dir) List(_ context.Context, dir string) (Listing, error) {
	entries, err := os.ReadDir(d.path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return Listing{}, nil
	}
	if err != nil {
		return nil, err
	}
	listing := Listing{}
	for _, e := range entries {
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) { // it was removed just now
			continue
		}
		if err != nil {
			return nil, err
		}
		listing[e.Name()] = Entry{kindOf(filepath.Join(d.path(dir), e.Name()), info.Mode()), info.Size()}
	}
	return listing, nil
}

// kindOf returns the kind of the entry at path, which itself has the given mode.
func kindOf(path string, mode fs.FileMode) Kind {
	switch {
	case mode.IsRegular():
		return RegularFile
	case mode.IsDir():
		return Directory
	}
	target, err := os.Stat(path)
	switch {
	case err != nil:
		return BrokenLink
	case target.IsDir():
		return Link
	}
	return 0
}

// Remove compares the directory that it has opened with the entry of that name, so that not even a link that replaces
// the directory at this moment leads it elsewhere.
func (d Dir) Remove(_ context.Context, name string) error {
	dir, file := filepath.Dir(d.path(name)), filepath.Base(d.path(name))
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	opened, err := root.Stat(".")
	if err != nil {
		return err
	}
	entry, err := os.Lstat(dir)
	if err != nil {
		return err
	}
	if !os.SameFile(opened, entry) {
		return fmt.Errorf("%s is a link, so nothing is removed from it", dir)
	}
	return root.Remove(file)
}

func (d Dir) RemoveDir(_ context.Context, dir string) error {
	entry, err := os.Lstat(d.path(dir))
	if err != nil || !entry.IsDir() {
		return err
	}
	return os.Remove(d.path(dir))
}
