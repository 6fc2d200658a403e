package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/node/snapshot"
)

const (
	// lookBack is the number of earlier backups that are searched for parts to build on.
	lookBack = 64
	// claimAttempts is the number of ids that a backup tries.
	claimAttempts = 8
)

// Create backs up the named buckets, or all if there are no names. Unless full is set, it builds on the store's
// earlier backups, finished or not. It leaves out a bucket that is deleted meanwhile.
//
// If parts cannot be copied, it finishes the backup without them, and returns it together with Gaps. So it does if a
// named bucket was deleted. With any other error there is no finished backup.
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
		return nil, err
	}
	c := &creation{Job: j, names: names, m: m, progress: j.newSaver(), earlier: newInventory(j.Store)}
	if err := c.save(ctx); err != nil {
		return nil, err
	}
	stopped := c.copyAll(ctx, base)
	if ctx.Err() != nil || errors.Is(stopped, errPruned) || errors.Is(stopped, errOtherCluster) {
		return nil, cmp.Or(stopped, ctx.Err())
	}
	if err := c.checkOwnFiles(ctx); err != nil {
		return nil, cmp.Or(stopped, err)
	}
	copied := slices.ContainsFunc(m.Buckets, func(b Bucket) bool { return len(b.MissingParts()) < len(b.Parts) })
	if !copied && len(c.gaps) > 0 {
		return nil, cmp.Or(stopped, fmt.Errorf("nothing could be copied:%w", c.gaps))
	}
	if err := j.complete(ctx, m); err != nil {
		return nil, cmp.Or(stopped, err)
	}
	return m, c.gaps.orNil()
}

// creation is one run of Create.
type creation struct {
	*Job
	names   []string
	earlier *inventory // of the files that it builds on
	gaps    Gaps

	mu       sync.Mutex // guards the following while parts are being copied
	m        *Manifest
	progress *saver
}

func (c *creation) save(ctx context.Context) error {
	return c.Store.Put(ctx, path.Join(c.m.ID, progressName), c.m.encode())
}

var errOtherCluster = errors.New("the addresses lead to more than one cluster")

// copyAll copies the buckets of base, and then those that the cluster has turned out to have besides: the node that
// listed them may have been cut off, and behind. An error means that it had to stop; the rest is then among the gaps.
func (c *creation) copyAll(ctx context.Context, base *Manifest) error {
	if err := c.copyBuckets(ctx, base.Buckets); err != nil {
		return err
	}
	src, err := c.source(ctx)
	if err != nil {
		c.Note("could not ask whether buckets were created meanwhile: %v", err)
		return nil
	}
	if src.Cluster != c.m.Cluster {
		return errOtherCluster
	}
	var late []Bucket
	for _, b := range src.Buckets {
		if len(c.names) == 0 && c.m.bucket(b.Name) == nil {
			late = append(late, Bucket{b, make([]*Part, src.Partitions)})
			c.addBucket(c.m, b, src.Partitions)
		}
	}
	return c.copyBuckets(ctx, late)
}

// copyBuckets copies the buckets of the manifest that have the names of bases, and builds on the parts of those.
func (c *creation) copyBuckets(ctx context.Context, bases []Bucket) (stopped error) {
	for _, base := range bases {
		if stopped != nil {
			c.gaps = append(c.gaps, Gap{base.Name, wholeBucket, errors.New("was not begun")})
			continue
		}
		gaps, err := c.copyBucket(ctx, c.m.bucket(base.Name), base.Parts)
		if bucketIsGone(err) && c.confirmDeleted(ctx, base.Bucket) {
			c.leaveOut(base.Name)
			continue
		}
		c.gaps = append(c.gaps, gaps...)
		if err != nil {
			c.gaps = append(c.gaps, Gap{base.Name, wholeBucket, fmt.Errorf("was not finished: %w", err)})
		}
		if !bucketIsGone(err) {
			stopped = err
		}
	}
	return stopped
}

func (c *creation) copyBucket(ctx context.Context, b *Bucket, bases []*Part) (Gaps, error) {
	return c.everyPart(ctx, b.Name, 0, len(b.Parts), func(ctx context.Context, p int) error {
		part, err := c.copyOnto(ctx, b.Bucket, p, bases[p])
		if err != nil {
			return err
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		b.Parts[p] = part
		if err := c.progress.maybe(func() error { return c.save(ctx) }); err != nil && ctx.Err() == nil {
			c.Note("could not save the progress: %v", err) // only a backup that is interrupted needs it
		}
		return nil
	})
}

// copyOnto copies one partition. It builds on base unless that is nil or damaged.
func (c *creation) copyOnto(ctx context.Context, b snapshot.Bucket, p int, base *Part) (*Part, error) {
	chunks := 0
	name := func() string {
		chunks++
		return fmt.Sprintf("%s/%s.%04d.%04d", c.m.ID, b.Name, p, chunks)
	}
	if base == nil {
		return c.copyPart(ctx, name, b, p, &Part{})
	}
	var part *Part
	err := c.earlier.check(ctx, slices.Concat(base.Layers...))
	if err == nil {
		part, err = c.copyPart(ctx, name, b, p, base)
	}
	if !errors.Is(err, ErrDamaged) {
		return part, err
	}
	if err := c.checkKept(ctx, c.m.ID); err != nil { // if this backup was pruned, so were the files that it builds on
		return nil, err
	}
	c.Note("bucket %s, part %d is copied in full, because it cannot build on an earlier backup: %v", b.Name, p, err)
	return c.copyPart(ctx, name, b, p, &Part{})
}

// confirmDeleted reports whether the cluster's list of buckets lacks b, too.
func (c *creation) confirmDeleted(ctx context.Context, b snapshot.Bucket) bool {
	src, err := c.source(ctx)
	if err != nil || src.Cluster != c.m.Cluster {
		return false
	}
	now := findBucket(src, b.Name)
	return now == nil || now.ID != b.ID
}

// leaveOut takes a bucket that was deleted out of the backup. That is a gap only if the bucket was asked for by name.
func (c *creation) leaveOut(name string) {
	c.m.Buckets = slices.DeleteFunc(c.m.Buckets, func(b Bucket) bool { return b.Name == name })
	if len(c.names) > 0 {
		c.gaps = append(c.gaps, Gap{name, wholeBucket, fmt.Errorf("%w: it was deleted during the backup", ErrNotFound)})
		return
	}
	c.Note("bucket %s was deleted during the backup, and is left out", name)
}

// checkOwnFiles takes the parts out of the backup whose new files are not in the store. An upload that was given up
// and repeated may fail late, and rclone then removes the object that the repetition has stored.
func (c *creation) checkOwnFiles(ctx context.Context) error {
	files := newInventory(c.Store)
	for _, b := range c.m.Buckets {
		for p, part := range b.Parts {
			if part == nil {
				continue
			}
			own := slices.DeleteFunc(slices.Concat(part.Layers...), func(chunk Chunk) bool { return path.Dir(chunk.Name) != c.m.ID })
			err := files.check(ctx, own)
			if errors.Is(err, ErrDamaged) {
				b.Parts[p] = nil
				c.gaps = append(c.gaps, Gap{b.Name, p, err})
			} else if err != nil {
				return err
			}
		}
	}
	if len(c.gaps) > 0 { // a prune may be the reason
		return c.checkKept(ctx, c.m.ID)
	}
	return nil
}

// complete writes the manifest, and withdraws it if the backup was pruned while it ran.
func (j *Job) complete(ctx context.Context, m *Manifest) error {
	name := path.Join(m.ID, manifestName)
	m.Finished = time.Now().UTC().Truncate(time.Millisecond)
	if err := j.Store.Put(ctx, name, m.encode()); err != nil {
		return err
	}
	pruned := j.checkKept(ctx, m.ID)
	if !errors.Is(pruned, errPruned) {
		return pruned
	}
	// Only a listing that shows the manifest can vouch that the base is gone (R8).
	listing, err := j.Store.List(ctx, m.ID)
	switch {
	case err != nil || !listing.has(manifestName):
		return errors.Join(pruned, err)
	case listing.has(baseName):
		return nil
	}
	return errors.Join(pruned, remove(ctx, j.Store, name))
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

// newManifest returns a manifest without parts. Its id follows all of ids.
func (j *Job) newManifest(ctx context.Context, names, ids []string) (*Manifest, error) {
	src, err := j.source(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if findBucket(src, name) == nil {
			return nil, fmt.Errorf("bucket %s was %w in the cluster", name, ErrNotFound)
		}
	}
	m := &Manifest{Cluster: src.Cluster}
	for _, b := range src.Buckets {
		if selected(names, b.Name) {
			j.addBucket(m, b, src.Partitions)
		}
	}
	m.ID, err = j.claimID(ctx, ids)
	return m, err
}

// addBucket adds a bucket without parts to m.
func (j *Job) addBucket(m *Manifest, b snapshot.Bucket, partitions int) {
	if b.Restore.Left > 0 {
		j.Note("bucket %s is only partly restored, and is backed up as it is", b.Name)
	}
	m.Buckets = append(m.Buckets, Bucket{b, make([]*Part, partitions)})
	j.Parts.Add(int64(partitions))
}

// bucket returns the bucket with a name, or nil.
func (m *Manifest) bucket(name string) *Bucket {
	if i := slices.IndexFunc(m.Buckets, func(b Bucket) bool { return b.Name == name }); i >= 0 {
		return &m.Buckets[i]
	}
	return nil
}

// claimID returns an id that follows all of ids, even if a clock is wrong, and that no other run has. Two runs with
// one id would overwrite each other's files. Each writes a claim and then looks for others, so at least one of them
// moves on. A conditional upload would be shorter, but some servers ignore the condition.
func (j *Job) claimID(ctx context.Context, ids []string) (string, error) {
	id := time.Now().UTC().Format(idLayout)
	if n := len(ids); n > 0 && id <= ids[n-1] {
		id = timeOf(ids[n-1]).Add(time.Millisecond).Format(idLayout)
	}
	claim := fmt.Sprintf("%s%016x", claimPrefix, rand.Uint64())
	for range claimAttempts {
		if err := j.Store.Put(ctx, path.Join(id, claim), []byte(id+"\n")); err != nil {
			return "", err
		}
		listing, err := j.Store.List(ctx, id)
		if err != nil {
			return "", err
		}
		delete(listing, claim)
		if len(listing) == 0 {
			return id, nil
		}
		id = timeOf(id).Add(time.Duration(1+rand.IntN(100)) * time.Millisecond).Format(idLayout)
	}
	return "", fmt.Errorf("other backups are beginning in %v; run the command again", j.Store)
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
	if err := j.Store.Put(ctx, path.Join(m.ID, baseName), outlineOf(m, base).encode()); err != nil {
		return nil, err
	}
	return base, j.checkKept(ctx, sources...)
}

// outlineOf returns what base.json holds: m, which has no parts yet, and the directories of base's files. Naming the
// files themselves would make it as long as a manifest, and it is read several times.
func outlineOf(m, base *Manifest) *Manifest {
	dirs := map[string]bool{}
	for _, b := range base.Buckets {
		for _, c := range b.Chunks() {
			dirs[path.Dir(c.Name)] = true
		}
	}
	return &Manifest{ID: m.ID, Cluster: m.Cluster, Buckets: m.Buckets, BuildsOn: slices.Sorted(maps.Keys(dirs))}
}

// findBase returns m with the newest earlier copy of each part, or nil where there is none, and the backups
// that it took them from.
func (j *Job) findBase(ctx context.Context, m *Manifest, ids []string) (base *Manifest, sources []string, err error) {
	base, wanted := &Manifest{ID: m.ID, Cluster: m.Cluster}, 0
	for _, b := range m.Buckets {
		base.Buckets, wanted = append(base.Buckets, Bucket{b.Bucket, make([]*Part, len(b.Parts))}), wanted+len(b.Parts)
	}
	for n := len(ids) - 1; n >= max(0, len(ids)-lookBack) && wanted > 0; n-- {
		useful, err := j.mayHaveParts(ctx, ids[n], base)
		if err != nil {
			return nil, nil, err
		}
		if !useful {
			continue
		}
		old, err := Load(ctx, j.Store, ids[n])
		if errors.Is(err, ErrDamaged) || errors.Is(err, ErrNewer) {
			j.Note("cannot build on backup %s: %v", ids[n], err)
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		if taken := base.takeParts(old); taken > 0 {
			sources, wanted = append(sources, old.ID), wanted-taken
		}
	}
	return base, sources, nil
}

// mayHaveParts reports whether a backup is kept, and began with a bucket of which base lacks parts. It reads only the
// backup's outline, because its manifest grows with the data.
func (j *Job) mayHaveParts(ctx context.Context, id string, base *Manifest) (bool, error) {
	name, data, err := fetchFirst(ctx, j.Store, id, baseName)
	if name == "" || err != nil {
		return false, err
	}
	outline, err := decodeManifest(data)
	if err != nil {
		return true, nil // its manifest may be intact
	}
	wanted := func(b Bucket) bool {
		own := base.bucket(b.Name)
		return own != nil && own.ID == b.ID && len(own.MissingParts()) > 0
	}
	return outline.Cluster == base.Cluster && slices.ContainsFunc(outline.Buckets, wanted), nil
}

// takeParts fills the parts that m lacks from an earlier backup, and returns their number.
func (m *Manifest) takeParts(old *Manifest) (taken int) {
	for _, b := range old.Buckets {
		i := slices.IndexFunc(m.Buckets, func(own Bucket) bool {
			return own.ID == b.ID && own.Name == b.Name && len(own.Parts) == len(b.Parts)
		})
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
