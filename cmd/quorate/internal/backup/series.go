package backup

import (
	"context"
	"path"
	"slices"

	"github.com/quoratedb/quorate/hashring"
)

// A series is the backups of one bucket of one cluster. A newer backup replaces an older one only within a
// series, so that of a new, empty cluster replaces nothing (R6). A bucket that was restored from the last
// backup of a series, under the same name, continues that series.
type series struct {
	newest string // the id of its newest backup, complete or not
	// The complete backups, without and with a restore of the bucket under way.
	whole, partial int
}

type seriesKey struct {
	cluster hashring.ClusterID
	bucket  hashring.BucketID
	name    string // after a rollback of all nodes, another bucket may get the same id
}

// rank is the place of one bucket of a backup in its series.
type rank struct {
	bucket string
	newer  int    // complete backups that replace it
	newest string // as in series
}

// history sorts backups into series. It must be given the newest first.
type history struct {
	series map[seriesKey]*series
	heirs  map[string]*series // by hashring.Restore.Source
}

func (h *history) add(m *Manifest) (ranks []rank) {
	for _, b := range m.Buckets {
		key, whole := seriesKey{m.Cluster, b.ID, b.Name}, m.Complete() && b.Restore.Left == 0
		s := h.series[key]
		if s == nil {
			s = &series{newest: m.ID}
		}
		if heir := h.heirs[restoreSource(m.ID, b.Name)]; heir != nil && s.whole+s.partial == 0 {
			s = heir
		}
		h.series[key] = s
		r := rank{b.Name, s.whole, s.newest}
		if !whole {
			r.newer += s.partial
		}
		ranks = append(ranks, r)
		if whole {
			s.whole++
		} else if m.Complete() {
			s.partial++
		}
		if whole && path.Base(b.Restore.Source) == b.Name {
			h.heirs[b.Restore.Source] = s
		}
	}
	return ranks
}

// restoreSource is what a bucket records of the backup and bucket from which it is restored.
func restoreSource(id, bucket string) string { return id + "/" + bucket }

// eachBackup calls visit with every backup in a store, newest first, and with the ranks of its buckets.
func eachBackup(ctx context.Context, s Store, visit func(*Manifest, []rank)) error {
	ids, err := IDs(ctx, s)
	if err != nil {
		return err
	}
	h := history{map[seriesKey]*series{}, map[string]*series{}}
	for _, id := range slices.Backward(ids) {
		m, err := Load(ctx, s, id)
		if err != nil {
			return err
		}
		visit(m, h.add(m))
	}
	return nil
}

// Current returns the backups, newest first, in which one of the named buckets is not replaced by a newer
// complete backup. No names means all buckets. The result may include incomplete backups.
func Current(ctx context.Context, s Store, names []string) (current []*Manifest, err error) {
	err = eachBackup(ctx, s, func(m *Manifest, ranks []rank) {
		if slices.ContainsFunc(ranks, func(r rank) bool { return r.newer == 0 && (len(names) == 0 || slices.Contains(names, r.bucket)) }) {
			current = append(current, m)
		}
	})
	return current, err
}
