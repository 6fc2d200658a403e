package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/status"
)

// taskMetrics returns the progress of each background task.
func taskMetrics() (out []metric) {
	for task := range progress.TaskCount {
		label := prometheus.Labels{"task": task.String()}
		out = append(out,
			series(prometheus.GaugeValue, "task_jobs",
				"Jobs of a background task that are due and unfinished.",
				label,
				func(s *Snapshot) float64 { return float64(s.Tasks[task].Jobs) }),
			series(prometheus.CounterValue, "task_done_total",
				"Work that a background task was seen to do, in keys, log entries or bytes. Jobs of under a second are not seen.",
				label,
				func(s *Snapshot) float64 { return float64(s.Tasks[task].Done) }),
			series(prometheus.GaugeValue, "task_left",
				"An estimate of the work that a background task has left, in the same unit.",
				label,
				func(s *Snapshot) float64 { return float64(s.Tasks[task].Left) }),
			series(prometheus.GaugeValue, "task_still_seconds",
				"The longest time for which an unfinished job of a background task has made no progress.",
				label,
				func(s *Snapshot) float64 { return s.Tasks[task].Still.Seconds() }),
		)
	}
	return out
}

var taskWaiting = prometheus.NewDesc("quorate_task_waiting",
	"1 for the node that a stalled background task waits for.",
	[]string{"task", "waits_for"}, nil)

// collectWaits names the nodes that stalled tasks wait for.
func collectWaits(ch chan<- prometheus.Metric, s *Snapshot) {
	for task := range progress.TaskCount {
		report := s.Tasks[task]
		if report.Stalled() && !report.WaitsFor.IsZero() {
			name := status.NodeName(s.Ring, report.WaitsFor)
			ch <- prometheus.MustNewConstMetric(taskWaiting, prometheus.GaugeValue, 1, task.String(), name)
		}
	}
}
