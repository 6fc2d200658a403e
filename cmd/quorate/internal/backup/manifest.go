package backup

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/node/snapshot"
)

// format is the version of a backup's files.
const format = 1

// A backup is a directory, named by the time in UTC at which it began. It is complete once it has a
// manifest, which is written last.
const (
	idLayout     = "20060102-150405.000"
	manifestName = "manifest.json"
	progressName = "progress.json" // the manifest so far
	// baseName is the manifest of the earlier parts that the backup builds on. It is written once, before
	// anything else, and Prune removes it before anything else (R7).
	baseName = "base.json"
)

// Reasons why a backup cannot be read or restored.
var (
	ErrNotFound   = errors.New("not found")
	ErrDamaged    = errors.New("the backup is damaged")
	ErrNewer      = errors.New("the backup was written by a newer quorate")
	ErrIncomplete = errors.New("the backup is incomplete")
	ErrConflict   = errors.New("nothing was restored")
)

// Manifest lists the contents of a backup.
type Manifest struct {
	ID       string             `json:"id"`
	Cluster  hashring.ClusterID `json:"cluster"`
	Finished time.Time          `json:"finished,omitzero"`
	Buckets  []Bucket           `json:"buckets"`
}

// Bucket is one bucket of a backup.
type Bucket struct {
	snapshot.Bucket
	// Parts have no key in common. There is one for each partition; it is nil until that is copied.
	Parts []*Part `json:"parts"`
}

// Part is the copy of one partition.
type Part struct {
	Cut core.Cut `json:"cut,omitzero"` // in a strong bucket
	// Layers are oldest first, and a key's record in the newest one counts. Each is in key order.
	Layers [][]Chunk `json:"layers"`
}

// Chunk is a pair of files with the same records. Those in Keys have no values.
type Chunk struct {
	Name string `json:"name"` // BACKUP/FILE, without the suffix; the backup may be an earlier one
	Data File   `json:"data"`
	Keys File   `json:"keys"`
}

// File describes a compressed file.
type File struct {
	Bytes  int    `json:"bytes"`
	SHA256 string `json:"sha256"`
}

func fileOf(data []byte) File { return File{len(data), fmt.Sprintf("%x", sha256.Sum256(data))} }

// Complete reports whether the backup has finished.
func (m *Manifest) Complete() bool { return !m.Finished.IsZero() }

// Chunks returns all chunks of the bucket.
func (b *Bucket) Chunks() (all []Chunk) {
	for _, p := range b.Parts {
		if p != nil {
			all = append(all, slices.Concat(p.Layers...)...)
		}
	}
	return all
}

// Sizes returns the bytes of all the backup's files, and of those that it added to the earlier backups'.
func (b *Bucket) Sizes(id string) (all, added int64) {
	for _, c := range b.Chunks() {
		n := int64(c.Data.Bytes + c.Keys.Bytes)
		if all += n; path.Dir(c.Name) == id {
			added += n
		}
	}
	return all, added
}

// envelope is the layout of a manifest's file. Every later format must keep Format.
type envelope struct {
	Format int             `json:"format"`
	SHA256 string          `json:"sha256"` // of the text of Backup
	Backup json.RawMessage `json:"backup"`
}

func (m *Manifest) encode() []byte {
	text, _ := json.Marshal(m) // it has only numbers, strings and a recent time
	return fmt.Appendf(nil, "{\"format\":%d,\"sha256\":%q,\"backup\":%s}\n", format, fileOf(text).SHA256, text)
}

func decodeManifest(data []byte) (*Manifest, error) {
	var e envelope
	switch err := json.Unmarshal(data, &e); {
	case e.Format > format:
		return nil, fmt.Errorf("%w: it has format %d, and this build reads up to %d", ErrNewer, e.Format, format)
	case err != nil || e.Format != format:
		return nil, fmt.Errorf("%w: the file is truncated, or is not a manifest", ErrDamaged)
	case fileOf(e.Backup).SHA256 != e.SHA256:
		return nil, fmt.Errorf("%w: the file fails its checksum", ErrDamaged)
	}
	m := &Manifest{}
	if json.Unmarshal(e.Backup, m) != nil || !m.valid() {
		return nil, fmt.Errorf("%w: the manifest is not valid", ErrDamaged)
	}
	return m, nil
}

func (m *Manifest) valid() bool {
	outside := func(c Chunk) bool { return !fs.ValidPath(c.Name) || !isID(path.Dir(c.Name)) }
	return isID(m.ID) && !slices.ContainsFunc(m.Buckets, func(b Bucket) bool {
		return !hashring.ValidBucketName(b.Name) || len(b.Parts) == 0 || m.Complete() && slices.Contains(b.Parts, nil) || slices.ContainsFunc(b.Chunks(), outside)
	})
}

func isID(name string) bool {
	_, err := time.Parse(idLayout, name)
	return err == nil
}

// timeOf returns the time at which a backup began.
func timeOf(id string) time.Time {
	t, _ := time.Parse(idLayout, id) // IDs has checked it
	return t
}

// IDs returns the backups in a store, oldest first.
func IDs(ctx context.Context, s Store) ([]string, error) {
	names, err := s.List(ctx, "")
	if slices.Contains(names, "identity") {
		return nil, fmt.Errorf("%v is a node's data directory, not a place for backups; make one with `quorate backup create`", s)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !isID(name) })
	slices.Sort(names)
	return names, err
}

// Load reads the manifest of a backup, which may be incomplete. One that was pruned has no buckets.
func Load(ctx context.Context, s Store, id string) (*Manifest, error) {
	m, err := loadFirst(ctx, s, id, manifestName)
	if m != nil || err != nil {
		return m, err
	}
	// A backup that was pruned while it ran may have saved its progress again.
	begun, err := hasBase(ctx, s, id)
	if begun {
		m, err = loadFirst(ctx, s, id, progressName)
	}
	if m == nil && err == nil {
		m = &Manifest{ID: id}
	}
	return m, err
}

// loadFirst reads the first of the named manifests that a backup has, or returns nil.
func loadFirst(ctx context.Context, s Store, id string, names ...string) (*Manifest, error) {
	for _, name := range names {
		data, err := s.Get(ctx, path.Join(id, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		m, err := decodeManifest(data)
		if err == nil && m.ID != id {
			err = fmt.Errorf("%w: this is the manifest of %s", ErrDamaged, m.ID)
		}
		if err != nil {
			return nil, fmt.Errorf("%v/%s/%s: %w", s, id, name, err)
		}
		return m, nil
	}
	return nil, nil
}

// hasBase reports whether a backup has begun and has not been pruned.
func hasBase(ctx context.Context, s Store, id string) (bool, error) {
	_, err := s.Get(ctx, path.Join(id, baseName))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Find returns the complete backup with the given id, or the newest one if id is empty. skipped lists the
// incomplete backups that are newer than that.
func Find(ctx context.Context, s Store, id string) (m *Manifest, skipped []string, err error) {
	ids, err := IDs(ctx, s)
	if err != nil {
		return nil, nil, err
	}
	for _, next := range slices.Backward(ids) {
		if id != "" && next != id {
			continue
		}
		if m, err = Load(ctx, s, next); err != nil || m.Complete() {
			return m, skipped, err
		}
		if len(m.Buckets) > 0 {
			skipped = append(skipped, next)
		}
	}
	switch {
	case len(skipped) > 0:
		return nil, nil, fmt.Errorf("%v/%s: %w: it was interrupted, is still running, or has lost its %s", s, skipped[0], ErrIncomplete, manifestName)
	case id != "":
		return nil, nil, fmt.Errorf("backup %s was %w in %v", id, ErrNotFound, s)
	}
	return nil, nil, fmt.Errorf("a backup was %w in %v", ErrNotFound, s)
}
