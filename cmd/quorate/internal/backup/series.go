package backup

import (
	"context"
	"errors"
	"path"
	"slices"

	"github.com/quoratedb/quorate/hashring"
)

// A series is the backups of one bucket of one cluster. A newer backup replaces an older one only within a
// series, so that of a new, empty cluster replaces nothing (R6). A bucket that was restored from the last
// backup of a series, under the same name, continues that series.
type series struct {
	newest string // the id of its newest backup, complete or not
	// The backups that have all of the bucket, without and with a restore of it under way.
	whole, restoring int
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

func newHistory() *history { return &history{map[seriesKey]*series{}, map[string]*series{}} }

// copies returns the number of whole copies so far in the series of a bucket of m.
func (h *history) copies(m *Manifest, b *Bucket) int {
	if s := h.series[seriesKey{m.Cluster, b.ID, b.Name}]; s != nil {
		return s.whole
	}
	return 0
}

// add returns the ranks of m's buckets. Only those in usable replace older copies.
func (h *history) add(m *Manifest, usable map[string]bool) (ranks []rank) {
	for _, b := range m.Buckets {
		key := seriesKey{m.Cluster, b.ID, b.Name}
		whole := usable[b.Name] && b.Restore.Left == 0
		s := h.series[key]
		if s == nil {
			s = &series{newest: m.ID}
		}
		if heir := h.heirs[restoreSource(m.ID, b.Name)]; heir != nil && s.whole+s.restoring == 0 {
			s = heir
		}
		h.series[key] = s
		r := rank{b.Name, s.whole, s.newest}
		if !m.IsFinished() || b.Restore.Left > 0 {
			r.newer += s.restoring
		}
		ranks = append(ranks, r)
		if whole {
			s.whole++
		} else if usable[b.Name] {
			s.restoring++
		}
		if whole && path.Base(b.Restore.Source) == b.Name {
			h.heirs[b.Restore.Source] = s
		}
	}
	return ranks
}

// restoreSource is what a bucket records of the backup and bucket from which it is restored.
func restoreSource(id, bucket string) string { return id + "/" + bucket }

// Current returns the backups, newest first, in which one of the named buckets is not replaced by a newer backup
// that is complete in all of them. No names means all buckets. The result may include backups that are not complete.
// A damaged manifest is an error unless that backup is replaced.
func Current(ctx context.Context, s Store, names []string) (current []*Manifest, err error) {
	ids, err := IDs(ctx, s)
	if err != nil {
		return nil, err
	}
	h := newHistory()
	for _, id := range slices.Backward(ids) {
		m, damage := Load(ctx, s, id)
		if errors.Is(damage, ErrDamaged) {
			m = outline(ctx, s, id)
		}
		if m == nil {
			return nil, damage
		}
		complete := m.Complete(names...)
		usable := map[string]bool{}
		for _, b := range m.Buckets {
			usable[b.Name] = complete
		}
		unreplaced := func(r rank) bool { return r.newer == 0 && selected(names, r.bucket) }
		if !slices.ContainsFunc(h.add(m, usable), unreplaced) {
			continue
		}
		if damage != nil {
			return nil, damage
		}
		current = append(current, m)
	}
	return current, nil
}

// outline returns a backup's base, which tells which buckets it is about, or nil if that cannot be read.
func outline(ctx context.Context, s Store, id string) *Manifest {
	data, err := s.Get(ctx, path.Join(id, baseName))
	if err != nil {
		return nil
	}
	m, _ := decodeFile(s, id, baseName, data) // the caller has the manifest's error to report
	return m
}
