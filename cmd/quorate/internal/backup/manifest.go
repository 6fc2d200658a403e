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
	"github.com/quoratedb/quorate/node/snapshot"
	"github.com/quoratedb/quorate/protocol"
)

// format is the version of a backup's files. In format 1, a base lists parts instead of BuildsOn.
const format = 2

// A backup is a directory, named by the time in UTC at which it began. It is finished once it has a
// manifest, which is written last. It is then complete, or else partial: it lacks parts that could not be copied.
const (
	idLayout     = "20060102-150405.000"
	manifestName = "manifest.json"
	progressName = "progress.json" // the manifest so far
	// baseName is a manifest that names the directories that the backup builds on. It is written once, before
	// anything else, and Prune removes it before anything else (R7).
	baseName = "base.json"
	// claimPrefix begins the name of a file by which one run of Create claims the directory.
	claimPrefix = "claim."
)

// Reasons why a backup cannot be read or restored.
var (
	ErrNotFound   = errors.New("not found")
	ErrDamaged    = errors.New("the backup is damaged")
	ErrNewer      = errors.New("the backup was written by a newer quorate")
	ErrIncomplete = errors.New("the backup is incomplete")
	ErrConflict   = errors.New("nothing was restored")
	ErrDiffers    = errors.New("differs from the backup")
)

// Manifest lists the contents of a backup.
type Manifest struct {
	ID       string             `json:"id"`
	Cluster  hashring.ClusterID `json:"cluster"`
	Finished time.Time          `json:"finished,omitzero"`
	Buckets  []Bucket           `json:"buckets"`
	// BuildsOn, in a base, names the earlier backups whose directories hold files that this one may need.
	BuildsOn []string `json:"builds_on,omitempty"`
}

// Bucket is one bucket of a backup.
type Bucket struct {
	snapshot.Bucket
	// Parts have no key in common. There is one for each partition; it is nil unless that was copied.
	Parts []*Part `json:"parts"`
}

// Part is the copy of one partition.
type Part struct {
	snapshot.Position
	// Layers are oldest first, and a key's record in the newest one counts. Each is in key order.
	Layers [][]Chunk `json:"layers"`
}

// Chunk is a pair of files with the same records. Those in Keys have no values.
type Chunk struct {
	Name string `json:"name"` // BACKUP/FILE, without the suffix; the backup may be an earlier one
	Data File   `json:"data"`
	Keys File   `json:"keys"`
	// Records counts its records, and ValueBytes the data of their values. Format 1 has neither.
	Records    uint64 `json:"records,omitempty"`
	ValueBytes uint64 `json:"value_bytes,omitempty"`
}

// File describes a compressed file.
type File struct {
	Bytes  int    `json:"bytes"`
	SHA256 string `json:"sha256"`
}

func fileOf(data []byte) File { return File{len(data), fmt.Sprintf("%x", sha256.Sum256(data))} }

// file returns the description of the file with the given suffix.
func (c Chunk) file(suffix string) File {
	if suffix == keysSuffix {
		return c.Keys
	}
	return c.Data
}

// IsFinished reports whether the backup has come to its end, so that what it has can be restored.
func (m *Manifest) IsFinished() bool { return !m.Finished.IsZero() }

// IsPruned reports whether the directory holds no backup, but at most files that later ones build on.
func (m *Manifest) IsPruned() bool { return !m.IsFinished() && len(m.Buckets) == 0 }

// Complete reports whether the backup is finished and has all parts of the named buckets. No names means all buckets.
func (m *Manifest) Complete(names ...string) bool {
	lacksParts := func(b Bucket) bool { return selected(names, b.Name) && len(b.MissingParts()) > 0 }
	return m.IsFinished() && !slices.ContainsFunc(m.Buckets, lacksParts)
}

// selected reports whether a bucket is among names, where none means all.
func selected(names []string, bucket string) bool {
	return len(names) == 0 || slices.Contains(names, bucket)
}

// MissingParts returns the numbers of the parts that were not copied.
func (b *Bucket) MissingParts() (missing []int) {
	for p, part := range b.Parts {
		if part == nil {
			missing = append(missing, p)
		}
	}
	return missing
}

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
		all += n
		if path.Dir(c.Name) == id {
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
	case err != nil || e.Format < 1:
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
		return !protocol.ValidBucketName(b.Name) || len(b.Parts) == 0 || slices.ContainsFunc(b.Chunks(), outside)
	})
}

func isID(name string) bool {
	t, err := time.Parse(idLayout, name)
	return err == nil && t.Format(idLayout) == name // Parse accepts other spellings too
}

// timeOf returns the time at which a backup began.
func timeOf(id string) time.Time {
	t, _ := time.Parse(idLayout, id) // IDs has checked it
	return t
}

// IDs returns the backups in a store, oldest first.
func IDs(ctx context.Context, s Store) ([]string, error) {
	top, err := listTop(ctx, s)
	return top.ids(), err
}

func listTop(ctx context.Context, s Store) (Listing, error) {
	top, err := s.List(ctx, "")
	if top.has("identity") {
		return nil, fmt.Errorf("%v is a node's data directory, not a place for backups; make one with `quorate backup create`", s)
	}
	return top, err
}

// ids returns the entries that may be backups, oldest first.
func (l Listing) ids() (ids []string) {
	for name, e := range l {
		mayBeDirectory := e.Kind == Directory || e.Kind == Link || e.Kind == BrokenLink
		if isID(name) && mayBeDirectory {
			ids = append(ids, name)
		}
	}
	slices.Sort(ids)
	return ids
}

// Load reads the manifest of a backup, which may be unfinished or pruned.
func Load(ctx context.Context, s Store, id string) (*Manifest, error) {
	name, data, err := fetchFirst(ctx, s, id, manifestName, baseName)
	switch {
	case err != nil:
		return nil, err
	case name == "": // even if it has saved its progress again since
		return &Manifest{ID: id}, nil
	case name == manifestName:
		return decodeFile(s, id, name, data)
	}
	// The progress is the only file that is ever overwritten, and rclone removes the old object when that fails.
	// Without it, the base still tells which buckets the backup is about.
	progress, err := s.Get(ctx, path.Join(id, progressName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if m, err := decodeFile(s, id, progressName, progress); err == nil {
		return m, nil
	}
	m, err := decodeFile(s, id, name, data)
	if err != nil {
		return nil, err
	}
	for _, b := range m.Buckets {
		clear(b.Parts) // they belong to earlier backups, which may have been pruned before the base was written
	}
	return m, nil
}

// fetchAttempts is how often fetchFirst looks. A file may be written or removed between its two questions.
const fetchAttempts = 3

// fetchFirst reads the first of the named files that a backup has, and returns its name, or "" if there is none. A
// file counts as absent only if the store also leaves it out of a listing (R8).
func fetchFirst(ctx context.Context, s Store, id string, names ...string) (name string, data []byte, err error) {
	var disputed string
	for range fetchAttempts {
		var absent []string
		for _, name = range names {
			data, err = s.Get(ctx, path.Join(id, name))
			if !errors.Is(err, fs.ErrNotExist) {
				break
			}
			absent = append(absent, name)
			name, err = "", nil
		}
		if err != nil || len(absent) == 0 {
			return name, data, err
		}
		listing, err := s.List(ctx, id)
		if err != nil {
			return "", nil, err
		}
		i := slices.IndexFunc(absent, listing.has)
		if i < 0 {
			return name, data, nil
		}
		disputed = absent[i]
	}
	return "", nil, fmt.Errorf("%v/%s/%s is listed, but reading it says that it does not exist", s, id, disputed)
}

// decodeFile decodes one of the three manifests of a backup.
func decodeFile(s Store, id, name string, data []byte) (*Manifest, error) {
	m, err := decodeManifest(data)
	if err == nil && m.ID != id {
		err = fmt.Errorf("%w: this is the manifest of %s", ErrDamaged, m.ID)
	}
	if err != nil {
		return nil, fmt.Errorf("%v/%s/%s: %w", s, id, name, err)
	}
	return m, nil
}

// hasBase reports whether a backup has begun and has not been pruned.
func hasBase(ctx context.Context, s Store, id string) (bool, error) {
	name, _, err := fetchFirst(ctx, s, id, baseName)
	return name != "" && err == nil, err
}

// Find returns the finished backup with the given id, or the newest one if id is empty. skipped lists the
// unfinished backups that are newer than that.
func Find(ctx context.Context, s Store, id string) (m *Manifest, skipped []string, err error) {
	ids, err := IDs(ctx, s)
	if err != nil {
		return nil, nil, err
	}
	for _, next := range slices.Backward(ids) {
		if id != "" && next != id {
			continue
		}
		m, err = Load(ctx, s, next)
		if err != nil || m.IsFinished() {
			return m, skipped, err
		}
		if !m.IsPruned() {
			skipped = append(skipped, next)
		}
	}
	switch {
	case len(skipped) > 0:
		return nil, nil, fmt.Errorf("%v/%s: %w: it was interrupted, is still running, or has lost its %s",
			s, skipped[0], ErrIncomplete, manifestName)
	case id != "":
		return nil, nil, fmt.Errorf("backup %s was %w in %v", id, ErrNotFound, s)
	}
	return nil, nil, fmt.Errorf("a backup was %w in %v", ErrNotFound, s)
}
