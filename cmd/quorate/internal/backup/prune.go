package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
)

// Prune removes each backup whose buckets all have keep newer complete backups in their series (R6), except for
// the files that other backups build on. If keepMissing is not 0, a series that ended more than that before the
// newest complete backup is not kept. Prune returns the ids of the complete backups that it has removed.
//
// It may run beside Create and other prunes (R7): it removes manifests first, and only then finds out which
// files are still needed.
func (j *Job) Prune(ctx context.Context, keep int, keepMissing time.Duration) (removed []string, err error) {
	var newest string // of the complete backups
	var old []*Manifest
	err = eachBackup(ctx, j.Store, func(m *Manifest, ranks []rank) {
		if newest == "" {
			if m.Complete() {
				newest = m.ID
			}
			return
		}
		ranks = slices.DeleteFunc(ranks, func(r rank) bool {
			return r.newer >= keep || keepMissing > 0 && timeOf(newest).Sub(timeOf(r.newest)) > keepMissing
		})
		if len(ranks) == 0 {
			old = append(old, &Manifest{ID: m.ID, Finished: m.Finished}) // the parts would fill the memory
		} else if i := slices.IndexFunc(ranks, func(r rank) bool { return r.newer == 0 }); i >= 0 {
			j.Note("kept backup %s: no newer one replaces bucket %s of cluster %s (see --keep-missing)", m.ID, ranks[i].bucket, m.Cluster.Short())
		}
	})
	if err != nil {
		return nil, fmt.Errorf("nothing was removed: %w", err)
	}
	for _, m := range slices.Backward(old) { // oldest first, so that an interruption leaves the series connected
		for _, name := range []string{baseName, manifestName} {
			if err := remove(ctx, j.Store, path.Join(m.ID, name)); err != nil {
				return removed, err
			}
		}
		if m.Complete() {
			removed = append(removed, m.ID)
		}
	}
	needed, gone, err := neededChunks(ctx, j.Store)
	for _, id := range gone {
		if err == nil && id < newest { // a later one may be just beginning
			err = removeFiles(ctx, j.Store, id, needed)
		}
	}
	return removed, err
}

// neededChunks returns the names of the chunks that backups have or are building on, and the directories that
// hold no backup. It reads the oldest first, and then those that have appeared meanwhile, so it sees a backup
// even if another prune has just removed the one that it builds on.
func neededChunks(ctx context.Context, s Store) (needed map[string]bool, gone []string, err error) {
	needed = map[string]bool{}
	for seen := map[string]bool{}; ; {
		ids, err := IDs(ctx, s)
		if ids = slices.DeleteFunc(ids, func(id string) bool { return seen[id] }); err != nil || len(ids) == 0 {
			return needed, gone, err
		}
		for _, id := range ids {
			seen[id] = true
			m, err := loadFirst(ctx, s, id, manifestName, baseName)
			if err != nil {
				return nil, nil, err
			} else if m == nil {
				gone = append(gone, id)
				continue
			}
			for _, b := range m.Buckets {
				for _, c := range b.Chunks() {
					needed[c.Name] = true
				}
			}
		}
	}
}

// removeFiles removes the files that are not needed from a directory that held no backup.
func removeFiles(ctx context.Context, s Store, id string, needed map[string]bool) error {
	names, err := s.List(ctx, id)
	if err != nil {
		return err
	}
	if begun, err := hasBase(ctx, s, id); begun || err != nil {
		return err
	}
	unneeded := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return needed[path.Join(id, strings.TrimSuffix(strings.TrimSuffix(name, dataSuffix), keysSuffix))]
	})
	for _, name := range unneeded {
		if err := remove(ctx, s, path.Join(id, name)); err != nil {
			return err
		}
	}
	if len(unneeded) == len(names) {
		_ = s.Remove(ctx, id) // an empty directory does no harm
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
