package status

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/sightings"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Notes that both the status of a node and its readiness checks show.
const (
	NoteDiskFull     = "its disk is below --disk-reserve-bytes: it accepts deletes but no new values"
	NoteNotConfirmed = "this start is not registered yet: the node coordinates requests but does not answer as an owner"
)

// Report is what a node says about itself.
type Report struct {
	Version string   `json:"version"`
	Testing []string `json:"testing,omitempty"` // the testing switches that are on

	// Starting is why the node does not answer as an owner yet, and Unfit why it never will with its
	// current store. Both are empty on a healthy node.
	Starting string `json:"starting,omitempty"`
	Unfit    string `json:"unfit,omitempty"`

	Keys      uint64   `json:"keys"`
	Bytes     uint64   `json:"bytes"`
	Hints     uint64   `json:"hints"`
	HintBytes uint64   `json:"hint_bytes"`
	DebtKeys  uint64   `json:"debt_keys"`
	Behind    int      `json:"behind,omitempty"`     // partitions in which it may lack acknowledged writes
	Lagging   []uint32 `json:"lagging,omitempty"`    // the strong ones among them, in order
	Dirty     []uint32 `json:"dirty,omitempty"`      // see MarkedPartitions
	Lost      string   `json:"lost,omitempty"`       // see LostNote
	SlowScrub string   `json:"slow_scrub,omitempty"` // see SlowScrubNote
	Rate      int64    `json:"rate,omitempty"`       // bytes per second that background work may use

	DiskFull   bool   `json:"full,omitempty"` // its disk is below the reserve
	Disk       int64  `json:"disk,omitempty"` // bytes that the store uses
	Dead       int64  `json:"dead,omitempty"` // the part of Disk that holds deleted or overwritten data
	Room       *int64 `json:"room,omitempty"` // see RoomForMoves; nil if unknown
	Reclaiming bool   `json:"reclaiming,omitempty"`

	Tasks []protocol.TaskStatus `json:"tasks,omitempty"`

	Trust *protocol.NodeTrust `json:"trust,omitempty"`
	Open  bool                `json:"open,omitempty"` // other machines can use it without credentials

	Away     []sightings.Absence       `json:"away,omitempty"`             // stores that it sees as down
	Foreign  []protocol.ForeignCluster `json:"foreign_clusters,omitempty"` // other clusters that it has encountered
	Activity *protocol.Activity        `json:"activity,omitempty"`
}

// show copies the report into the node's row of the cluster status.
func (r *Report) show(node *protocol.NodeStatus) {
	node.Version = r.Version
	node.Testing = r.Testing
	node.Keys = r.Keys
	node.Bytes = r.Bytes
	node.Hints = r.Hints
	node.HintBytes = r.HintBytes
	node.DebtKeys = r.DebtKeys
	node.RateBytes = r.Rate
	node.DiskBytes = r.Disk
	node.DeadBytes = r.Dead
	node.RoomBytes = r.Room
	node.Reclaiming = r.Reclaiming
	node.Trust = r.Trust
	node.Open = r.Open
	if node.State.Serves() && r.Behind > 0 {
		node.Behind = r.Behind
		admin.AddNote(node, admin.BehindNote(r.Behind))
	}
	if r.DiskFull {
		admin.AddNote(node, NoteDiskFull)
	}
	if r.Lost != "" {
		admin.AddNote(node, r.Lost)
	}
	if r.SlowScrub != "" {
		admin.AddNote(node, r.SlowScrub)
	}
	node.Tasks = r.Tasks
	for _, task := range r.Tasks {
		if task.Stalled {
			admin.AddNote(node, StalledNote(task))
		}
	}
}

// SlowScrubNote says that a pass of the scrub takes longer than --scrub-every allows, or returns "" if it does not.
func SlowScrubNote(takes, every time.Duration) string {
	if takes <= every {
		return ""
	}
	return fmt.Sprintf("at its present pace the scrub needs %v for a pass, but --scrub-every is %v; raise that or --repair-floor",
		takes.Round(time.Second), every)
}

// LostNote describes the damaged records that no replica can repair, or returns "" if there are none.
// Records of deleted buckets do not count.
func LostNote(shards []*step.Stats, ring *hashring.Ring) string {
	if ring == nil {
		return ""
	}
	count := 0
	first := ""
	for _, stats := range shards {
		for _, record := range stats.Repair.Lost {
			bucket, exists := ring.BucketByID(record.Bucket)
			if !exists {
				continue
			}
			count++
			if first == "" {
				first = fmt.Sprintf("bucket %s, partition %d", bucket.Name, record.Partition)
			}
		}
	}
	if count == 0 {
		return ""
	}
	return fmt.Sprintf(`damaged records without an intact copy: %d (first in %s); moves and rebuilds of their partitions wait, `+
		`see "A record has no intact copy" in docs/OPERATIONS.md`, count, first)
}
