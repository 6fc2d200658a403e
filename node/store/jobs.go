package store

import "github.com/quoratedb/quorate/node/progress"

// Jobs lists the store's unfinished background work. It is cheap enough to call once a second.
func (s *Store) Jobs() (jobs []progress.Job) {
	stats := s.Stats()
	if stats.Reclaiming {
		jobs = append(jobs, progress.Job{
			Task:      progress.Reclaim,
			Partition: progress.WholeStore,
			Done:      uint64(stats.ReclaimedBytes),
			Left:      uint64(stats.DeadBytes),
		})
	}
	return jobs
}
