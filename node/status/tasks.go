package status

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/protocol"
)

// Tasks lists the background tasks that have unfinished work. name returns the name of a store's node.
func Tasks(reports *progress.Reports, name func(hashring.SID) string) (tasks []protocol.TaskStatus) {
	for task, report := range reports {
		if report.Jobs == 0 {
			continue
		}
		status := protocol.TaskStatus{
			Name:    progress.Task(task).String(),
			Jobs:    report.Jobs,
			Done:    report.Done,
			Left:    report.Left,
			StillMS: report.Still.Milliseconds(),
			Stalled: report.Stalled(),
		}
		if report.Still > 0 && report.Partition != progress.WholeStore {
			status.Partition = new(report.Partition)
		}
		if !report.WaitsFor.IsZero() {
			status.WaitsFor = name(report.WaitsFor)
		}
		tasks = append(tasks, status)
	}
	return tasks
}

// StalledNote describes a stalled task to an operator.
func StalledNote(task protocol.TaskStatus) string {
	still := time.Duration(task.StillMS) * time.Millisecond
	note := fmt.Sprintf("the task %s has made no progress for %.0f minutes", task.Name, still.Minutes())
	if task.Partition != nil {
		note += fmt.Sprintf(" in partition %d", *task.Partition)
	}
	if task.WaitsFor != "" {
		note += ", and waits for " + task.WaitsFor
	}
	return note
}
