package backup

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
)

// Prune removes the backups before the newest keep complete ones, except for the files that later backups
// build on. It returns the ids of the complete backups that it has removed. It must not run during a backup
// into the same store, which may be building on any of them.
func Prune(ctx context.Context, s Store, keep int) (removed []string, err error) {
	ids, err := IDs(ctx, s)
	if err != nil {
		return nil, err
	}
	needed := map[string]bool{}
	for ; len(ids) > 0 && keep > 0; ids = ids[:len(ids)-1] {
		m, err := Load(ctx, s, ids[len(ids)-1])
		if err != nil {
			return nil, fmt.Errorf("nothing was removed: %w", err)
		}
		if m.Complete() {
			keep--
		}
		for _, b := range m.Buckets {
			for _, c := range b.Chunks() {
				needed[c.Name+dataSuffix], needed[c.Name+keysSuffix] = true, true
			}
		}
	}
	// Newest first and manifests first, so that an interruption leaves no manifest without its files.
	for _, id := range slices.Backward(ids) {
		was, err := removeFiles(ctx, s, id, needed)
		if err != nil {
			return removed, err
		}
		if was {
			removed = append(removed, id)
		}
	}
	return removed, nil
}

// removeFiles removes the files of a backup that are not needed, and reports whether it was complete.
func removeFiles(ctx context.Context, s Store, id string, needed map[string]bool) (complete bool, err error) {
	names, err := s.List(ctx, id)
	if err != nil {
		return false, err
	}
	unneeded := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return needed[path.Join(id, name)] })
	for _, manifests := range []bool{true, false} {
		for _, name := range unneeded {
			if strings.HasSuffix(name, ".json") != manifests {
				continue
			}
			if err := s.Remove(ctx, path.Join(id, name)); err != nil {
				return false, err
			}
		}
	}
	if len(unneeded) == len(names) {
		_ = s.Remove(ctx, id) // an empty directory does no harm
	}
	return slices.Contains(names, manifestName), nil
}
