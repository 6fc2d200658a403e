package store

import "github.com/quoratedb/quorate/node/progress"

// Jobs lists the store's unfinished background work. It is cheap enough to call once a second.
func (s *Store) Jobs() (jobs []progress.Job) {
	if !s.inUse.enter() {
		return nil
	}
	defer s.inUse.leave()
	stats := s.db.Stats()
	if stats.Moving || stats.Blocked {
		jobs = append(jobs, progress.Job{
			Task:      progress.Reclaim,
			Partition: progress.WholeStore,
			Done:      uint64(stats.Reclaimed + stats.Moved), // one segment of tiny values may take many minutes
			Left:      uint64(stats.Dead),
		})
	}
	if stats.Compacting {
		jobs = append(jobs, progress.Job{
			Task:      progress.Compaction,
			Partition: progress.WholeStore,
			Done:      uint64(stats.Disk.TableBytes), // goleveldb counts a compaction only at its end, which may take minutes
		})
	}
	if deleted, running := s.sweeper.progress(); running {
		jobs = append(jobs, progress.Job{Task: progress.Drop, Partition: progress.WholeStore, Done: deleted})
	}
	return jobs
}
