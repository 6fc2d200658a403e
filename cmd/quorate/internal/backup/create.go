package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/node/snapshot"
)

const (
	// A part with fullAtLayers layers is copied in full again.
	fullAtLayers = 16
	// A strong partition's log becomes a layer whenever it has logBytes. More than maxLogLayers fail the backup.
	logBytes     = 32 << 20
	maxLogLayers = 48
	// restarts is how often a part begins again after snapshot.ErrRestart.
	restarts = 8
	// lookBack is the number of earlier backups that are searched for parts to build on.
	lookBack = 64
)

// Create backs up the named buckets, or all if there are no names. Unless full is set, it builds on the
// store's earlier backups, complete or not.
func (j *Job) Create(ctx context.Context, names []string, full bool) (*Manifest, error) {
	ids, err := IDs(ctx, j.Store)
	if err != nil {
		return nil, err
	}
	m, err := j.newManifest(ctx, names, ids)
	if err != nil {
		return nil, err
	}
	if full {
		ids = nil
	}
	base, err := j.claimBase(ctx, m, ids)
	if err != nil {
		return nil, withFullHint(err)
	}
	save := func() error { return j.Store.Put(ctx, path.Join(m.ID, progressName), m.encode()) }
	if err := save(); err != nil {
		return nil, err
	}
	var mu sync.Mutex // guards m and progress
	progress := j.newSaver()
	for i := range m.Buckets {
		b := &m.Buckets[i]
		err := eachPart(ctx, b.Name, 0, len(b.Parts), func(ctx context.Context, p int) error {
			part, err := j.copyPart(ctx, m.ID, b.Bucket, p, base.Buckets[i].Parts[p])
			if err != nil {
				return err
			}
			j.Done.Add(1)
			mu.Lock()
			defer mu.Unlock()
			b.Parts[p] = part
			return progress.maybe(save)
		})
		if errors.Is(err, ErrDamaged) { // or else this backup was pruned, and with it the files that it builds on
			return nil, cmp.Or(j.checkKept(ctx, m.ID), withFullHint(err))
		} else if err != nil {
			return nil, err
		}
	}
	return m, j.complete(ctx, m)
}

// complete writes the manifest, and withdraws it if the backup was pruned while it ran.
func (j *Job) complete(ctx context.Context, m *Manifest) error {
	name := path.Join(m.ID, manifestName)
	m.Finished = time.Now().UTC().Truncate(time.Millisecond)
	if err := j.Store.Put(ctx, name, m.encode()); err != nil {
		return err
	}
	err := j.checkKept(ctx, m.ID)
	if errors.Is(err, errPruned) {
		err = errors.Join(err, remove(ctx, j.Store, name))
	}
	return err
}

var errPruned = errors.New("was pruned meanwhile; run the command again")

// checkKept returns errPruned if a prune has begun to remove one of the backups.
func (j *Job) checkKept(ctx context.Context, ids ...string) error {
	for _, id := range ids {
		if kept, err := hasBase(ctx, j.Store, id); !kept {
			return cmp.Or(err, fmt.Errorf("backup %s %w", id, errPruned))
		}
	}
	return nil
}

func withFullHint(err error) error {
	if errors.Is(err, ErrDamaged) || errors.Is(err, ErrNewer) {
		return fmt.Errorf("cannot build on an earlier backup (--full needs none): %w", err)
	}
	return err
}

// newManifest returns a manifest without parts. Its id follows all of ids, even if a clock is wrong.
func (j *Job) newManifest(ctx context.Context, names, ids []string) (*Manifest, error) {
	src, err := j.source(ctx)
	if err != nil {
		return nil, err
	}
	m := &Manifest{ID: time.Now().UTC().Format(idLayout), Cluster: src.Cluster}
	if n := len(ids); n > 0 && m.ID <= ids[n-1] {
		m.ID = timeOf(ids[n-1]).Add(time.Millisecond).Format(idLayout)
	}
	for _, name := range names {
		if findBucket(src, name) == nil {
			return nil, fmt.Errorf("bucket %s was %w in the cluster", name, ErrNotFound)
		}
	}
	for _, b := range src.Buckets {
		if len(names) > 0 && !slices.Contains(names, b.Name) {
			continue
		}
		if b.Restore.Left > 0 {
			j.Note("bucket %s is only partly restored, and is backed up as it is", b.Name)
		}
		m.Buckets = append(m.Buckets, Bucket{b, make([]*Part, src.Partitions)})
		j.Parts.Add(int64(src.Partitions))
	}
	return m, nil
}

func findBucket(src *snapshot.Source, name string) *snapshot.Bucket {
	if i := slices.IndexFunc(src.Buckets, func(b snapshot.Bucket) bool { return b.Name == name }); i >= 0 {
		return &src.Buckets[i]
	}
	return nil
}

// claimBase finds the parts that m builds on, and records them so that a prune keeps their files. A prune that
// has missed the record has removed its backups before, which the check afterwards notices (R7).
func (j *Job) claimBase(ctx context.Context, m *Manifest, ids []string) (*Manifest, error) {
	base, sources, err := j.findBase(ctx, m, ids)
	if err != nil {
		return nil, err
	}
	if err := j.Store.Put(ctx, path.Join(m.ID, baseName), base.encode()); err != nil {
		return nil, err
	}
	return base, j.checkKept(ctx, sources...)
}

// findBase returns m with the newest earlier copy of each part, or nil where there is none, and the backups
// that it took them from.
func (j *Job) findBase(ctx context.Context, m *Manifest, ids []string) (base *Manifest, sources []string, err error) {
	base, wanted := &Manifest{ID: m.ID, Cluster: m.Cluster}, 0
	for _, b := range m.Buckets {
		base.Buckets, wanted = append(base.Buckets, Bucket{b.Bucket, make([]*Part, len(b.Parts))}), wanted+len(b.Parts)
	}
	for n := len(ids) - 1; n >= max(0, len(ids)-lookBack) && wanted > 0; n-- {
		if kept, err := hasBase(ctx, j.Store, ids[n]); err != nil {
			return nil, nil, err
		} else if !kept {
			continue
		}
		old, err := Load(ctx, j.Store, ids[n])
		if err != nil {
			return nil, nil, err
		}
		if taken := base.takeParts(old); taken > 0 {
			sources, wanted = append(sources, old.ID), wanted-taken
		}
	}
	return base, sources, nil
}

// takeParts fills the parts that m lacks from an earlier backup, and returns their number.
func (m *Manifest) takeParts(old *Manifest) (taken int) {
	for _, b := range old.Buckets {
		i := slices.IndexFunc(m.Buckets, func(own Bucket) bool { return own.ID == b.ID && own.Name == b.Name && len(own.Parts) == len(b.Parts) })
		if i < 0 || old.Cluster != m.Cluster {
			continue
		}
		for p, part := range b.Parts {
			if own := m.Buckets[i].Parts; own[p] == nil && part != nil {
				own[p], taken = part, taken+1
			}
		}
	}
	return taken
}

// copyPart copies one partition. base may be nil.
func (j *Job) copyPart(ctx context.Context, id string, b snapshot.Bucket, p int, base *Part) (*Part, error) {
	if base == nil || len(base.Layers) >= fullAtLayers {
		base = &Part{}
	}
	chunks := 0
	name := func() string {
		chunks++
		return fmt.Sprintf("%s/%s.%04d.%04d", id, b.Name, p, chunks)
	}
	for attempt := 0; ; attempt++ {
		rows, log := &layerWriter{store: j.Store, name: name}, &logWriter{store: j.Store, name: name, newest: map[string]snapshot.Record{}}
		known := readPart(j.Store, base, keysSuffix)
		c := snapshot.Copy{Bucket: b, Partition: uint32(p), Call: j.caller(ctx, b.Name),
			Base: func() (*snapshot.Record, error) { return known.next(ctx) },
			Row:  func(r snapshot.Record) error { j.Keys.Add(1); return rows.add(ctx, r) },
			Log:  func(r snapshot.Record) error { return log.add(ctx, r) }}
		cut, err := c.Run()
		if errors.Is(err, snapshot.ErrRestart) && attempt < restarts {
			continue
		} else if err != nil {
			return nil, err
		}
		if err := errors.Join(rows.flush(ctx), log.flush(ctx)); err != nil {
			return nil, err
		}
		layers := slices.Concat(base.Layers, [][]Chunk{rows.chunks}, log.layers)
		return &Part{cut, slices.DeleteFunc(layers, func(l []Chunk) bool { return len(l) == 0 })}, nil
	}
}

// logWriter turns the writes of a strong partition into layers.
type logWriter struct {
	store  Store
	name   func() string
	newest map[string]snapshot.Record
	bytes  int // of all records since the last layer, which keep their responses in memory
	layers [][]Chunk
}

func (w *logWriter) add(ctx context.Context, r snapshot.Record) error {
	w.newest[string(r.Key)] = r
	if w.bytes += r.Size(); w.bytes < logBytes {
		return nil
	}
	if len(w.layers) >= maxLogLayers {
		return fmt.Errorf("more than %d MiB were written to the partition while it was being copied", maxLogLayers*logBytes>>20)
	}
	return w.flush(ctx)
}

func (w *logWriter) flush(ctx context.Context) error {
	layer := &layerWriter{store: w.store, name: w.name}
	for _, r := range slices.SortedFunc(maps.Values(w.newest), snapshot.ByKey) {
		if err := layer.add(ctx, r); err != nil {
			return err
		}
	}
	err := layer.flush(ctx)
	w.layers, w.bytes = append(w.layers, layer.chunks), 0
	clear(w.newest)
	return err
}
