package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

// ownFile matches the names of the files that a backup writes, and ownTemporary those that a Dir leaves in a crash.
// Prune removes no others.
var (
	ownFile      = regexp.MustCompile(`^` + ownNames + `$`)
	ownTemporary = regexp.MustCompile(`^\.` + ownNames + `\d+$`)
)

const ownNames = `((manifest|base|progress)\.json|claim\.[0-9a-f]{16}|[\w.-]+\.\d{4,}\.\d{4,}\.(data|keys)\.zst)`

// pruning is one run of Prune.
type pruning struct {
	*Job
	keep        int
	keepMissing time.Duration

	top    Listing         // the store's top directory at the start
	files  *inventory      // of the backups that replace others
	newest string          // the newest finished backup
	old    []*Manifest     // the backups to remove, newest first, without their buckets
	kept   map[string]bool // the backups to keep; true for those that are finished
	needed map[string]bool // the names of the chunks that must stay, and of the directories whose chunks all must
}

// Prune removes each backup whose buckets all have keep newer whole copies in their series (R6), except for the
// files that other backups build on. If keepMissing is not 0, a series that ended more than that before the newest
// finished backup is not kept. Prune notes all that it removes, and returns the ids of the finished backups among it.
//
// It may run beside Create and other prunes (R7): it removes manifests first, and only then finds out which
// files are still needed. It believes no single answer of the store that says that something is absent (R8).
func (j *Job) Prune(ctx context.Context, keep int, keepMissing time.Duration) (removed []string, err error) {
	p := &pruning{
		Job:         j,
		keep:        keep,
		keepMissing: keepMissing,
		files:       newInventory(j.Store),
		kept:        map[string]bool{},
		needed:      map[string]bool{},
	}
	if err := p.decide(ctx); err != nil {
		return nil, fmt.Errorf("nothing was removed: %w", err)
	}
	if p.newest == "" {
		j.Note("%v holds no finished backup, so nothing was removed", j.Store)
		return nil, nil
	}
	for _, m := range slices.Backward(p.old) { // oldest first, so that an interruption leaves the series connected
		if err := p.removeBackup(ctx, m); err != nil {
			return removed, err
		}
		if m.IsFinished() {
			removed = append(removed, m.ID)
		}
	}
	return removed, p.removeUnneededFiles(ctx)
}

// decide sorts the backups into those to keep and those to remove.
func (p *pruning) decide(ctx context.Context) (err error) {
	p.top, err = listTop(ctx, p.Store)
	if err != nil {
		return err
	}
	ids := p.top.ids()
	h := newHistory()
	for _, id := range slices.Backward(ids) {
		if p.top[id].Kind == BrokenLink {
			return fmt.Errorf("%v/%s is a link that leads nowhere, so the files that this backup needs are unknown", p.Store, id)
		}
		m, err := Load(ctx, p.Store, id)
		if err != nil {
			return err
		}
		if m.IsPruned() {
			continue
		}
		whole, err := p.wholeBuckets(ctx, h, m)
		if err != nil {
			return err
		}
		p.place(m, h.add(m, whole))
	}
	return p.confirmListing(ctx, ids)
}

// wholeBuckets returns the names of the buckets that can be restored from m, as far as listings tell.
func (p *pruning) wholeBuckets(ctx context.Context, h *history, m *Manifest) (map[string]bool, error) {
	whole := map[string]bool{}
	for _, b := range m.Buckets {
		if !m.IsFinished() || len(b.MissingParts()) > 0 {
			continue
		}
		var err error
		if h.copies(m, &b) < p.keep { // further copies displace nothing, so their files do not matter
			err = p.files.check(ctx, b.Chunks())
		}
		switch {
		case errors.Is(err, ErrDamaged):
			p.Note("backup %s does not count for bucket %s: %v", m.ID, b.Name, err)
		case err != nil:
			return nil, err
		default:
			whole[b.Name] = true
		}
	}
	return whole, nil
}

// place decides on one backup. It must be given the newest first.
func (p *pruning) place(m *Manifest, ranks []rank) {
	ranks = slices.DeleteFunc(ranks, func(r rank) bool { return r.newer >= p.keep || p.givenUp(r) })
	unreplaced := slices.IndexFunc(ranks, func(r rank) bool { return r.newer == 0 })
	switch {
	case p.newest == "":
		if m.IsFinished() {
			p.newest = m.ID
		}
	case p.top[m.ID].Kind == Link:
		if len(ranks) == 0 {
			p.Note("kept backup %s: it is a link", m.ID)
		}
	case len(ranks) == 0:
		p.old = append(p.old, &Manifest{ID: m.ID, Finished: m.Finished}) // the parts would fill the memory
		return
	case unreplaced >= 0:
		p.Note("kept backup %s: no newer one replaces bucket %s of cluster %s (see --keep-missing)",
			m.ID, ranks[unreplaced].bucket, m.Cluster.Short())
	}
	p.kept[m.ID] = m.IsFinished()
	p.need(m)
}

// givenUp reports whether a series ended more than keepMissing before the newest backup. A backup that a wrong clock
// has dated in the future does not age the others.
func (p *pruning) givenUp(r rank) bool {
	if p.keepMissing == 0 || p.newest == "" {
		return false
	}
	ended := timeOf(r.newest)
	return min(timeOf(p.newest).Sub(ended), time.Since(ended)) > p.keepMissing
}

func (p *pruning) need(m *Manifest) {
	for _, id := range m.BuildsOn {
		p.needed[id] = true
	}
	for _, b := range m.Buckets {
		for _, c := range b.Chunks() {
			p.needed[c.Name] = true
		}
	}
}

// confirmListing lists the backups again, and fails if either listing has left some out.
func (p *pruning) confirmListing(ctx context.Context, before []string) error {
	if p.newest == "" {
		return nil
	}
	after, err := IDs(ctx, p.Store)
	if err != nil {
		return err
	}
	overlooked := slices.ContainsFunc(after, func(id string) bool { return id < p.newest && !slices.Contains(before, id) })
	if overlooked || !slices.Contains(after, p.newest) {
		return fmt.Errorf("two listings of %v disagree; run the command again", p.Store)
	}
	return nil
}

// removeBackup removes the files that make a directory a backup. An unfinished one that has finished since it was
// read keeps its manifest.
func (p *pruning) removeBackup(ctx context.Context, m *Manifest) error {
	if err := remove(ctx, p.Store, path.Join(m.ID, baseName)); err != nil {
		return err
	}
	if !m.IsFinished() {
		p.Note("removed the unfinished backup %s", m.ID)
		return nil
	}
	if err := remove(ctx, p.Store, path.Join(m.ID, manifestName)); err != nil {
		return err
	}
	p.Note("removed backup %s", m.ID)
	return nil
}

// removeUnneededFiles clears the directories that hold no backup. It lists them all before it removes anything: if
// one turns out to hold a backup after all, that may need files in any other.
func (p *pruning) removeUnneededFiles(ctx context.Context) error {
	gone, err := p.readRemaining(ctx)
	if err != nil {
		return err
	}
	listings := map[string]Listing{}
	for _, id := range gone {
		_, kept := p.kept[id]
		switch {
		case kept, id >= p.newest: // a later one may be just beginning
			continue
		case p.top[id].Kind == Link:
			p.Note("left %s alone: it is a link", id)
			continue
		}
		listings[id], err = p.Store.List(ctx, id)
		if err != nil {
			return err
		}
		if listings[id].has(manifestName) || listings[id].has(baseName) {
			return fmt.Errorf("%v/%s holds a backup that was not there a moment ago; run the command again", p.Store, id)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(listings)) {
		if err := p.removeFiles(ctx, id, listings[id]); err != nil {
			return err
		}
	}
	return nil
}

// readRemaining adds the chunks that backups have or are building on to those needed, and returns the directories
// that hold no backup. It reads the oldest first, and then those that have appeared meanwhile, so it sees a backup
// even if another prune has just removed the one that it builds on.
func (p *pruning) readRemaining(ctx context.Context) (gone []string, err error) {
	seen := maps.Clone(p.kept) // the manifest of a finished backup does not change
	for {
		ids, err := IDs(ctx, p.Store)
		if err != nil {
			return nil, err
		}
		ids = slices.DeleteFunc(ids, func(id string) bool { return seen[id] })
		if len(ids) == 0 {
			return gone, nil
		}
		for _, id := range ids {
			seen[id] = true
			name, data, err := fetchFirst(ctx, p.Store, id, manifestName, baseName)
			if err != nil {
				return nil, err
			}
			if name == "" {
				gone = append(gone, id)
				continue
			}
			m, err := decodeFile(p.Store, id, name, data)
			if err != nil {
				return nil, err
			}
			p.need(m)
		}
	}
}

// removeFiles removes the files that a backup has written to a directory, and that no other needs.
func (p *pruning) removeFiles(ctx context.Context, id string, listing Listing) error {
	var files int
	var bytes int64
	var foreign []string
	defer func() {
		if files > 0 {
			p.Note("removed %d files of %s that no backup needs (%d bytes)", files, id, bytes)
		}
		if len(foreign) > 0 {
			p.Note("left %d entries of %s alone that no backup has written, such as %q", len(foreign), id, foreign[0])
		}
	}()
	for _, name := range slices.Sorted(maps.Keys(listing)) {
		own := listing[name].Kind == RegularFile && (ownFile.MatchString(name) || ownTemporary.MatchString(name))
		chunk := strings.TrimSuffix(strings.TrimSuffix(name, dataSuffix), keysSuffix)
		switch {
		case !own:
			foreign = append(foreign, name)
		case p.needed[id] && chunk != name:
		case !p.needed[path.Join(id, chunk)]:
			if err := remove(ctx, p.Store, path.Join(id, name)); err != nil {
				return err
			}
			files++
			bytes += listing[name].Bytes
		}
	}
	if files == len(listing) {
		_ = p.Store.RemoveDir(ctx, id) // an empty directory does no harm
	}
	return nil
}

// remove removes a file that may be gone already.
func remove(ctx context.Context, s Store, name string) error {
	if err := s.Remove(ctx, name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
